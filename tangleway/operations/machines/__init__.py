"""A town on several machines, which share one PostgreSQL database.

The database's lock decides which machine serves. Patroni elects the primary, and `head_keeper`
overrules it if that database lacks an acknowledged transaction.
"""
