"""Trips over a till, simulated: no crash loses a token, and nobody follows a car better by them."""

import msgspec

from scenarios import find_scenario, load_scenario
from scenarios.schema.document import Must, TroubleTable
from scenarios.simulation import simulate

CRASHES = TroubleTable(over_s=2_400, agent_crashes=30, node_crashes=2, cuts=4, storms=2)
"""Every agent dies twice in the scenario's forty minutes, the till included."""


def test_crashes_during_e_cash_trips_lose_no_money() -> None:
    scenario = msgspec.structs.replace(
        load_scenario(find_scenario("quiet_streets")),
        trouble=CRASHES,
        must=Must(),
        time_limit_s=900.0,
    )
    outcome = simulate(scenario, 5)
    assert outcome.ok, [each for each in outcome.findings if not each.ok]


def test_observer_can_link_all_trips_paid_directly_but_few_trips_paid_with_e_cash() -> None:
    direct, till = simulate(load_scenario(find_scenario("quiet_streets")), 3).linked
    assert (direct.trips, direct.linked) == (6, 6)
    assert till.has_broker
    assert till.trips == 14
    assert till.linked <= 3 * till.by_guessing
