"""Tills in stories: their agents, a thief, checks and deliberate bugs."""
