"""The kiosk in scenarios: its files, its visitors with their phones, and checks."""
