"""Functions see their sales and their money, and a car's shop pays its bills."""

import asyncio
import datetime as dt
import re
import runpy
from concurrent.futures import ThreadPoolExecutor

import pytest

import tangleway as tw
from scenarios.schema.demo_keys import demo_key
from tangleway.cli.example import examples_folder
from tangleway.runtime import SaleHistory
from tangleway.runtime.sessions.seller import sale_history
from tangleway.wallet import encode_address
from tests.support.counted_work import count_calls
from tests.support.depot import depot, outlets, pricing, read, van
from tests.support.project import ROOT
from tests.support.shares import slow_after

BUY = {"step": "buy", "item": "wash", "budget": "3"}


def town(*vehicles, **tables):
    cars = [{"place": "yard", "funds": "20"} | each for each in vehicles]
    places = [{"name": "yard", "position_m": [0, 0]}, {"name": "mill", "position_m": [100, 0]}]
    scenario = {"begins_at": "08:00", "place": places, "road": [{"ends": ["yard", "mill"]}]}
    return scenario | {"vehicle": cars} | tables


def shop(name="foam", **keys):
    goods = {} if "seller" in keys else {"item": "wash", "price": "2"}
    return {"name": name, "place": "yard"} | goods | keys


def printed_by(example, capsys):
    names = runpy.run_path(str(examples_folder() / "scenarios" / f"{example}.py"))
    return names["run"], capsys.readouterr().out


def run_guide(words):
    """Run the block of the guide that has these words, and return its names."""
    page = (ROOT / "docs/start/car-logic.md").read_text("utf-8")
    [code] = (each for each in re.findall(r"```python\n(.*?)```", page, re.DOTALL) if words in each)
    names = {"datetime": dt}
    exec(code, names)
    return names


# request.sales


@pytest.mark.heavy
@pytest.mark.parametrize(
    "fault", slow_after(1, [[{"kill": "depot", "at_s": 5_000, "away_s": 60}], []])
)
def test_chargers_price_function_can_read_its_running_and_recent_sales(fault):
    seen = {}

    def price(request):
        seen.update(all=request.sales(86_400), lately=request.sales(600), now=request.time)

    cars = [
        van("early", step={"energy_wh": "5 kWh", "leaves_s": "09:00"}),
        van("long", step={"energy_wh": "40 kWh"}, starts_s=60),
        van("late", starts_s="10:00"),
    ]
    run = tw.simulate(depot(*cars, pricing=pricing(hook=price)) | {"fault": fault})

    early, running = seen["all"]
    assert (early.kwh, early.paid) == (run.sales[0]["kwh"], run.sales[0]["paid"])
    assert (early.end - early.start).total_seconds() == pytest.approx(3600 * 5 / 11, abs=60)
    assert (seen["now"] - early.start).total_seconds() == pytest.approx(7_200, abs=60)
    assert running.end is None
    assert running.kwh == pytest.approx(22, abs=3)
    assert 0 <= 0.40 * running.kwh - running.paid <= 2.50  # Up to a slice is not signed yet.
    assert seen["lately"] == [running]


@pytest.mark.heavy
def test_occupancy_computed_from_recent_sales_matches_the_parked_time():
    seen, parked = {}, run_guide("def parked")["parked"]

    def price(request):
        seen[request.at_s / 3_600] = parked(request) / 2

    park = {"step": "park", "duration_s": "1 h", "budget": "10"}
    cars = [{"name": f"car-{n}", "starts_s": 1_200 * n, "itinerary": [park]} for n in range(6)]
    prices = {"hook": price, "tariff": {"elements": [{"kind": "time", "price": "2"}]}}
    kerb = {"name": "kerb", "place": "yard", "bays": 2, "pricing": prices}

    run = tw.simulate(town(*cars, car_park=[kerb]))

    assert max(seen.values()) > 0.97
    for hour, occupancy in seen.items():
        stays = (min(it["end_h"], hour) - max(it["start_h"], hour - 1) for it in run.sales)
        assert occupancy == pytest.approx(sum(max(0, each) for each in stays) / 2, abs=0.005)


