"""Each kind of change gives the result that a calculation by hand gives, or is refused."""

import html

import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from scenarios.schema.loading import check_live
from tangleway.runtime.seller_changes import SellerControl
from tests.support.depot import read

MOMENT_H = 0.01
"""What a negotiation may take."""

TWO_STARTS = (("anna", "08:00"), ("ben", "08:45"))


def charging(kwh=22, **keys):
    return {
        "charge_percent": 10,
        "itinerary": [{"step": "charge", "energy_wh": f"{kwh} kWh"}],
    } | keys


def mill(*cars, **keys):
    site = {"name": "mill", "outlets": 2, "price": "0.30"}
    return {"charger": [site], "vehicle": list(cars) or [charging(name="anna")]} | keys


def street(*cars):
    """Return a town with one of each other seller, and a detour of 8 km around its toll."""
    positions = {"home": [0, 0], "city": [6_000, 0], "hill": [3_000, 2_000]}
    return {
        "place": [{"name": name, "position_m": at} for name, at in positions.items()],
        "road": [
            {"ends": ["home", "city"]},
            {"ends": ["home", "hill"], "length_m": 4_000},
            {"ends": ["hill", "city"], "length_m": 4_000},
        ],
        "toll_gate": [{"name": "bridge", "road": ["home", "city"], "at_m": 3_000, "price": "0.10"}],
        "car_park": [{"name": "park", "place": "city", "bays": 2, "price": "2.00"}],
        "shop": [{"name": "wash", "item": "wash", "price": "5.00"}],
        "vehicle": [{"place": "home", "policy": "fastest"} | car for car in cars],
    }


def paid(run):
    return {(sale["buyer"], sale["seller"]): sale["paid"] for sale in run.sales}


def test_running_charge_keeps_its_price_and_the_next_one_pays_the_new_price():
    town = tw.start(mill(charging(name="anna"), charging(11, name="ben", starts_s="08:45")))
    town.run_until("08:30")
    town.set("mill", price="0.60")
    run = town.finish()

    assert paid(run) == {("anna", "mill"): 6.6, ("ben", "mill"): 6.6}
    assert [row["price"] for row in run.power[:4]] == [0.3, 0.3, 0.6, 0.6]
    assert run.changes == [
        {"hour": 8.5, "kind": "set", "name": "mill", "price": 0.6}
        | dict.fromkeys(("limit_kw", "closed", "end_h"))
    ]


def test_new_prices_of_a_gate_a_car_park_and_a_shop_apply_to_later_cars():
    trip = [
        {"step": "drive", "to": "city"},
        {"step": "buy", "item": "wash"},
        {"step": "park", "duration_s": "1 h"},
    ]
    cars = ({"name": name, "starts_s": at, "itinerary": trip} for name, at in TWO_STARTS)
    town = tw.start(street(*cars))
    town.run_until("08:30")
    for seller, price in {"bridge": "0.20", "park": "3.00", "wash": "7.00"}.items():
        town.set(seller, price=price)

    due = {("anna", "bridge"): 0.1, ("anna", "wash"): 5, ("anna", "park"): 2}
    due |= {("ben", "bridge"): 0.2, ("ben", "wash"): 7, ("ben", "park"): 3}
    assert paid(town.finish()) == pytest.approx(due, abs=0.01)


def test_limit_slows_a_running_charge_until_it_is_lifted():
    """11 kWh in half an hour, 5.5 kWh in the next hour, and the last 5.5 kWh in a quarter hour."""
    changes = [
        {"at_s": "09:30", "set": "mill", "limit_w": "44 kW"},
        {"at_s": "08:30", "set": "mill", "limit_w": "5.5 kW"},
    ]
    run = tw.simulate(mill(change=changes))

    assert run.steps[0]["charged_h"] == pytest.approx(9.75, abs=MOMENT_H)
    assert [row["kw"] for row in run.power[1:7]] == pytest.approx(
        [22, 5.5, 5.5, 5.5, 5.5, 22], abs=0.02
    )
    assert [row["limit_kw"] for row in run.power[:7]] == [44, 44, 5.5, 5.5, 5.5, 5.5, 44]


def test_lifted_limit_lets_cars_draw_the_roofs_power_beside_that_of_the_connection():
    scenario = mill(change=[{"at_s": 0, "set": "mill", "limit_w": "11 kW"}])
    scenario["charger"][0] |= {"site_power_w": "11 kW", "sun": {"surplus_w": [5_000] * 24}}
    assert tw.simulate(scenario).power[1]["kw"] == pytest.approx(16, abs=0.02)


