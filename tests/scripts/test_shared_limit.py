"""A scenario's `grid` limit is never exceeded, and leaves no power unused that a car wants."""

import random
import re
from collections import Counter

import pytest

import tangleway as tw
from charger_agent.drivers.simulated import SimulatedCharger
from ledger_core import CheckFailedError, InputError
from scenarios.schema.loading import check_live
from scenarios.simulation.shared_limit import SharedGrid
from tests.support.depot import read

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def site(name, outlets=2, **keys):
    return {"name": name, "outlets": [{"power_w_max": "11 kW"}] * outlets, "price": "0.30"} | keys


def car(seller, kwh, starts="18:00", *, step=(), **keys):
    charge = {"step": "charge", "energy_wh": f"{kwh} kWh", "seller": seller} | dict(step)
    return {"starts_s": starts, "charge_percent": 10, "itinerary": [charge]} | keys


def town(*cars, limit_w="12 kW", sites=None, **keys):
    scenario = {"begins_at": "18:00", "charger": sites or [site("a"), site("b")]}
    return scenario | {"vehicle": list(cars), "grid": {"limit_w": limit_w}} | keys


def load_kw(run, *sellers):
    loads = Counter()
    for row in run.power:
        if not sellers or row["seller"] in sellers:
            loads[row["hour"]] += row["kw"]
    return loads


@pytest.fixture
def limits_w(monkeypatch):
    """The time, and the sum of all devices' limits, after each new limit of any device."""
    devices = set()
    sums_w = []
    set_limit = SimulatedCharger.set_limit

    async def watched(self, power_w, **keys):
        await set_limit(self, power_w, **keys)
        devices.add(self)
        sums_w.append((self._setup.clock.story_s(), sum(each.limit_w for each in devices)))

    monkeypatch.setattr(SimulatedCharger, "set_limit", watched)
    return sums_w


def test_cars_get_equal_power_and_take_over_what_a_full_one_leaves():
    run = tw.simulate(town(car("a", 4), car("a", 4), car("b", 15)))

    assert (load_kw(run, "a")[18.25], load_kw(run, "b")[18.25]) == pytest.approx((8, 4), abs=0.02)
    assert load_kw(run, "b")[19.25] == pytest.approx(11, abs=0.02)


def test_site_outside_the_limit_is_not_limited():
    scenario = town(car("a", 4), car("b", 6), grid={"limit_w": "5 kW", "sites": ["a"]})
    run = tw.simulate(scenario)
    assert (load_kw(run, "a")[18.25], load_kw(run, "b")[18.25]) == pytest.approx((5, 11), abs=0.02)


def test_series_counts_from_midnight_and_may_stop_all_cars(tmp_path):
    series = ["9 kW"] * 19 + [0, "4 kW"] + ["20 kW"] * 3
    run = tw.simulate(town(car("a", 12), car("b", 12), limit_w=series))

    loads = load_kw(run)
    assert [loads[hour] for hour in (18.5, 19, 20, 21)] == pytest.approx([9, 0, 4, 20], abs=0.05)
    assert [step["kwh"] for step in run.steps] == pytest.approx([12, 12], abs=0.01)
    run.save_page(tmp_path / "run.html")
    page = (tmp_path / "run.html").read_text("utf-8")
    assert "Load and limit of the sites that share a limit" in page
    assert re.search(r"Shared limit:</b> reached for 2\.(25|5) h, with up to 20 kW", page)


def test_page_dates_the_highest_load_by_the_start_of_a_plateau(tmp_path):
    series = ["9 kW"] * 19 + [9_005] * 5
    tw.simulate(town(car("a", 14, "18:10"), limit_w=series)).save_page(tmp_path / "run.html")

    page = (tmp_path / "run.html").read_text("utf-8")
    assert re.search(r"<small>kW, (.*?)</small>", page)[1] == "18:15"


def test_power_below_a_least_current_goes_to_another_site():
    outlet = {"power_w_max": "11 kW", "power_w_min": "4.2 kW"}
    sites = [site(name) | {"outlets": [outlet]} for name in "abc"]
    run = tw.simulate(town(*(car(name, 5) for name in "abc"), sites=sites, limit_w="10 kW"))

    assert load_kw(run)[18.25] == pytest.approx(10, abs=0.02)
    assert [step["kwh"] for step in run.steps] == pytest.approx([5] * 3, abs=0.01)


def test_cars_that_wait_for_low_prices_start_early_enough_to_share_the_limit():
    pricing = {"hours": [{"from_hour": 23, "until_hour": 1, "percent": 50}], "follows_clock": True}
    sites = [site(name, pricing=pricing) for name in "ab"]
    cars = [car(name, 12, step={"by_s": "01:00", "leaves_s": "01:00"}) for name in "aabb"]
    run = tw.simulate(town(*cars, sites=sites))

    assert [step["kwh"] for step in run.steps] == pytest.approx([12] * 4, abs=0.01)
    assert (load_kw(run)[21], load_kw(run)[23.5]) == pytest.approx((0, 12), abs=0.02)


