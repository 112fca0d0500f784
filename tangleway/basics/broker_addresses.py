"""The address of a broker that moves between a town's machines."""

OR = "/or/"
"""Separates the machines, as in `mqtt://a:5602/or/b:5602`. Releases up to 0.5.0 accept this as a
path, and use the first machine."""
