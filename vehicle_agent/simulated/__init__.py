"""The simulated car: it follows an itinerary, and buys what it needs on the way.

`agent` loops over the itinerary, whose steps are defined in `needs`, and passes each one to `trip`.
`car` has position and battery, and `progress` saves them for a restart.

- `steps` carries out each kind of step;
- `market` chooses a seller, and negotiates the price;
- `roads` finds routes, and pays their tolls.
"""