def once_a_day(request):
    return 0 if any(sale.address == request.address for sale in request.sales(request.at_s)) else 2


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("hook", "fault", "tolls"),
    [
        (once_a_day, [], [2, 0, 0, 0, 2]),
        (None, [{"kill": "gate", "at_s": "09:30", "away_s": 60}], [2, 2, 1, 0, 2]),
    ],
    ids=["once a day", "the guide's cap, across a restart"],
)
def test_price_function_can_cap_each_accounts_daily_tolls(hook, fault, tolls):
    places = {"west": [0, 0], "ring": [2_500, 9_000], "east": [5_000, 0]}
    trips = [
        {"step": "drive", "to": ("east", "west")[number % 2], "depart_s": at}
        for number, at in enumerate(["08:00", "09:00", "10:00", "11:00", "01:00"])
    ]
    prices = {"classes": {"car": "2"}, "hook": hook or run_guide("def capped_toll")["capped_toll"]}
    scenario = town(
        {"name": "car", "count": 2, "place": "west", "policy": "fastest", "itinerary": trips},
        place=[{"name": name, "position_m": at} for name, at in places.items()],
        road=[{"ends": ends} for ends in (["west", "east"], ["west", "ring"], ["ring", "east"])],
        toll_gate=[{"name": "gate", "road": ["west", "east"], "at_m": 2_500, "pricing": prices}],
        fault=fault,
    )

    run = tw.simulate(scenario)

    assert {step["km"] for step in run.steps} == {5}
    assert [round(step["paid"], 2) for step in run.steps] == tolls * 2


def test_shop_can_give_a_discount_only_to_returning_buyers():
    class Loyal(tw.Seller):
        item = "wash"

        def quote(self, request):
            return 1 if any(each.address == request.address for each in request.sales(3600)) else 2

    cars = [
        {"name": "a", "itinerary": [BUY] * 2},
        {"name": "b", "starts_s": 600, "itinerary": [BUY]},
    ]

    run = tw.simulate(town(*cars, shop=[shop(seller=Loyal)]))

    assert [step["paid"] for step in run.steps] == [2, 1, 2]


@pytest.mark.heavy
def test_sales_through_a_kiosk_are_listed_without_a_buyer_address():
    seen = []

    def price(request):
        seen[:] = request.sales(86_400)

    cars = [
        van(name, step={"energy_wh": "1 kWh"}, starts_s=900 * n) for n, name in enumerate("abc")
    ]
    town = depot(*cars, outlets=outlets(7, 7, 7), pricing=pricing(hook=price))
    scenario = read(depot(*cars)).story
    a, b = (
        encode_address(demo_key(scenario, name).public_key, network=scenario.network.name)
        for name in "ab"
    )
    town["charger"][0]["pricing"]["kiosks"] = [a]

    tw.simulate(town)

    assert [sale.address for sale in seen] == ["", b]


@pytest.mark.parametrize("seconds", [-1, 1e9, float("nan"), "1 h", dt.timedelta(hours=1)])
def test_sales_history_refuses_a_period_that_is_not_a_valid_number_of_seconds(seconds):
    with pytest.raises(ValueError, match="give seconds, from 0 to 691200"):
        tw.simulate(depot(pricing=pricing(hook=lambda request: request.sales(seconds) and None)))


def shop_with_past(monkeypatch, count, ask):
    """Run a shop that has made a sale every five seconds, and return what `ask` returns."""
    answers, usual = [], SaleHistory.add

    def add(self, sale):
        clock, now_us = self._clock, self._clock.now_us()
        for number in range(count - 1, 0, -1):
            self._add_ended(sale, sale.paid, now_us - round(5e6 * number / clock.speed))
        usual(self, sale)
        monkeypatch.setattr(SaleHistory, "add", usual)

    class Busy(tw.Seller):
        item = "wash"

        def quote(self, request):
            if request.sales(0) or request.sales(60):
                answers.append(ask(request))
            return 1

    monkeypatch.setattr(SaleHistory, "add", add)
    tw.simulate(town({"name": "car", "itinerary": [BUY, BUY]}, shop=[shop(seller=Busy)]))
    return answers[0]


