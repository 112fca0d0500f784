"""A simulated car sells energy to a site whose `control` function takes it."""

import html
import math
import re
import runpy

import pytest

import tangleway as tw
from charger_agent.power.buy_back import FED_NOTE, BuyBack
from tangleway.cli.example import examples_folder
from tests.support.depot import agents_warnings, depot, meter, outlets, pricing
from tests.support.shares import slow_after
from vehicle_agent.battery import Battery
from vehicle_agent.simulated.car import Car

SELLS = {"price": "0.52", "energy_wh": "10 kWh"}
BOUGHT_KWH = 12 + 10 / 0.85
ROTATED = [{"name": at, "power_w_max": 7_000, "phase_rotation": at} for at in ("RST", "STR", "TRS")]
FULL_PERCENT = 60 + 100 * 12 / 58


def peak(site, power_w=-7_000):
    """Pause cars until 18:00, buy until 20:00, and charge from 21:00."""
    if site.hour >= 21 or site.hour < 12:
        return {}
    is_peak = 18 <= site.hour < 20
    return {car.outlet: power_w if is_peak and car.spare_wh else 0 for car in site.cars}


def charge(sells=(), **keys):
    step = {"step": "charge", "energy_wh": "12 kWh", "leaves_s": "23:59", "budget": "15"}
    return step | {"sells": SELLS | dict(sells)} | keys


def town(step=None, *, car=(), **site):
    van = {"name": "van", "place": "yard", "funds": "20", "charge_percent": 60}
    van |= {"itinerary": [step or charge()]} | dict(car)
    site = {"pricing": pricing(kwh="0.30"), "control": peak, "funds": "30"} | site
    return depot(van, begins_at="17:45", **{key: it for key, it in site.items() if it is not None})


def watched(balances):
    """Return an itinerary with one charge, after which it adds its balance to a list."""

    def itinerary(car):
        if car.step == 0:
            return charge()
        return balances.append(car.balance)

    return itinerary


@pytest.fixture(scope="module")
def evening():
    balances = []
    return tw.simulate(town(car={"itinerary": watched(balances)})), balances


def test_result_tables_list_bought_and_sold_energy_separately(evening):
    run, balances = evening
    for row in (*run.steps, *run.sales):
        assert (row["sold_kwh"], row["earned"]) == (10, 5.2)
        assert row["kwh"] == pytest.approx(BOUGHT_KWH, abs=0.002)
        assert row["paid"] == pytest.approx(0.30 * BOUGHT_KWH, abs=0.001)
        assert row["start_h"] == pytest.approx(17.75, abs=0.01)
    assert run.steps[0]["charge_percent"] == pytest.approx(FULL_PERCENT, abs=0.01)
    assert balances == [pytest.approx(20 + 5.2 - run.steps[0]["paid"])]
    assert (run.power[0]["hour"], run.power[0]["kw"]) == (18, pytest.approx(-7, abs=0.05))
    assert run.warnings == ()


def test_the_report_shows_the_cars_income(evening, tmp_path):
    evening[0].save_page(tmp_path / "page.html")
    page = (tmp_path / "page.html").read_text()
    text = " ".join(html.unescape(re.sub("<.*?>", " ", page)).split())

    assert "van sold 10.0 kWh for 5.20 tokens" in text
    assert "depot 1 7.13 0.00" in text
    assert "van 1 5.20 0.00" in text
    assert "Missing energy: none of 12.0 kWh" in text
    assert "Below zero, cars sell energy: up to 7 kW" in text


@pytest.mark.heavy
def test_evening_peak_example_prints_its_expected_figures(capsys):
    runpy.run_path(str(examples_folder() / "scenarios" / "evening_peak.py"))
    waiting, selling = capsys.readouterr().out.splitlines()
    assert "sells 0.00 kWh, spends 3.60 in all, and leaves with 80.7 %" in waiting
    assert "sells 10.00 kWh, spends 1.93 in all, and leaves with 80.7 %" in selling


def test_car_stops_selling_at_its_battery_reserve():
    [step] = tw.simulate(town(charge({"keeps_percent": 50}))).steps
    assert step["sold_kwh"] == pytest.approx(5.8 * 0.85, abs=0.002)


