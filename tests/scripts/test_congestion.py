"""A scenario's toll gate lets one car pass at a time, and cars and prices react to its queue."""

import itertools
import random
import runpy
from statistics import mean

import msgspec
import pytest

import tangleway as tw
from ledger_core import InputError
from scenarios.schema.gate_queue import GateQueue
from scenarios.schema.queued_gate import QueuedGateSeller
from tangleway.cli.example import examples_folder
from tangleway.runtime import BuyerSessions
from tests.support.shares import slow_after
from vehicle_agent.simulated.roads.queue_questions import QueueQuestion, read_question

DRIVE = {"step": "drive", "to": "east"}
BRIDGE_S, RING_S = 360, 720


def bridge(starts_s, *, service_s, has_ring=False, car=None, **gate):
    places = {"west": [0, 0], "ring": [2_500, 4_330], "east": [5_000, 0]}
    roads = [["west", "east"], ["west", "ring"], *([["ring", "east"]] if has_ring else [])]
    usual = {"name": "bridge", "road": ["west", "east"], "at_m": 2_500, "price": "1"}
    trip = {"place": "west", "policy": "fastest", "itinerary": [DRIVE]} | (car or {})
    return {
        "place": [{"name": name, "position_m": at} for name, at in places.items()],
        "road": [{"ends": ends} for ends in roads],
        "toll_gate": [usual | {"service_s": service_s} | gate],
        "vehicle": [trip | {"starts_s": f"{start_s} s"} for start_s in starts_s],
    }


def exact_waits_s(arrivals_s, service_s, booths=1):
    free_s = [0] * booths
    waits_s = []
    for arrival_s in arrivals_s:
        waits_s.append(max(0, min(free_s) - arrival_s))
        free_s[free_s.index(min(free_s))] = arrival_s + waits_s[-1] + service_s
    return waits_s


def waits_s(run):
    return [3_600 * step["wait_h"] for step in run.steps]


def travel_s(run):
    return [3_600 * (step["end_h"] - step["start_h"]) for step in run.steps]


@pytest.mark.parametrize(
    ("gate", "paid"), [({}, 1), ({"price": "0"}, 0), ({"gantry": True}, 1)], ids=str
)
def test_cars_pass_one_at_a_time_in_the_order_of_their_arrival(gate, paid):
    starts_s = [0, 0.1, 0.2, 5, 30, 100, 101]
    due_s = exact_waits_s(starts_s, 12)

    run = tw.simulate(bridge(starts_s, service_s=12, **gate))

    assert waits_s(run) == pytest.approx(due_s, abs=0.5)
    assert travel_s(run) == pytest.approx([BRIDGE_S + 12 + each for each in due_s], abs=1)
    assert sum(sale["paid"] for sale in run.sales) == paid * len(starts_s)
    assert not run.warnings
    if paid:  # A request for a turn is no negotiation.
        assert {row["outcome"] for row in run.negotiations} == {"agreed"}


@pytest.mark.parametrize(
    ("pricing", "is_released", "dialogues"),
    [({}, False, 1), ({"hook": lambda _: 1}, False, 2), ({}, True, 4)],
    ids=["list price", "price function", "advert of 0.13.0"],
)
def test_crossing_takes_one_dialogue_unless_the_gate_must_be_asked(
    pricing, is_released, dialogues, monkeypatch
):
    asked = []
    ask = BuyerSessions.ask
    monkeypatch.setattr(
        BuyerSessions, "ask", lambda *it, **more: asked.append(1) or ask(*it, **more)
    )
    if is_released:
        monkeypatch.setattr(QueuedGateSeller, "advert_details", lambda _: {})

    run = tw.simulate(bridge([0, 20, 40], service_s=60, has_ring=True, pricing=pricing))

    assert waits_s(run) == pytest.approx([0, 40, 80], abs=0.5)
    assert [step["paid"] for step in run.steps] == [1, 1, 1]
    assert len(asked) == 3 * dialogues


