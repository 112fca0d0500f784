"""The demo's town, whose cars pay their trips themselves: so each seed finds what it always has."""

import msgspec

from scenarios import Scenario, find_scenario, load_scenario

__all__ = ["town_without_till"]


def town_without_till() -> Scenario:
    """Return the scenario `commute` without its till."""
    scenario = load_scenario(find_scenario("commute"))
    cars = [
        msgspec.structs.replace(each, till=None, fresh_account=False) for each in scenario.vehicle
    ]
    return msgspec.structs.replace(scenario, till=(), vehicle=tuple(cars))
