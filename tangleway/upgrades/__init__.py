"""Converts stored data to today's format, once, so that all other code knows only that format.

Journals and books of receipts have a format number, SQLite's `user_version`. A program that opens
an older one for writing converts it in one transaction. A program that only reads sees the same
result through temporary tables, and leaves the file as it is.

A conversion works on plain values, and names its own keys and fields. So it stays right when the
classes that read them change. `CONTRIBUTING.md` says how to add one.
"""

__all__: list[str] = []