def test_cars_keep_their_order_at_a_gate_although_frames_get_lost():
    starts_s = range(0, 400, 50)
    town = bridge(starts_s, service_s=600, price="0") | {"trouble": {"storms": 5, "over_s": 600}}

    ends_s = [3_600 * step["end_h"] for step in tw.simulate(town).steps]

    assert all(later - earlier > 599 for earlier, later in itertools.pairwise(sorted(ends_s)))


def test_damaged_question_to_a_queue_is_ignored_or_has_valid_values():
    question = QueueQuestion(car=bytes(32), arrival_ms=90_000, joins=True, vehicle_class="car")
    frame = question.encode()
    dice = random.Random(0)

    assert read_question(frame) == question
    assert read_question(msgspec.structs.replace(question, arrival_ms=-1).encode()) is None
    for size in range(len(frame)):
        assert read_question(frame[:size]) is None
        changed = read_question(frame[:size] + dice.randbytes(1) + frame[size + 1 :])
        assert changed is None or 0 <= changed.arrival_ms <= 10**13


@pytest.mark.parametrize("booths", [1, 2, 5, 10])
@pytest.mark.parametrize("cars", slow_after(1, [40, 300]))
def test_cars_at_a_plaza_share_one_queue_and_take_the_first_free_booth(booths, cars):
    dice = random.Random(booths)
    gaps_s = (dice.expovariate(1.1 * booths / 14.4) for _ in range(cars))
    starts_s = list(itertools.accumulate(gaps_s))
    town = bridge(starts_s, service_s=14.4, booths=booths)
    town["vehicle"] = [car | {"name": f"car-{n:03}"} for n, car in enumerate(town["vehicle"])]

    run = tw.simulate(town)

    due_s = exact_waits_s(starts_s, 14.4, booths)
    assert max(due_s) > 1
    assert waits_s(run) == pytest.approx(due_s, abs=0.1)
    assert not run.warnings


def test_restarted_plaza_remembers_when_each_booth_is_free():
    starts_s = [0, 100, 110, 700, 710]
    town = bridge(starts_s, service_s=900, booths=2)
    town["fault"] = [{"kill": "bridge", "at_s": 500, "away_s": 60}]

    assert waits_s(tw.simulate(town)) == pytest.approx(exact_waits_s(starts_s, 900, 2), abs=1)


@pytest.mark.parametrize("starts_s", [[0, 600, 1_200], [0, 0, 0]], ids=["foreseen", "unforeseen"])
def test_every_car_still_charges_after_queuing_for_hours_at_a_toll_gate(starts_s):
    charge = {"step": "charge", "energy_wh": "2 kWh", "within_m": 9_000}
    town = bridge(starts_s, service_s=3_600, car={"itinerary": [charge]})
    town["charger"] = [{"place": "east", "outlets": 3, "price": "0.40"}]

    run = tw.simulate(town)

    assert sorted(waits_s(run)) == pytest.approx(exact_waits_s(starts_s, 3_600), abs=60)
    assert [step["paid"] for step in run.steps] == pytest.approx([1.8] * 3, abs=0.01)
    assert not run.skipped


def test_car_that_declines_the_toll_does_not_delay_the_gates_queue():
    town = bridge([0, 1], service_s=60)
    town["vehicle"][0]["purse"] = {"toll_max": "0.50"}

    run = tw.simulate(town)

    assert [step["place"] for step in run.steps] == ["west", "east"]
    assert waits_s(run) == [0, 0]


@pytest.mark.parametrize("victim", ["bridge", "car-2"])
def test_crash_while_cars_queue_bills_nobody_twice_and_keeps_the_gates_throughput(victim):
    town = bridge([0, 1, 900], service_s=900)
    town["fault"] = [{"kill": victim, "at_s": 500, "away_s": 60}]

    run = tw.simulate(town)

    assert [(step["place"], step["paid"]) for step in run.steps] == [("east", 1)] * 3
    ends_s = sorted(3_600 * step["end_h"] for step in run.steps)
    assert all(later - earlier > 898 for earlier, later in itertools.pairwise(ends_s))


