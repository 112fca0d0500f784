"""Grid capacity: booked by quarter hours, paid in slices, and reduced if the grid requires it.

`FeederAgent` sells the part of a feeder's capacity that is left after homes, firms and guaranteed
minimums; `CapacityBuyer` books it for a site, and limits the site to it.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
