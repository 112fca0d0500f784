"""The kiosk in stories: its files, its visitors with their phones, and checks."""