@pytest.mark.slow
def test_reading_the_sales_history_takes_time_linear_in_the_number_of_sales_returned(monkeypatch):
    def measure(request):
        return [count_calls(request.sales, seconds) for seconds in (50, 600_000)]

    (few, few_calls), (all_, all_calls) = shop_with_past(monkeypatch, 100_000, measure)

    assert (len(few), len(all_)) == (pytest.approx(10, abs=3), 100_000)
    assert few_calls / len(few) < 5 * all_calls / len(all_)


def test_sales_can_be_read_from_threads(monkeypatch):
    def in_threads(request):
        with ThreadPoolExecutor(4) as pool:
            return {len(each) for each in pool.map(request.sales, [3_600] * 8)}

    assert shop_with_past(monkeypatch, 100, in_threads) == {100}


def test_sales_history_raises_an_error_if_the_period_includes_pruned_sales(monkeypatch):
    monkeypatch.setattr(sale_history, "KEPT_MAX", 100)
    with pytest.raises(ValueError, match="only the latest 100 sales are kept"):
        shop_with_past(monkeypatch, 2_000, lambda request: request.sales(86_400))


@pytest.mark.heavy
def test_example_toll_rises_with_the_number_of_crossings_in_the_last_ten_minutes(capsys):
    run, printed = printed_by("traffic_toll", capsys)
    assert "ring road" in printed
    for sale in run.sales:
        [step] = (each for each in run.steps if each["vehicle"] == sale["buyer"])
        ages_s = [3_600 * (step["start_h"] - it["start_h"]) for it in run.sales if it is not sale]
        least, most = (sum(0 < age_s < limit_s for age_s in ages_s) for limit_s in (570, 600))
        assert least <= round((sale["paid"] - 0.20) / 0.10) <= most


def test_the_winner_of_the_auction_pays_the_second_bid(capsys):
    assert printed_by("auction", capsys)[1] == "bids-9 wins, and pays 6.00\n"


# car.balance and owner


def test_itinerary_function_that_reads_the_balance_gives_the_same_steps_as_a_list():
    """Reading the balance takes no simulated time."""
    steps = [BUY, {"step": "drive", "to": "mill"}, BUY]
    balances = []

    def itinerary(car):
        balances.append(car.balance)
        return steps[car.step] if car.step < len(steps) else None

    listed, chosen = (
        tw.simulate(town({"name": "car", "itinerary": each}, shop=[shop()]))
        for each in (steps, itinerary)
    )

    assert chosen.steps == listed.steps
    assert balances == [20, 18, 18, 16]


def test_itinerary_function_sees_the_last_known_balance_while_the_node_is_offline():
    balances = []

    def itinerary(car):
        balances.append(car.balance)
        wait = {"step": "drive", "to": "yard", "depart_s": car.time_s + 600}
        return [BUY, wait, wait, None][car.step]

    faults = [{"kill": "node", "at_s": 300, "away_s": 600}]
    tw.simulate(town({"name": "car", "itinerary": itinerary}, shop=[shop()], fault=faults))

    assert balances == [20, 18, 18, 18]


@pytest.mark.heavy
def test_example_fleet_pays_for_charging_with_income_from_selling_reports(capsys):
    printed = printed_by("reporting_fleet", capsys)[1]
    assert "car-1 ends with 1.60 and 89 %" in printed
    assert "car-1 earned 17.50, paid 16.00" in printed


def test_bundled_scenario_pays_a_van_for_its_energy_and_a_taxi_for_its_fares(tmp_path):
    run = tw.simulate("earning")
    run.save_page(tmp_path / "page.html")

    assert [sale["earned"] for sale in run.sales if sale["buyer"] == "van"] == [2.6]
    assert [sale["paid"] for sale in run.sales if sale["owner"] == "taxi"] == [3, 3]
    assert [sale["paid"] for sale in run.sales if sale["buyer"] == "taxi"] == [1.8, 1.8]
    assert "<td>fares (taxi)</td>" in (tmp_path / "page.html").read_text()


