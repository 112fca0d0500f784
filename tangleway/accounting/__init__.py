"""Turns journals, receipts and the ledger into tables for accountants and treasurers."""

__all__: list[str] = []
