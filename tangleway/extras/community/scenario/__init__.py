"""An energy community in scenarios: its homes, checks and chart."""
