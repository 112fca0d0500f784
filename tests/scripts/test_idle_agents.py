"""Studies leave idle agents alone, and still give the results of checking them all the time."""

import datetime as dt

import pytest

import tangleway as tw
from charger_agent.power.planner import Planner
from charger_agent.sale.overview import SiteOverview
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.site_changes import SiteChanges
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.outlets import UNSOLD_POWER
from tangleway.lab.benchmarks.commuter_weeks import commuters
from vehicle_agent.simulated.agent import VehicleAgent

CHARGE = {"step": "charge", "energy_wh": "11 kWh"}
SITE = {"outlets": 1, "price": "0.40"}


def late_visit(site):
    car = {"starts_s": "2 d", "itinerary": [CHARGE]}
    return {"begins_at": "2024-01-01 00:00", "charger": [site], "vehicle": [car]}


def page_of(scenario, path):
    tw.simulate(scenario).save_page(path)
    return path.read_text("utf-8")


@pytest.mark.parametrize(
    ("kind", "agent", "most"),
    [
        ("vehicle", {"starts_s": "4 d"}, 4),
        ("charger", SITE, 4),
        ("shop", {"item": "wash", "price": "1"}, 4),
        ("toll_gate", {"road": ["a", "b"], "at_m": 500, "price": "1", "service_s": 5}, 4),
        ("car_park", {"bays": 1, "price": "1"}, 200),  # It watches for outages and a blocked exit.
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_idle_agent_sets_only_a_few_timers_a_day(kind, agent, most, monkeypatch):
    timers = []
    call_at = VirtualLoop.call_at
    monkeypatch.setattr(
        VirtualLoop, "call_at", lambda *it, **more: timers.append(1) or call_at(*it, **more)
    )

    def count(agents):
        places = [{"name": "a", "position_m": [0, 0]}, {"name": "b", "position_m": [999, 0]}]
        town = {"place": places, "road": [{"ends": ["a", "b"]}], "lasts_s": "5 d"}
        own = agent if kind == "toll_gate" else agent | {"place": "a"}
        town[kind] = [own | {"name": f"idle-{number}"} for number in range(agents)]
        town["vehicle"] = [*town.get("vehicle", ()), {"place": "a", "starts_s": "4 d"}]
        running = tw.start(town)
        running.run_until("1 d")
        timers.clear()
        running.run_until("3 d")
        found = len(timers)
        running.finish()
        return found

    assert 0 < (count(2) - count(1)) / 2 <= most


def test_site_does_not_repeat_its_plan_while_a_car_waits_for_a_price(monkeypatch):
    plans = []
    decide = Planner.decide
    monkeypatch.setattr(
        Planner, "decide", lambda *it, **more: plans.append(1) or decide(*it, **more)
    )
    night = {"hours": [{"from_hour": 2, "until_hour": 5, "percent": 50}], "follows_clock": True}
    car = {"itinerary": [CHARGE | {"leaves_s": "07:00"}]}

    run = tw.simulate(
        {"begins_at": "18:00", "charger": [SITE | {"pricing": night}], "vehicle": [car]}
    )

    assert {int(row["hour"]) % 24 for row in run.power if row["kw"] > 1} <= {2, 3}
    assert 0 < len(plans) < 16  # Eight hours have 96 intervals of five minutes.


def test_idle_site_is_not_asked_for_its_alerts(monkeypatch):
    asked = []
    faults = SiteOverview.faults.fget
    monkeypatch.setattr(SiteOverview, "faults", property(lambda it: asked.append(it) or faults(it)))

    tw.simulate(late_visit(SITE))

    assert 0 < len(asked) < 20  # Two days have 192 quarter hours.


def test_alert_of_one_hour_at_an_idle_site_is_a_warning(tmp_path):
    hours = (dt.datetime(2024, 1, 1) + dt.timedelta(hours=each) for each in range(96) if each != 27)  # noqa: DTZ001
    prices = tmp_path / "prices.csv"
    prices.write_text("time,EUR/MWh\n" + "".join(f"{at:%Y-%m-%d %H:%M},80\n" for at in hours))

    with pytest.warns(UserWarning, match="no price for this hour"):
        tw.simulate(late_visit(SITE | {"pricing": {"prices_file": prices, "prices_plus": "0.20"}}))


def test_alert_that_a_short_sale_leaves_behind_is_a_warning(monkeypatch):
    def faults(site):
        return Faults({"1": UNSOLD_POWER() if site.delivered_wh else None})

    monkeypatch.setattr(SiteOverview, "faults", property(faults))
    short = {"starts_s": "125 min", "itinerary": [CHARGE | {"energy_wh": "1 kWh"}]}
    scenario = {"charger": [SITE], "vehicle": [short, {"starts_s": "3 h"}]}

    with pytest.warns(UserWarning, match=UNSOLD_POWER().cause):
        tw.simulate(scenario)


def test_page_is_the_same_as_if_all_sites_and_positions_were_read_all_the_time(
    tmp_path, monkeypatch
):
    town = commuters(2, 4)
    gate = {"road": ["home", "work"], "at_m": 9_000, "price": "1", "service_s": 200}
    town["toll_gate"] = [gate]
    quick = page_of(town, tmp_path / "page.html")

    monkeypatch.setattr(SiteChanges, "has_changed", lambda *_: True)
    monkeypatch.setattr(VehicleAgent, "_road_ahead", lambda _: None)

    is_same = page_of(town, tmp_path / "page.html") == quick
    assert is_same


def test_page_shows_prices_that_follow_the_time_of_day(tmp_path):
    hours = [{"from_hour": 9, "until_hour": 10, "percent": 200}]
    cars = [{"itinerary": [CHARGE | {"energy_wh": "30 kWh"}], "charge_percent": 10}]
    town = {"charger": [SITE | {"pricing": {"hours": hours}}], "vehicle": cars}

    assert "Its price" in page_of(town, tmp_path / "page.html")
    assert "Its price" not in page_of(town | {"charger": [SITE]}, tmp_path / "page.html")
