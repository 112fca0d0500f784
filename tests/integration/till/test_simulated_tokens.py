"""Trips over a till, simulated: no crash loses a token, and nobody follows a car better by them."""

import msgspec

from scenarios import find_scenario, load_scenario
from scenarios.schema.document import Must, TroubleTable
from scenarios.simulation import simulate

CRASHES = TroubleTable(over_s=2_400, agent_crashes=30, node_crashes=2, cuts=4, storms=2)
"""Every agent dies twice in the scenario's forty minutes, the till included."""


def test_no_crash_loses_a_token() -> None:
    """All money is where the books say, whoever died in the middle of what."""
    scenario = msgspec.structs.replace(
        load_scenario(find_scenario("quiet_streets")),
        trouble=CRASHES,
        must=Must(),
        time_limit_s=900.0,
    )
    outcome = simulate(scenario, 5)
    assert outcome.ok, [each for each in outcome.findings if not each.ok]


def test_an_observer_of_everything_can_only_guess() -> None:
    """He finds all trips that cars have paid themselves, and over a till what chance gives."""
    direct, till = simulate(load_scenario(find_scenario("quiet_streets")), 3).linked
    assert (direct.trips, direct.linked) == (6, 6)
    assert till.has_broker
    assert till.trips == 14
    assert till.linked <= 3 * till.by_guessing
