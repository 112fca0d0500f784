"""Feeders in scenarios: their meter and control room, checks and deliberate bugs."""