def test_a_full_car_sells_and_is_filled_again():
    step = charge(to_percent=100)
    del step["energy_wh"]
    [row] = tw.simulate(town(step, car={"charge_percent": 100})).steps
    assert (row["sold_kwh"], row["charge_percent"]) == (10, pytest.approx(100, abs=0.02))


@pytest.mark.parametrize(
    ("car", "site", "kw"),
    [
        ({}, {}, 11),
        ({"phases": 1}, {}, 11 / 3),
        ({"phases": 1}, {"site_phases": 1}, 11),
        ({"phases": 1}, {"outlets": outlets(11, options={"phases": 0})}, 11),
        ({}, {"outlets": outlets(11, options={"phases": 3, "car_phases": 1})}, 11 / 3),
        ({"count": 2}, {"site_power_w": "12 kW"}, 12),
        (
            {"count": 2},
            {
                "circuits": [{"name": "left", "power_w_max": "14 kW"}],
                "outlets": outlets(11, 11, circuit="left"),
            },
            14,
        ),
    ],
    ids=["outlet", "one phase", "single-phase site", "DC", "car_phases", "connection", "circuit"],
)
@pytest.mark.filterwarnings("ignore:.*lacked energy")
def test_sold_power_stays_within_outlet_phase_circuit_and_site_limits(car, site, kw):
    scenario = town(charge(leaves_s="18:20"), car=car, control=lambda it: peak(it, -50_000), **site)
    assert tw.simulate(scenario).power[0]["kw"] == pytest.approx(-kw, rel=0.01)


@pytest.mark.parametrize(
    ("car", "site", "kw"),
    [
        ({}, {"meter": meter([0] * 18 + [-10_000] * 6), "site_power_w": "11 kW"}, 1),
        ({}, {"meter": meter([-10_000] * 18 + [0] * 6), "site_power_w": "8 kW"}, 8),
        ({}, {"meter": meter([-30_000])}, 0),
        (
            {},
            {"meter": meter([0] * 217 + [-19_000] * 71, step_s=300), "control_every_s": 3600},
            17 / 3,
        ),
        ({"count": 3, "phases": 1}, {"outlets": outlets(7, 7, 7, phase_rotation="RST")}, 22 / 3),
        ({"count": 3, "phases": 1}, {"outlets": ROTATED}, 21),
    ],
    ids=["roof", "after sunset", "no room", "between calls", "one wire", "three wires"],
)
@pytest.mark.filterwarnings("ignore:.*lacked energy")
def test_selling_cars_share_the_export_limit_with_a_solar_roof_and_respect_each_phase(
    car, site, kw
):
    scenario = town(charge(leaves_s="18:20"), car=car, control=lambda it: peak(it, -11_000), **site)
    sold_kw = -sum(row["kw"] for row in tw.simulate(scenario).power if row["hour"] == 18)
    assert sold_kw == pytest.approx(kw, rel=0.01)


@pytest.mark.parametrize(("level", "bought_kwh"), [(95, 0), (80, 10 / 0.85 - 5.8), (70, 10 / 0.85)])
def test_car_that_sold_energy_buys_back_only_enough_to_reach_its_target_charge(level, bought_kwh):
    step = charge(to_percent=70, energy_wh=None, by_s="23:00")

    run = tw.simulate(town(step, car={"charge_percent": level}))

    [row] = run.steps
    assert (row["sold_kwh"], row["kwh"]) == (10, pytest.approx(bought_kwh, abs=0.02))
    assert row["charge_percent"] == pytest.approx(max(70, level - 10 / 0.85 / 0.58), abs=0.05)
    assert (row["late"], row["reason"], len(run.sales)) == (False, "", 1)


def test_car_whose_energy_the_site_never_takes_is_still_ready_in_time():
    assert not tw.simulate(town(charge(by_s="21:00"), control=lambda _: {})).steps[0]["late"]


def buffered(visitor_w, battery_w, **site):
    """Return a run in which a battery sells while a visitor charges from 18:00 to 19:00."""

    def control(state):
        visitors = {car.outlet: visitor_w for car in state.cars if car.sells_at == math.inf}
        battery = {car.outlet: battery_w if visitors else 0 for car in state.cars}
        return battery | visitors

    step = charge({"energy_wh": "30 kWh", "keeps_percent": 0}, energy_wh=None, to_percent=10)
    site = {"outlets": outlets(50, 50), "site_power_w": "20 kW", "control": control} | site
    scenario = town(step | {"leaves_s": "19:00"}, car={"charge_percent": 90}, **site)
    visit = {"step": "charge", "energy_wh": "50 kWh", "leaves_s": "19:00", "budget": "19"}
    visitor = {"name": "visitor", "starts_s": "18:00", "charge_percent": 5, "itinerary": [visit]}
    scenario["vehicle"].append(scenario["vehicle"][0] | visitor)
    return tw.simulate(scenario)


