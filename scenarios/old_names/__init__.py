"""What only serves programs that were written for earlier releases."""
