"""The address of a broker that moves between a town's machines."""

OR = "/or/"
"""Separates the machines, as in `mqtt://a:5602/or/b:5602`."""
