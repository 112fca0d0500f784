"""A real car, which somebody else drives, and which pays wherever it goes.

The position chooses whom to ask; the seller's devices decide which car it is.

`RealCar` has one part for each service: `TollRoad`, `CarParkVisit` and `Charging`. A program calls
them through `tangleway.Vehicle`, and `BarrierWatch` calls them by the car's position. All of them
buy through a `CarBuyer`, which applies the owner's limits.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
