"""Runs a scenario with real processes: starts, observes, disturbs and stops them."""
