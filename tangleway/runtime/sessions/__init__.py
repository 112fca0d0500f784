"""Sessions of buyers and sellers: each carries out one dialogue.

- `buyer`: `BuyerSessions` and its `BuyerSession`s.
- `seller`: `sell` and a `BaseSeller`; `SellerSessions` answers buyers.
- `settlement`: payments, receipts and `Refunds`.

`session` is what both sides share. `offers` and `waiting_list` come before a session.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
