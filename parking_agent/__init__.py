"""Agents for car parks and toll gates.

For a car park, start with `parking_seller`: it lists the steps of a sale, and passes each to a
module in `car_parks`. There, `stays` has the record of a parked car, `billing` computes its debt,
and `way_out` decides when the exit opens. `agent` runs the seller.

A parked car's bill ends when its driver pays to leave (`car_parks.sale_ends`), when a camera or its
bay's sensor sees it leave, or when staff confirm that it is gone (both `car_parks.departures`). A
mere count of cars ends no bill (`car_parks.staff_list`).

For tolls, start with `toll`. It runs `gates.toll_seller` for a gate with a barrier, or
`gantries.gantry` for one without.

The other modules are shared: prices (`policy`), `settings`, the staff's commands
(`operator_console`), and the devices (`barriers`, `cameras` and `drivers`).
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
