"""Finds what `dashboard`, `status` and `watch` observe, and forwards their alerts."""
