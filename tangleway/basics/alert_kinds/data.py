"""Data channels."""
