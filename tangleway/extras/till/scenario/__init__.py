"""Tills in scenarios: their agents, a thief, checks and deliberate bugs."""
