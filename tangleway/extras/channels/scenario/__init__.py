"""Data channels in scenarios: sensors, readers, cheats, checks and deliberate bugs."""
