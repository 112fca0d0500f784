"""Turns journals, receipts and the ledger into tables for accountants and treasurers."""
