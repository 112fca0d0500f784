"""Small towns whose figures can be calculated by hand."""

CHARGE = {"step": "charge", "energy_wh": "11 kWh"}


def two_cars(price="0.40", **of_cars):
    cars = {"count": 2, "itinerary": [CHARGE]} | of_cars
    return {"charger": [{"outlets": 2, "price": price}], "vehicle": [cars]}


def river_town(toll="1.00", *, has_detour=False):
    """Two commuters cross a bridge, and share one outlet of 11 kW. A van cannot afford it."""
    places = {"home": [0, 0], "mill": [6_000, 0], "ford": [3_000, 3_000]}
    roads = [{"ends": ["home", "mill"], "name": "Bridge Road", "speed_limit_kmh": 60}]
    if has_detour:
        roads += [{"ends": [end, "ford"], "name": "Ford <Lane>"} for end in ("home", "mill")]
    commute = [{"step": "drive", "to": "mill"}, CHARGE]
    van = [{"step": "charge", "energy_wh": "8 kWh", "budget": "0.01"}]
    return {
        "begins_at": "08:00",
        "place": [{"name": name, "position_m": at} for name, at in places.items()][
            : 2 + has_detour
        ],
        "road": roads,
        "toll_gate": [{"name": "bridge", "road": ["home", "mill"], "at_m": 3_000, "price": toll}],
        "charger": [
            {
                "name": "mill",
                "place": "mill",
                "outlets": 1,
                "price": "0.40",
                "site_power_w": "11 kW",
            }
        ],
        "vehicle": [
            {"name": "commuter", "count": 2, "place": "home", "itinerary": commute},
            {"name": "van", "place": "mill", "starts_s": "4 h", "itinerary": van},
        ],
    }
