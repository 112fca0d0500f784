"""The grid connection, meters and limits."""
