"""The catalogue of alerts: each kind is declared once, in the module of its subject."""
