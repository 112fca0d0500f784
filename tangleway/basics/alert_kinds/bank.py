"""Bank cards."""
