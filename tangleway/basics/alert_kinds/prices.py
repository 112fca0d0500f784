"""Prices and custom code."""
