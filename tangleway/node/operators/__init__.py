"""A network's operators: the invitation, and how devices follow a takeover."""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
