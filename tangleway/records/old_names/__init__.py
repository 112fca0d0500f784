"""What only serves programs of earlier releases; its modules are on the package's path."""
