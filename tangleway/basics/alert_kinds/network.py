"""The ledger, the broker and the town."""
