"""Sessions of buyers and sellers: each carries out one dialogue.

- `sell` and a `BaseSeller` for sellers; `SellerSessions` answers buyers.
- `BuyerSessions` and its `BuyerSession`s for buyers.
- `Refunds` of finished sessions.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