def test_check_fails_if_a_site_ignores_its_new_limit(monkeypatch):
    async def ignore(*_):
        pass

    monkeypatch.setattr(SellerControl, "change", ignore)
    with pytest.raises(CheckFailedError, match=r"limits_kept: .* above its limit_w of 5500 W"):
        tw.simulate(mill(change=[{"at_s": "08:10", "set": "mill", "limit_w": "5.5 kW"}]))


def test_closed_site_finishes_its_charge_and_sends_new_cars_to_its_dearer_rival():
    cars = [charging(name=name, starts_s=at) for name, at in (*TWO_STARTS, ("cleo", "09:30"))]
    scenario = mill(*cars)
    scenario["charger"].append({"name": "rival", "outlets": 2, "price": "0.50"})
    town = tw.start(scenario)
    town.run_until("08:30")
    town.set("mill", closed=True)
    town.run_until("09:15")
    town.set("mill", closed=False)

    assert paid(town.finish()) == {
        ("anna", "mill"): 6.6,
        ("ben", "rival"): 11,
        ("cleo", "mill"): 6.6,
    }


def test_added_cars_are_funded_and_start_at_once_without_changing_the_others():
    town = tw.start(mill(lasts_s="12 h"))
    town.run_until("15:00")
    town.add(charging(11, count=2))
    run = town.finish()

    assert run.steps[-1] == tw.simulate(mill(lasts_s="12 h")).steps[0]
    assert [(row["vehicle"], row["paid"]) for row in run.steps[:2]] == [
        ("added-1-1", 3.3),
        ("added-1-2", 3.3),
    ]
    assert run.steps[0]["charged_h"] == pytest.approx(15.5, abs=MOMENT_H)
    grants = [row["amount"] for row in run.ledger if row["payer"] == "treasury" and row["hour"] > 9]
    assert grants == [1_000, 1_000]


def test_added_cars_time_of_day_follows_its_change_even_on_a_later_day():
    car = charging(1)
    car["itinerary"][0]["leaves_s"] = "07:00"
    run = tw.simulate(mill(change=[{"at_s": "26 h", "add": car}]))
    assert run.steps[0]["end_h"] == pytest.approx(48 + 7, abs=MOMENT_H)


def test_charge_goes_on_without_the_node_and_an_added_car_waits_for_it():
    town = tw.start(mill())
    town.run_until("08:10")
    town.fail("node", for_s="20 min")
    town.add(charging(11))
    town.run_until("08:25")
    assert [car["kw"] for car in town.state.cars.values()] == [22, 0]
    run = town.finish()

    assert paid(run) == {("anna", "mill"): 6.6, ("added-1", "mill"): 3.3}
    assert run.sales[0]["end_h"] == pytest.approx(9, abs=MOMENT_H)
    assert 8.5 < run.sales[1]["start_h"] < 8.6
    assert not [row for row in run.ledger if 8 + 10 / 60 < row["hour"] < 8.5]


def test_failed_seller_is_offline_for_its_time_and_keeps_a_change_from_meanwhile():
    town = tw.start(mill(charging(11, name="anna", starts_s="09:30")))
    assert town.state.sellers["mill"]["online"]
    town.fail("mill", for_s="1 h")
    assert not town.state.sellers["mill"]["online"]
    town.set("mill", price="0.60")
    town.run_until("08:59")
    offline = town.state.sellers["mill"]
    town.run_until("09:01")

    assert (offline["online"], offline["price"]) == (False, None)
    assert town.state.sellers["mill"]["online"]
    assert paid(town.finish()) == {("anna", "mill"): 6.6}


def test_site_has_no_price_in_the_quarter_hours_of_its_failure():
    run = tw.simulate(mill(change=[{"at_s": "08:30", "fail": "mill", "for_s": "30 min"}]))
    assert [row["price"] for row in run.power[:5]] == [0.3, 0.3, None, None, 0.3]
    assert sum(sale["paid"] for sale in run.sales) == pytest.approx(6.6, abs=0.001)


def test_first_called_change_drops_must_but_a_written_one_does_not():
    closing = {"at_s": 0, "set": "mill", "closed": True}
    scenario = mill(charging(starts_s="08:10", patience_s=0), must={"charge": 1})
    town = tw.start(scenario)
    town.set("mill", closed=True)

    assert (town.finish().sales, "must" in town.scenario) == ([], False)
    with pytest.raises(CheckFailedError, match="must_charge"):
        tw.simulate(scenario | {"change": [closing]})


