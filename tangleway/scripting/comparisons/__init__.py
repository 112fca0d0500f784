"""Compares the cases of a sweep with its first one, as a table, a plot and a page.

Each run gives a `summary` in the process that has played it. `differences` pairs these by seed.
"""