@pytest.mark.parametrize(
    ("limit_w", "seller"), [("2 kW", "b"), (["20 kW"] * 18 + [0] + ["20 kW"] * 5, "a")]
)
def test_car_chooses_a_more_expensive_site_only_if_the_limit_would_leave_it_short(limit_w, seller):
    sites = [site("a"), site("b", price="0.32")]
    anywhere = {"itinerary": [{"step": "charge", "energy_wh": "15 kWh", "leaves_s": "22:00"}]}
    run = tw.simulate(town(anywhere, sites=sites, grid={"limit_w": limit_w, "sites": ["a"]}))

    assert (run.steps[0]["seller"], run.steps[0]["kwh"]) == (seller, pytest.approx(15, abs=0.01))


def test_control_function_sees_what_its_site_can_get():
    def control(state):
        return {each.outlet: state.limit_w / len(state.cars) for each in state.cars}

    sites = [site("a", control=control), site("b")]
    run = tw.simulate(town(car("b", 20), car("a", 8, "18:20"), sites=sites))

    assert load_kw(run)[18.75] == pytest.approx(12, abs=0.02)
    assert load_kw(run, "a")[18.75] == pytest.approx(6, abs=1.2)


@pytest.mark.heavy
def test_crashed_site_leaves_its_power_to_the_others_and_gets_it_back():
    crash = {"kill": "a", "at_s": "18:10", "away_s": "35 min"}
    run = tw.simulate(town(car("a", 5), car("b", 12), fault=[crash]))

    assert load_kw(run, "b")[18.5] == pytest.approx(11, rel=0.05)
    assert max(load_kw(run).values()) <= 12.02
    assert [step["kwh"] for step in run.steps] == pytest.approx([5, 12], abs=0.1)


def drawn_town(seed):
    chance = random.Random(seed)
    sites = [
        site(name, chance.randint(1, 3), site_power_w=chance.choice([7_000, 15_000, 40_000]))
        for name in "abc"
    ]
    cars = [
        car(each["name"], chance.randint(2, 9), f"18:{chance.choice([0, chance.randrange(60)]):02}")
        for each in sites
        for _ in each["outlets"]
    ]
    series = [chance.randrange(3_000, 40_000) for _ in range(chance.choice([1, 24, 96]))]
    return town(*cars, sites=sites, limit_w=series)


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(4))
def test_limit_is_never_exceeded_and_fully_used(seed, limits_w):
    scenario = drawn_town(seed)
    series = scenario["grid"]["limit_w"]
    run = tw.simulate(scenario)

    def limit_w(at_s):
        return series[int(at_s % 86_400 * len(series) // 86_400)]

    def wanted_w(at_s):
        charging = Counter(
            step["seller"]
            for step in run.steps
            if step["start_h"] * 3_600 < at_s - 20 and at_s + 20 < step["charged_h"] * 3_600
        )
        sites = scenario["charger"]
        return sum(min(it["site_power_w"], 11_000 * charging[it["name"]]) for it in sites)

    assert all(sum_w <= limit_w(at_s) for at_s, sum_w in limits_w)
    for at_s in range(18 * 3_600 + 30, round(limits_w[-1][0]), 60):
        given_w = [0, *(sum_w for since_s, sum_w in limits_w if since_s <= at_s)][-1]
        assert min(limit_w(at_s), wanted_w(at_s)) - 10 <= given_w <= limit_w(at_s), at_s


def test_check_notices_sites_that_exceed_the_limit(monkeypatch):
    monkeypatch.setattr(SharedGrid, "_present_limit_w", lambda self: 13_000)
    with pytest.raises(CheckFailedError, match=r"limits_kept: grid at .* above 12000 W"):
        tw.simulate(town(car("a", 1), car("b", 1)))


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"grid": {"limit_w": 1, "sites": ["c"]}}, "grid.sites: there is no charger 'c'"),
        ({"limit_w": ["1 kW"] * 7}, "7 values, which do not divide a day"),
        ({"limit_w": []}, "0 values"),
        ({"limit_w": "-3 kW"}, "grid.limit_w"),
        ({"grid": {}}, "limit_w"),
    ],
)
def test_mistake_in_the_limit_is_refused(keys, words):
    with pytest.raises(InputError, match=words):
        read(town(car("a", 1), **keys))


def test_limit_in_watts_that_was_meant_in_kilowatts_gives_a_warning():
    [warning] = read(town(car("a", 1), limit_w=300)).settings_warnings
    assert warning.startswith("grid.limit_w")


def test_live_run_refuses_a_shared_limit():
    with pytest.raises(InputError, match="grid: this only works in a simulation"):
        check_live(read(town(car("a", 1))).story)
