"""A price that follows occupancy. A real site names it: hook = "busy_price:price_for"."""

from pathlib import Path

import tangleway as tw


def price_for(request):
    """Ask 0.30 at an empty site and 0.50 at a full one, with a discount for large orders."""
    discount = 0.02 if request.needs.energy_wh >= 15_000 else 0
    return tw.priced(energy=0.30 + 0.20 * request.occupancy - discount)


if __name__ == "__main__":
    town = tw.read_scenario(Path(__file__).with_name("town.toml"))
    town["charger"][0]["pricing"] = {"hook": price_for}
    for sale in tw.simulate(town).sales:
        print("{start_h:5.2f} h  {seller:5}  {kwh:4.1f} kWh at {price:.2f}".format(**sale))
