"""A town on several machines, which share one PostgreSQL database.

The database's lock decides which machine serves. Nothing here elects anybody.
"""
