"""Backups of sellers, cars, nodes and treasuries: `making` writes one, and `restoring` reads it."""
