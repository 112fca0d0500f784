"""When power counts as an overload, for the site's alert and for the dashboard's chart."""

TOLERANCE = 1.1
"""The voltage, and so the power, may be 10 % too high (EN 50160). A breaker holds 1.13 times its
rating for an hour (IEC 60898-1)."""
