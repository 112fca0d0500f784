"""The kiosk, its cards and its receipts."""
