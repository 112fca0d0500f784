"""What a new price or limit means for each kind of seller, and why one is refused."""

import msgspec
import pytest

from charger_agent import ChargerSettings
from ledger_core import InputError
from parking_agent import ParkingSettings, TollSettings
from scenarios.schema.shop import ShopSettings
from tangleway.runtime import AgentSettings
from tangleway.runtime.seller_changes import SellerChange, check_change

AGENT = {"name": "seller", "network": "test", "key_file": "", "ledger": {"endpoint": "tcp://a:1"}}
ENERGY = {"kind": "energy", "price": 300}
TIME = {"kind": "time", "price": 100}
OVERSTAY = {"kind": "parking_time", "price": 400}
FEE = {"kind": "flat", "price": 50}
DAYTIME = {"from_time": "08:00", "until_time": "18:00"}
PEAK = [{"from_hour": 17, "until_hour": 19, "percent": 200}]


def settings(kind, **keys):
    return msgspec.convert(AGENT | keys, kind)


def charger(*elements, meter=None, **pricing):
    return settings(
        ChargerSettings,
        outlets=[{"name": "1"}],
        site_power_w=22_000,
        meter=meter,
        pricing={"tariff": {"elements": elements}, **pricing},
    )


def car_park(*elements, **pricing):
    return settings(ParkingSettings, bays=2, pricing={"tariff": {"elements": elements}, **pricing})


def gate(rates=(), **classes):
    return settings(TollSettings, pricing={"classes": classes, "rates": rates})


@pytest.mark.parametrize(
    ("seller", "price", "prices"),
    [
        (charger(ENERGY, FEE, OVERSTAY), 600, [600, 50, 400]),
        (charger(ENERGY, hours=PEAK), 0, [0]),
        (car_park(TIME, OVERSTAY, FEE), 200, [200, 400, 50]),
        (car_park(TIME, OVERSTAY), 500, [500, 500]),
        (car_park(TIME | {"whole_stay": True}, OVERSTAY), 500, [500, 400]),
    ],
)
def test_price_replaces_one_element_and_keeps_the_fees(seller, price, prices):
    changed = seller.with_price(price)

    assert [each.price for each in changed.pricing.tariff.elements] == prices
    assert changed.pricing.hours == seller.pricing.hours


@pytest.mark.parametrize(
    ("classes", "changed"),
    [
        ({"car": 200, "truck": 500, "bus": 0}, {"car": 300, "truck": 750, "bus": 0}),
        ({"car": 0, "truck": 0}, {"car": 300, "truck": 300}),
        ({"truck": 500}, {"truck": 300}),
    ],
)
def test_classes_keep_their_ratio_to_the_toll_of_a_car(classes, changed):
    assert gate(**classes).with_price(300).pricing.classes == changed


ROOF = {"driver": "simulated", "options": {"building_w": [0], "raised_by_w": 7_000}}


@pytest.mark.parametrize(
    ("seller", "change", "reason"),
    [
        (charger(ENERGY, prices_file="a.csv", prices_plus=1), {"price": 1}, "price: .*day-ahead"),
        (charger(TIME), {"price": 1}, "price: .*no prices for energy"),
        (charger(ENERGY, hours=PEAK, follows_clock=True), {"price": 0}, "price: .*follows_clock"),
        (charger(ENERGY), {"price": -1}, "price: .*between 0 and"),
        (charger(ENERGY), {"limit_w": 22_001}, r"limit_w: .*carries 22(\.0)? kW"),
        (charger(ENERGY), {"limit_w": -1}, "limit_w: .*from 0"),
        (charger(ENERGY, meter=ROOF), {"limit_w": 15_001}, r"limit_w: .*carries 15(\.0)? kW"),
        (car_park(FEE), {"price": 1}, "price: .*no prices for time"),
        (
            car_park(TIME | {"until_s": 3_600}, TIME | {"from_s": 3_600}, OVERSTAY),
            {"price": 1},
            "price: .*2 prices for time",
        ),
        (car_park(TIME, OVERSTAY, rates=[DAYTIME]), {"price": 1}, "price: .*rates"),
        (car_park(TIME, OVERSTAY), {"limit_w": 1}, "limit_w: .*no outlets"),
        (gate([DAYTIME | {"classes": {"car": 1}}], car=2), {"price": 1}, "price: .*rates"),
        (gate(car=0, truck=5), {"price": 1}, 'price: .*"car" pays none'),
        (gate(car=1, truck=5), {"price": 10**12}, "price: each toll must be between"),
        (settings(ShopSettings, item="wash", price=5), {"price": 0}, "price: .*above 0"),
        (settings(ShopSettings, seller="shop:Wash"), {"price": 1}, "price: .*its quote"),
        (settings(AgentSettings), {"closed": True}, "closed: only chargers"),
    ],
)
def test_change_that_has_no_clear_meaning_is_refused_with_its_reason(seller, change, reason):
    with pytest.raises(InputError, match=reason):
        check_change(seller, SellerChange(**change))


def test_later_change_replaces_only_the_values_that_it_names():
    earlier = SellerChange(price=5, limit_w=7, closed=True)

    total = SellerChange(price=0, closed=False).after(earlier)

    assert total == SellerChange(price=0, limit_w=7, closed=False)
