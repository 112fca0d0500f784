"""A seller's accounts: what it has sold and refunded, on which day, and in which network.

`rules` says how a sale counts, `proved` reads one from its receipt, and `zones` finds the site's
time zone. The seller's `SalesBook` and the exports both build on these.

`documents` has receipts and credit notes, `receipt_book` numbers and stores them, and
`book_opening` makes sure that a program goes on with the book that it had.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
