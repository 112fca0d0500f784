"""What only serves programs that were written against a release."""