def test_wait_at_a_congested_gate_levels_off_at_the_extra_time_of_the_detour():
    run = tw.simulate(bridge(range(0, 750, 15), service_s=45, has_ring=True, price="0"))

    settled = [step for step in run.steps[20:] if step["km"] < 6]
    assert len(settled) == pytest.approx(10, abs=1)
    wait_s = 3_600 * mean(step["wait_h"] for step in settled)
    assert wait_s == pytest.approx(RING_S - BRIDGE_S, rel=0.15)


@pytest.mark.parametrize(("policy", "crossing"), [("fastest", 2), ("balanced", 5)])
def test_route_choice_counts_the_wait_at_a_toll_gate_as_travel_time(policy, crossing):
    """The ring takes 360 s longer. For `balanced`, its 5 km more are worth another 900 s."""
    town = bridge([0] * 8 + [200], service_s=300, has_ring=True, price="0", car={"policy": policy})

    kilometres = [round(step["km"]) for step in tw.simulate(town).steps]

    assert sorted(kilometres[:8]) == [5] * crossing + [10] * (8 - crossing)
    assert kilometres[8] == 10


def test_price_function_receives_the_current_queue_wait():
    pricing = {"hook": lambda request: 1 + request.wait_s / 100}

    run = tw.simulate(bridge([0, 20, 40], service_s=100, pricing=pricing))

    assert [step["paid"] for step in run.steps] == pytest.approx([1, 1.8, 2.6], abs=0.01)


@pytest.mark.parametrize(
    ("gate", "sentence"),
    [
        ({"service_s": -1}, "service_s"),
        ({"behaviour": "denies_payment"}, "delete service_s"),
        ({"booths": 0}, "booths"),
        ({"service_s": 0, "booths": 2}, "has booths, but no service_s"),
    ],
)
def test_invalid_gate_queue_settings_are_refused(gate, sentence):
    with pytest.raises(InputError, match=sentence):
        tw.simulate(bridge([0], **{"service_s": 12} | gate))


@pytest.mark.parametrize("seed", range(20))
def test_gate_serves_cars_by_arrival_time_in_whatever_order_they_join_the_queue(seed):
    dice = random.Random(seed)
    arrivals_s = sorted(dice.uniform(100, 400) for _ in range(30))
    events = [(at_s - dice.uniform(0, 100), at_s) for at_s in arrivals_s]
    events += [(at_s, at_s) for at_s in arrivals_s]
    booths = (1, 2, 3, 5)[seed % 4]
    queue = GateQueue(12 * booths, booths)
    queue.join(b"restarts", arrival_s=150, now_s=0)
    queue.join(b"restarts", arrival_s=9_000, now_s=0)

    found_s = {}
    for now_s, at_s in sorted(events):
        found_s[at_s] = queue.join(str(at_s).encode(), arrival_s=at_s, now_s=now_s)

    due_s = exact_waits_s(arrivals_s, 12 * booths, booths)
    assert [found_s[each] for each in arrivals_s] == pytest.approx(due_s)
    now_s = arrivals_s[-1]
    waiting = sum(at_s + wait_s > now_s for at_s, wait_s in zip(arrivals_s, due_s, strict=True))
    assert queue.length(now_s) == waiting


@pytest.mark.slow
def test_medium_toll_gives_shorter_journeys_than_no_toll_or_the_highest(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    script = examples_folder() / "scenarios" / "congestion.py"
    rows = runpy.run_path(str(script), run_name="__main__")["rows"]

    free, _, middle, _, highest = rows["minutes"]
    assert middle < min(free, highest) - 1
    assert rows["revenue"].idxmax() == 2
    assert (tmp_path / "congestion.png").stat().st_size
