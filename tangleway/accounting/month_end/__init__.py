"""A seller's month for the accountant: its revenue, compared with the books that hold the money."""
