"""Anonymous payment of trips: tokens that do not name their owner, and the till that sells them.

`TillAgent` sells tokens of one value with blind signatures (RFC 9474), and pays for returned ones.
`TokenStore` keeps a car's tokens. The ledger's rules and the sellers need no changes for this.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
