"""The vehicle's agent: it drives, negotiates energy, parking and tolls, and pays them.

The three agent packages have the same structure:

- *the device*: `RoadMap`, `RoadNetwork`, `Route` (where the car can drive), `Journey` (its position
  and consumption at any simulated time), `Battery` (its energy and charging speed);
- *its needs*: `Drive`, `Charge`, `Park`, `Pass`, `Itinerary`; and `SpendingLimits`, which its owner
  sets;
- *its progress*: saved, so that a restarted car continues where it was;
- *its policy*: `BuyingPolicy` with `choose` and `counter_offer`: pure functions of offers and
  needs;
- *its settings*: `VehicleSettings`;
- *its agent*: `vehicle_agent.agent` runs the car, and `trip` takes its steps. They wait, send and
  save; device, needs and policy only compute from their arguments, simulated time included.

Battery and movement are simulated in simulated time. A real car has no itinerary:
`vehicle_agent.drivers` reads its signals, and `vehicle_agent.real` buys by them.
"""

from tangleway.basics.lazy_package import attach_stub

MOVED = dict.fromkeys(("TripAccounts", "trip_purse"), "tangleway.buying")
"""Names that are now in another package; programs may still import them from here."""

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__, moved=MOVED)
__path__.append(f"{__path__[0]}/old_names")
