"""The charging site's agent: it prices energy, reserves outlets, delivers energy and gets paid.

Where to start:

- one charge: `sale.charging_seller` offers an outlet, and `sale.delivery` delivers the energy;
- each car's share of the power: `power.allocation`;
- a slow meter, a fault or an ignored limit: `suspicions`.

The modules and packages are:

- `agent` runs a site from its `settings`;
- `sale` offers an outlet, delivers and meters; `visit` is the state of one sale;
- `policy` has the prices and the slices of energy, as pure functions;
- `day_ahead` reads the exchange's prices from a file or a feed;
- `site` has the outlets; `power` calculates their shares and sends these as limits,
  and plans which cars wait;
- `drivers` has one interface for chargers, a simulated one, and drivers for real ones;
- `staff` and `commissioning` serve `tangleway site` and `tangleway doctor charger`;
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
