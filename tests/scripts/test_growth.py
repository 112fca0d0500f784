"""A study's work grows with its sales, and not with the time that its cars rest."""

from contextlib import closing

import pytest

import tangleway as tw
from scenarios.reporting import result_rows
from scenarios.simulation import agent_process, play
from tangleway.negotiation import verify_session_receipt
from tests.support.counted_work import count_calls
from tests.support.depot import depot, pricing, read, van
from tests.support.shares import slow_after

HOURLY = {"published": True, "tariff": {"elements": [{"kind": "time", "price": "1"}]}}
IDLE_FEE = {"kind": "parking_time", "price": "0.50"}
NIGHT = [{"from_hour": 18, "until_hour": 22, "percent": 50}]
STEPS = {
    "charging": {"step": "charge", "energy_wh": "500 Wh", "budget": "5"},
    "parking": {"step": "park", "duration_s": "10 min", "budget": "5"},
    "tolls": {"step": "drive", "to": "farm"},
    "shops": {"step": "buy", "item": "wash", "budget": "5"},
}


def town(steps, **site):
    gate = {"name": "gate", "road": ["yard", "farm"], "at_m": 100}
    found = depot(van(itinerary=steps), **site)
    return found | {
        "place": [*found["place"], {"name": "farm", "position_m": [200, 0]}],
        "road": [{"ends": ["yard", "farm"]}],
        "car_park": [{"name": "garage", "place": "yard", "bays": 1, "pricing": HOURLY}],
        "toll_gate": [gate | {"pricing": {"classes": {"car": "0.10"}}}],
        "shop": [{"name": "foam", "place": "yard", "item": "wash", "price": "1"}],
    }


def calls(step, rounds):
    """Return the number of function calls in a study with a sale each half hour."""
    drives = ({"step": "drive", "to": "yard", "depart_s": 1_800 * (n + 1)} for n in range(rounds))
    scenario = town([each for drive in drives for each in (step, drive)])
    run, count = count_calls(tw.simulate, scenario, builtins=False)
    assert len(run.sales) >= rounds
    return count


@pytest.mark.heavy
@pytest.mark.parametrize("service", slow_after(2, STEPS))
def test_work_per_sale_does_not_grow_with_the_number_of_earlier_sales(service):
    tw.simulate(town([STEPS[service]]))  # Imports and caches.

    first, early, late = (calls(STEPS[service], rounds) for rounds in (1, 5, 21))

    assert (late - early) / 16 < 1.05 * (early - first) / 4


def test_receipts_that_a_study_puts_together_later_prove_its_sales_to_both_sides():
    scenario = town([STEPS["charging"], STEPS["parking"], STEPS["tolls"]])

    with closing(play.Playing(read(scenario).story, 1)) as playing:
        playing.run_to_end()

    world = playing.world
    [car] = world.cars
    sold = {name: it for each in world.sellers for name, it in each.receipts.kept.items()}
    assert len(sold) == 3
    assert car.receipts.kept.keys() == sold.keys()
    for content in (*sold.values(), *car.receipts.kept.values()):
        verify_session_receipt(content, world.policy)


@pytest.mark.parametrize(
    ("step", "site"),
    slow_after(
        2,
        [
            (STEPS["parking"] | {"duration_s": "8 h", "budget": "20"}, {}),
            ({"leaves_s": "23:00"}, {"pricing": pricing(hours=NIGHT, follows_clock=True)}),
            ({"leaves_s": "18:00"}, {"pricing": pricing(IDLE_FEE)}),
            ({"leaves_s": "18:00"}, {"site_power_w": "3 kW"}),
        ],
    ),
    ids=["parked", "waits for a price", "idle", "charges steadily"],
)
def test_less_frequent_heartbeats_save_messages_and_change_no_result(step, site, monkeypatch):
    scenario = town([step] if "step" in step else van(step=step)["itinerary"], **site)

    def simulate():
        outcome = play.simulate(read(scenario).story, 1, is_pictured=True)
        assert outcome.ok
        return outcome.events, result_rows(outcome.picture)

    few, rare = simulate()
    monkeypatch.setattr(agent_process, "CALM_SILENCE_FACTOR", 1)
    many, usual = simulate()

    assert few < 0.7 * many
    assert rare["steps"] == [pytest.approx(row, abs=0.001) for row in usual["steps"]]
    assert rare["power"] == [pytest.approx(row, abs=0.02) for row in usual["power"]]
