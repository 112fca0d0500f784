"""Data channels in stories: sensors, readers, cheats, checks and deliberate bugs."""