@pytest.mark.parametrize(
    ("visitor_w", "battery_w", "site", "kwh"),
    [
        (50_000, -30_000, {}, 20),
        (30_000, -10_000, {}, 20),
        (math.inf, -10_000, {}, 20),
        (0, -30_000, {"meter": meter([15_000])}, 0),
        (10_000, -10_000, {"meter": meter([-15_000])}, 10),
    ],
    ids=["both are cut", "charging is cut", "not named", "a building takes it", "beside a roof"],
)
@pytest.mark.alerts("flow-not-netted")
def test_setpoints_that_fit_the_site_limit_only_if_export_offsets_import_are_cut_and_warn(
    visitor_w, battery_w, site, kwh
):
    with pytest.warns(UserWarning, match="its net flow fits|visitor: it lacked") as caught:
        run = buffered(visitor_w, battery_w, **site)

    assert len([each for each in caught if "net flow" in str(each.message)]) == 1
    assert run.steps[1]["kwh"] == pytest.approx(kwh, abs=0.1)


@pytest.mark.cures("flow-not-netted")
def test_setpoints_whose_net_flow_fits_apply_once_the_site_limit_is_raised():
    with pytest.warns(UserWarning, match="raise site_power_w|visitor: it lacked"):
        cut = buffered(30_000, -10_000)

    run = buffered(30_000, -10_000, site_power_w="30 kW")

    assert [each.steps[1]["kwh"] for each in (cut, run)] == pytest.approx([20, 30], abs=0.1)
    assert agents_warnings(run) == []
    assert max(each["kw"] for each in run.power) == pytest.approx(20, abs=0.1)


@pytest.mark.parametrize(("visitor_w", "battery_w"), [(20_000, -20_000), (50_000, -10_000)])
def test_warning_about_export_offsetting_import_is_omitted_if_offsetting_would_not_matter(
    visitor_w, battery_w
):
    assert agents_warnings(buffered(visitor_w, battery_w)) == []


def test_site_pays_the_car_for_each_kwh_before_it_takes_the_next(monkeypatch):
    unpaid_wh, usual = [], BuyBack.pay

    async def pay_slowly(self, debt):
        await self.runtime.clock.sleep_story(120)
        [feed] = self._feeds.values()
        unpaid_wh.append(feed.fed_wh - 1_000 * len(unpaid_wh))
        assert debt.amount == 520_000
        await usual(self, debt)

    monkeypatch.setattr(BuyBack, "pay", pay_slowly)
    tw.simulate(town())
    assert unpaid_wh == [1_000] * 10


def test_journal_deletes_the_sold_energy_records_of_ended_sales(monkeypatch):
    sites, usual = [], BuyBack.close

    async def close(self):
        sites.append(len(await self.runtime.journal.notes(FED_NOTE)))
        await usual(self)

    monkeypatch.setattr(BuyBack, "close", close)
    steps = [charge({"energy_wh": 1_000}, leaves_s=at, energy_wh=500) for at in ("18:30", "19:00")]
    with pytest.warns(UserWarning, match="lacked energy"):
        run = tw.simulate(town(car={"itinerary": steps}))

    assert [step["sold_kwh"] for step in run.steps] == [1, 1]
    assert sites == [1]


# Mistakes


@pytest.mark.parametrize(
    ("scenario", "warning", "sold_kwh"),
    [
        (town(funds=None), "depot: .*give it more funds", 1),
        (town(charge({"price": "0.20"})), "van: .*raise sells.price", 10),
        (town(control=lambda site: peak(site, -7)), "return watts, not kilowatts", 0.014),
        (town(charge({"energy_wh": 10})), "sells.energy_wh", 0.01),
        (town(charge({"keeps_percent": 90})), "van: .*below keeps_percent", 0),
        (town(charge(leaves_s="19:45")), "van: it lacked energy", 10),
        (town(control=None), "van: no charger at its place buys energy", 0),
    ],
    ids=["funds", "price", "kW", "kWh", "reserve", "leaves early", "no control"],
)
def test_probable_mistake_in_the_selling_settings_gives_a_warning(scenario, warning, sold_kwh):
    with pytest.warns(UserWarning, match=warning):
        [step] = tw.simulate(scenario).steps

    assert step["sold_kwh"] == pytest.approx(sold_kwh, abs=0.002)
    assert step["reason"] == ""


