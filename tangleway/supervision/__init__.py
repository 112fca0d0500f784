"""Starts programs as processes, and keeps them running: for sites, ledgers and scenarios."""
