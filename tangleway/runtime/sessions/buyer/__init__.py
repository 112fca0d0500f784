"""A buyer's sessions: `purchase` is one of them, and `purchase_manager` keeps all running."""
