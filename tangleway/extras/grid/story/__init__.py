"""Feeders in stories: their meter and control room, checks and deliberate bugs."""