def test_page_lists_the_changes_and_marks_them_in_the_sites_chart(tmp_path):
    changes = [
        {"at_s": "08:15", "set": "mill", "price": "0.60", "limit_w": "11 kW"},
        {"at_s": "08:30", "fail": "node", "for_s": "5 min"},
    ]
    tw.simulate(mill(change=changes)).save_page(tmp_path / "page.html")
    page = html.unescape((tmp_path / "page.html").read_text("utf-8"))

    for line in ("08:15: mill asks 0.60 tokens and may draw 11 kW", "08:30: node fails for 5 min"):
        assert f"<li>{line}</li>" in page
        assert f"<title>{line}</title>" in page


@pytest.mark.parametrize(
    ("row", "words"),
    [
        ({"set": "mil", "closed": True}, r"\.set: there is no seller 'mil'.*did you mean mill"),
        ({"set": "anna", "closed": True}, r"\.set: there is no seller 'anna'"),
        ({"set": "mill"}, ": set changes nothing"),
        ({"set": "mill", "price": "cheap"}, r"\.price"),
        ({"set": "mill", "limit_w": "45 kW"}, r"\.limit_w: the site's connection carries 44 kW"),
        ({"set": "mill", "fail": "node", "for_s": 60}, ": .*exactly one of"),
        ({"fail": "node"}, ": fail and for_s belong together"),
        ({"fail": "anna", "for_s": 60}, r"\.fail: there is no seller or validator 'anna'"),
        ({"fail": "node", "for_s": "2 h"}, r"\.fail: node is already offline from 10:00"),
        ({"add": {"name": "anna"}}, r"\.add\.name: the name 'anna' is taken"),
        ({"add": {"name": "node"}}, r"\.add\.name: the name 'node' is taken"),
        ({"add": {"place": "moon"}}, r"\.add\.place: there is no place 'moon'"),
        ({"add": {"count": 3, "funds": "900000000 tokens"}}, r"\.add\.funds: only .* are left"),
        ({"add": {"starts_s": "10 min"}}, r"\.add\.starts_s: times count from the scenario's"),
        ({"add": {"behaviour": "stops_paying"}}, r"\.add\.behaviour: only honest cars"),
        ({"add": {"policy": "nowhere:f"}}, r"\.add\.policy"),
        ({"add": {"till": "t"}}, r"\.add: .*fresh_account"),
        ({"add": 3}, r"\.add"),
        ({"at_s": "5 pm", "add": {}}, r"\.at_s: write '5 pm' as a time of day"),
        ({"at_s": "12 h", "add": {}}, r"\.at_s: the scenario ends after 12 h"),
        ({"at_s": float("nan"), "add": {}}, r"\.at_s"),
    ],
)
def test_loader_refuses_a_wrong_change_with_its_key_and_cause(row, words):
    outage = {"at_s": "10:00", "fail": "node", "for_s": "1 h"}
    with pytest.raises(InputError, match=r"^scenario: change\[1\]" + words):
        read(mill(lasts_s="12 h", change=[outage, {"at_s": "09:00"} | row]))


def test_refused_call_leaves_the_town_and_its_scenario_unchanged():
    town = tw.start(mill())
    town.step("100.5 s")
    state, scenario = town.state, town.scenario
    with pytest.raises(InputError, match="carries 44 kW"):
        town.set("mill", price="0.60", limit_w="50 kW")

    assert (town.state, town.scenario) == (state, scenario)
    assert town.finish().ledger == tw.simulate(mill()).ledger


@pytest.mark.parametrize(
    ("keys", "words"), [({"limit_w": 30}, '"30 kW"'), ({"price": 1}, "change.price")]
)
def test_number_that_was_probably_meant_in_another_unit_warns_at_the_scripts_line(keys, words):
    with tw.start(mill()) as town, pytest.warns(UserWarning, match=words) as caught:
        town.set("mill", **keys)
    assert caught[0].filename == __file__


@pytest.mark.parametrize(
    ("row", "words"),
    [
        ({"fail": "mill", "for_s": 60}, r"change\[0\].fail: mill shares the process 'sites'"),
        ({"add": {"name": "sites", "itinerary": []}}, "a process has the name 'sites'"),
    ],
)
def test_live_run_refuses_a_change_that_would_hit_a_shared_process(row, words):
    table = mill(change=[{"at_s": "09:00", **row}])
    [site] = table["charger"]
    check_live(read(table).story)

    table["charger"] = [site | {"name": name, "process": "sites"} for name in ("mill", "port")]
    with pytest.raises(InputError, match=words):
        check_live(read(table).story)
