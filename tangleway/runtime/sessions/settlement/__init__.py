"""What follows a delivery: collecting its money, receipts, refunds, and releasing holds."""
