"""Chooses a seller: `bargaining` runs the negotiations, and `policy` decides about offers."""
