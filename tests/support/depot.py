"""A small scenario for tests of planners' data: vans at one depot."""

from tangleway.scripting.scenario_tables import checked_scenario


def van(name="van", *, step=(), **keys):
    charge = {"step": "charge", "energy_wh": "22 kWh", "leaves_s": "12:00", "budget": "900"}
    car = {"name": name, "place": "yard", "funds": "900", "charge_percent": 10}
    return car | {"itinerary": [charge | dict(step)]} | keys


def outlets(*kw, **keys):
    return [
        {"name": f"{n}/{each}", "power_w_max": 1000 * each, **keys} for n, each in enumerate(kw)
    ]


def pricing(*fees, kwh="0.40", **keys):
    elements = [{"kind": "energy", "price": kwh}, *fees]
    return {"published": True, "tariff": {"elements": elements}, **keys}


def meter(building_w, **options):
    return {"driver": "simulated", "options": {"building_w": building_w, **options}}


def depot(*vans, begins_at="08:00", **keys):
    site = {"name": "depot", "place": "yard", "site_power_w": "22 kW", "outlets": outlets(11, 11)}
    return {
        "begins_at": begins_at,
        "place": [{"name": "yard", "position_m": [0, 0]}],
        "charger": [site | {"pricing": pricing()} | keys],
        "vehicle": list(vans) or [van()],
    }


def read(table):
    """Return the scenario and its warnings without running it."""
    return checked_scenario(table, seed=None, name_of=str)


def agents_warnings(run):
    """Return a run's warnings without its count of the cars that left short or gave up."""
    return [each for each in run.warnings if not each.startswith("not all cars kept their plans")]
