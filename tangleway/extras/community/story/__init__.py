"""An energy community in stories: its homes, checks and chart."""
