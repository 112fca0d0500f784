"""The agents of cars, which buy energy, parking and tolls. There are two separate programs.

- `simulated` is the car of scenarios. It follows an itinerary on a road map, compares sellers and
  negotiates. Start with `simulated/trip.py`.
- `real` pays for a car that a person drives, wherever it arrives. Start with `real/car.py`.
  `drivers` reads that car's position, plug and state of charge.

They share only the modules in this folder: `settings`, `budget`, `battery` and `errors`.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
