"""Mistakes in owners' code are shown, and cost nobody money."""

import datetime as dt

import pytest

import tangleway as tw
from ledger_core import InputError
from tangleway.pricing.seller_state import pack, unpack

STEPS = {
    "charger": {"step": "charge", "energy_wh": "2 kWh", "budget": "8"},
    "car_park": {"step": "park", "duration_s": "2 h", "budget": "20"},
    "toll_gate": {"step": "drive", "to": "farm"},
    "shop": {"step": "buy", "item": "pack", "budget": "8"},
}
LIST_PRICES = {"charger": 2 * 0.5 + 0.25, "car_park": 2 * 1.5, "toll_gate": 1.2}


def town(kind, own):
    """Return a town with one seller, whose price function or `Seller` is `own`."""
    fees = [{"kind": "energy", "price": "0.50"}, {"kind": "flat", "price": "0.25"}]
    hour = [{"kind": "time", "price": "1.50", "whole_stay": True}]
    seller = {
        "charger": {"place": "mill", "outlets": 1, "site_power_w": "22 kW"}
        | {"pricing": {"tariff": {"elements": fees}, "hook": own}},
        "car_park": {"place": "mill", "bays": 2}
        | {"pricing": {"tariff": {"elements": hour}, "hook": own}},
        "toll_gate": {"road": ["mill", "farm"], "at_m": 500}
        | {"pricing": {"classes": {"car": "1.20"}, "hook": own}},
        "shop": {"place": "mill", "seller": own},
    }[kind]
    car = {"name": "car", "place": "mill", "funds": "30", "policy": "fastest"}
    return {
        "place": [
            {"name": "mill", "position_m": [0, 0]},
            {"name": "farm", "position_m": [1_000, 0]},
        ],
        "road": [{"ends": ["mill", "farm"]}],
        kind: [{"name": "seller"} | seller],
        "vehicle": [car | {"itinerary": [STEPS[kind]]}],
    }


def paid(kind, own):
    [step] = tw.simulate(town(kind, own)).steps
    return pytest.approx(step["paid"], abs=0.02)


def shop(deliver):
    return type("Swap", (tw.Seller,), {"item": "pack", "price": 5, "deliver": deliver})


@pytest.mark.parametrize(
    ("kind", "prices", "remedy"),
    [
        ("toll_gate", {"energy": 2}, "flat"),
        ("toll_gate", {"time": 2, "flat": 0.01}, "flat"),
        ("car_park", {"energy": 2}, "time"),
        ("car_park", {"parking_time": 2}, "time"),
        ("charger", {"messages": 2}, "energy"),
    ],
)
def test_price_function_returning_the_wrong_price_kind_falls_back_to_the_list_price(
    kind, prices, remedy
):
    with pytest.warns(UserWarning, match=rf"seller: the list price holds.*priced\({remedy}="):
        assert paid(kind, lambda _: tw.priced(**prices)) == LIST_PRICES[kind]


@pytest.mark.parametrize(
    ("kind", "price", "cost"),
    [
        ("charger", 0.3, 2 * 0.3 + 0.25),
        ("charger", -0.1, 0.25),
        ("car_park", "2", 4),
        ("toll_gate", 2, 2),
        ("toll_gate", 0, 0),
    ],
)
def test_number_returned_by_a_price_function_replaces_the_unit_price(kind, price, cost):
    assert paid(kind, lambda _: price) == cost


@pytest.mark.parametrize("kind", LIST_PRICES)
def test_price_function_can_refuse_a_sale_with_its_own_reason(kind):
    run = tw.simulate(town(kind, lambda _: tw.Refusal("members only")))
    assert (run.sales, "members only" in run.skipped[0]["reason"]) == ([], True)


@pytest.mark.parametrize("answer", [True, float("nan"), "cheap", [1]], ids=str)
def test_invalid_return_value_of_a_price_function_stops_the_simulation(answer):
    with pytest.raises((InputError, TypeError, ValueError), match="it returned"):
        tw.simulate(town("toll_gate", lambda _: answer))


def generator(self, sale):
    yield


async def async_generator(self, sale):
    yield


@pytest.mark.parametrize(
    ("deliver", "warning", "cost"),
    [
        (lambda self, sale: False, "deliver returned False", 5),
        (generator, "deliver is a generator", 0),
        (async_generator, "deliver is a generator", 0),
        (lambda self, sale: setattr(self, "log", bytes(2_000_000)), "state is over 1 MB", 5),
    ],
)
def test_mistake_in_a_sellers_deliver_method_gives_a_warning(deliver, warning, cost):
    with pytest.warns(UserWarning, match=warning):
        assert paid("shop", shop(deliver)) == cost


def test_time_of_day_values_can_be_saved_in_a_sellers_state():
    times = [dt.time(7, 30), dt.time(7, 30, 1, 5, dt.UTC)]
    assert unpack(pack(times)) == times
    assert paid("shop", shop(lambda self, sale: setattr(self, "opens", times))) == 5


def test_live_run_warns_exactly_once_about_a_price_function_that_failed_once(tmp_path, capfd):
    calls = []

    def fails_once(request):
        calls.append(request)
        return 1 / (len(calls) - 1)

    tw.run(town("toll_gate", fails_once) | {"speed": 60}, data=tmp_path / "run")

    alert = "seller: the list price holds, because pricing.hook failed with ZeroDivisionError"
    [warning] = [line for line in capfd.readouterr().err.splitlines() if "warning" in line]
    assert warning.startswith(f"warning: {alert}")
    assert alert in (tmp_path / "run/report.html").read_text()