def test_car_that_cannot_reach_a_charger_gets_no_warning_that_nobody_buys_its_energy():
    scenario = town(car={"place": "farm", "charge_percent": 2})
    scenario["place"].append({"name": "farm", "position_m": [0, 900]})
    scenario["road"] = [{"ends": ["farm", "yard"], "length_m": 30_000, "speed_limit_kmh": 50}]

    run = tw.simulate(scenario)

    assert "its battery is too low" in run.steps[0]["reason"]
    assert agents_warnings(run) == []


def test_selling_without_a_departure_time_is_refused():
    with pytest.raises(tw.TanglewayError, match="a charge with sells needs leaves_s"):
        tw.simulate(town({key: it for key, it in charge().items() if key != "leaves_s"}))


def test_reason_names_a_budget_too_small_to_buy_back_the_sold_energy():
    [skipped] = tw.simulate(town(charge(budget="5"))).skipped
    assert "with the energy that replaces sells.energy_wh" in skipped["reason"]


def test_negative_watts_are_refused_for_a_car_that_does_not_sell():
    def always(site):
        return {car.outlet: -7_000 for car in site.cars}

    scenario = town({key: it for key, it in charge().items() if key != "sells"}, control=always)
    with pytest.raises(ValueError, match="this car sells no energy"):
        tw.simulate(scenario)
    with pytest.raises(ValueError, match="this car sells no energy"):
        tw.replay([{"arrival": 8, "departure": 9, "kwh": 5}], limit_kw=11, control=always)


# Faults and bugs

FAULTS = [
    *((victim, at_s) for at_s in (2_900, 1_415, 5_990) for victim in ("depot", "van", "node")),
    *((victim, at_s) for at_s in (600, 1_100, 14_000) for victim in ("depot", "van")),
]


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("victim", "at_s"),
    slow_after(2, FAULTS),
)
def test_crash_while_selling_changes_no_balance_and_leaves_at_most_one_kwh_unpaid(victim, at_s):
    balances = []
    scenario = town(car={"itinerary": watched(balances)})
    scenario["fault"] = [{"kill": victim, "at_s": at_s, "away_s": 300}]

    run = tw.simulate(scenario)

    [step] = run.steps
    assert (step["sold_kwh"], step["earned"]) == (10, 5.2)
    assert step["paid"] == pytest.approx(0.30 * step["kwh"], abs=0.001)
    assert balances == [pytest.approx(20 + 5.2 - step["paid"])]
    assert step["charge_percent"] == pytest.approx(FULL_PERCENT, abs=0.1)
    counted_kwh = -sum(row["kw"] / 4 for row in run.power if row["kw"] < 0)
    assert 10 - 0.001 <= counted_kwh <= 11.001


@pytest.mark.parametrize(
    ("owner", "method", "bug"),
    [
        (Battery, "drive", lambda usual: lambda self, energy_wh: usual(self, energy_wh // 2)),
        (Battery, "charge", lambda usual: lambda self, energy_wh: usual(self, energy_wh + 5)),
        (Car, "arrive", lambda usual: lambda car, at: (usual(car, at), car.battery.charge(9))),
    ],
    ids=["keeps sold energy", "gains too much", "drives for free"],
)
def test_energy_conservation_check_detects_an_injected_bug(monkeypatch, owner, method, bug):
    monkeypatch.setattr(owner, method, bug(getattr(owner, method)))
    scenario = town(car={"itinerary": [{"step": "drive", "to": "yard"}, charge()]})

    with pytest.raises(tw.TanglewayError, match=r"energy_conserved: van has \d+ Wh after step"):
        tw.simulate(scenario)


def test_accounting_check_detects_sold_energy_that_is_not_paid_for(monkeypatch):
    async def forget(self, debt):
        await self.runtime.debts.close(debt)

    monkeypatch.setattr(BuyBack, "pay", forget)
    with pytest.raises(tw.TanglewayError, match=r"for energy from a car that is worth 5\.2"):
        tw.simulate(town())
