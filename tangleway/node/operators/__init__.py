"""A network's operators: the invitation, takeovers, and how devices follow them."""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