def test_taxi_example_of_the_guide_makes_one_trip_for_each_fare(capsys):
    run = run_guide("def taxi")["run"]
    assert capsys.readouterr().out == "3 9.0\n"
    assert sum(step["km"] for step in run.steps) == 3 * 8


def test_a_car_does_not_buy_at_its_own_shop():
    car, own = {"name": "car", "itinerary": [BUY], "patience_s": "1 min"}, shop("own", owner="car")

    assert [it["seller"] for it in tw.simulate(town(car, shop=[own, shop(price="3")])).sales] == [
        "foam"
    ]
    assert "its own shop" in tw.simulate(town(car, shop=[own])).skipped[0]["reason"]


@pytest.mark.parametrize(
    ("shops", "message"),
    [
        ([shop(owner="car")], "there is no vehicle 'car': name one car, such as 'car-"),
        ([shop(name, owner="car-1") for name in "ab"], "'car-1' can own only one shop"),
    ],
)
def test_shop_with_an_unknown_or_duplicate_owner_is_refused(shops, message):
    with pytest.raises(tw.TanglewayError, match=message):
        tw.simulate(town({"name": "car", "count": 2, "itinerary": [BUY]}, shop=shops))


@pytest.mark.heavy
@pytest.mark.parametrize("kind", slow_after(1, ["buy", "drive"]))
def test_refunds_by_a_cars_own_shop_do_not_make_the_cars_purchases_fail(kind):
    class Broken(tw.Seller):
        item, price, capacity = "junk", 0.1, 20

        def deliver(self, sale):
            return tw.Refusal("it is broken")

    def owner(car):
        drive = {"step": "drive", "to": "yard" if car.place == "mill" else "mill"}
        return (BUY if kind == "buy" else drive) if car.step < 60 else None

    def customer(car):
        return BUY | {"item": "junk"} if car.hour < 8.15 else None

    gate = {"name": "gate", "road": ["yard", "mill"], "at_m": 50}
    run = tw.simulate(
        town(
            {"name": "owner", "funds": "200", "itinerary": owner},
            {"name": "customer", "count": 12, "itinerary": customer},
            shop=[shop(), shop("junk", seller=Broken, owner="owner")],
            toll_gate=[gate | {"pricing": {"classes": {"car": "0.10"}}}],
        )
    )

    own = [sale for sale in run.sales if sale["buyer"] == "owner"]
    assert any("SEQUENCE_USED" in sale["reason"] for sale in own)
    assert sum(sale["paid"] > 0 for sale in own) == 60
    assert [step for step in run.skipped if step["vehicle"] == "owner"] == []


@pytest.mark.heavy
def test_error_explains_a_refund_that_fails_because_the_shop_owner_spent_the_money():
    class Late(tw.Seller):
        item, price = "ride", 3

        async def deliver(self, sale):
            await asyncio.wait([asyncio.Future()], timeout=5)  # in simulated time
            return tw.Refusal("the taxi has left")

    def taxi(car):
        wait = {"step": "drive", "to": "yard", "depart_s": car.time_s + 10}
        return None if car.hour > 8.1 else BUY if car.balance >= 2 else wait

    cars = [
        {"name": "taxi", "funds": "0.01", "itinerary": taxi},
        {"name": "guest", "itinerary": [BUY | {"item": "ride"}]},
    ]
    with pytest.raises(tw.TanglewayError, match=r"fares .* must refund 3\b.* has only 1\.01"):
        tw.simulate(town(*cars, shop=[shop(), shop("fares", seller=Late, owner="taxi")]))


def test_zero_funds_are_refused_with_an_example_of_a_valid_amount():
    with pytest.raises(tw.TanglewayError, match=r'funds: must be more than 0, such as "0\.01"'):
        tw.simulate(town({"name": "taxi", "funds": "0", "itinerary": [BUY]}))
