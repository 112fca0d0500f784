"""A manager issues and corrects bills with the command, and members check them."""

import json
import tracemalloc
from zipfile import ZipFile

import msgspec
import numpy as np
import pytest

from tangleway.extras.community.bills import month_bills
from tangleway.extras.community.checks import bill_fault
from tangleway.extras.community.meter_files import MeterFile, MeterSeries
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.readings import MonthReadings
from tangleway.extras.community.settings import CommunitySettings, Direction
from tangleway.extras.community.usual_surplus import UsualSurplus
from tests.support.community.community_folder import random_wh, wide
from tests.support.counted_work import count_calls
from tests.support.shares import slow_after

pytestmark = pytest.mark.heavy

QUARTERS = 2_880
KWH = 1_000_000


def files_of(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_preview_divides_the_surplus_by_consumption_and_writes_no_files(street):
    street.put(street.steady(AT001=300, AT002=100, AT003=200))
    before = files_of(street.folder)
    code, output = street.bills()
    assert (code, files_of(street.folder)) == (0, before)
    assert output.splitlines()[:7] == [
        "2 members drew 1,152 kWh and fed in 576 kWh. Neighbours used 576 kWh.",
        "member            drew   from neighbours        fed in   to neighbours   pays €",
        "anna       864.000 kWh       432.000 kWh             0               0    51.84",
        "ben        288.000 kWh       144.000 kWh   576.000 kWh     576.000 kWh   -46.08",
        (
            "together                                                                   5.76"
            " for the community"
        ),
        (
            "Read readings.csv: 2 meters drew 1,152.000 kWh (values taken as kWh), AT003 fed in"
            " 576.000 kWh (values taken as kWh); times are starts."
        ),
        "All 2,880 quarter hours are there.",
    ]


@pytest.mark.parametrize(
    ("anna", "ben", "wh"),
    [("", "", (150, 100)), ('share = "1/3"', 'share = "10 %"', (99.9999, 30))],
)
def test_unused_part_of_a_members_fixed_share_goes_to_the_grid(street, anna, ben, wh):
    street.set('divided = "fixed shares"', anna, ben)
    readings = street.put(street.steady(AT001=300, AT002=100, AT003=300))
    result = street.result("--issue")
    bought = [result[name]["bought_milli_wh"] for name in ("anna", "ben")]
    assert bought == [int(each * 1000) * QUARTERS for each in wh]
    assert result["ben"]["sold_milli_wh"] == sum(bought)
    assert street.check("bills-1/anna-1.json", readings)[0] == 0


def test_tenant_change_splits_a_meters_bill_at_the_move_in_date(street):
    cleo = '[members.cleo]\ndraws = ["AT001"]\nfrom = 2026-06-11\nshare = "50 %"'
    street.set(
        'divided = "fixed shares"', f'until = 2026-06-10\nshare = "50 %"\n{cleo}', 'share = "50 %"'
    )
    readings = street.put(street.steady(AT001=250, AT002=0, AT003=1000))
    result = street.result("--issue")
    assert [result[name]["bought_milli_wh"] for name in ("anna", "cleo")] == [240 * KWH, 480 * KWH]
    assert street.check("bills-1/cleo-1.json", readings)[0] == 0


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"anna": '[members.cleo]\ndraws = ["at001"]'}, "counts for anna and for cleo"),
        ({"replacing": ('"0.11"', '"0.13"')}, "the community would lose money"),
        ({"replacing": ("members.anna", 'members."../anna"')}, "cannot be the name"),
        ({"replacing": ("Vienna", "Viena")}, "is not a time zone"),
        ({"anna": 'share = "5 %"'}, 'set divided = "fixed shares"'),
        ({"more": 'divided = "fixed shares"', "anna": 'share = "5 %"'}, "ben has no share"),
        (
            {"more": 'divided = "fixed shares"', "anna": 'share = "60 %"', "ben": 'share = "1/2"'},
            "add up to 110 %",
        ),
    ],
)
def test_impossible_settings_are_refused(street, changes, sentence):
    street.set(**changes)
    street.put(street.steady(AT001=1, AT002=1, AT003=1))
    code, output = street.bills("--issue")
    assert (code, sentence in output) == (2, True), output
    assert [path.name for path in street.files.iterdir()] == ["readings.csv"]


def test_late_readings_produce_correction_bills_and_leave_the_originals_unchanged(street):
    complete = random_wh(street.month)
    right = street.put(complete) and street.result()
    street.put(complete | {"AT001": complete["AT001"][:-192] + [None] * 192})
    code, output = street.bills("--issue")
    assert (code, "anna has no reading for 192 quarter hours on 29-30 June" in output) == (2, True)
    assert not (street.files / "bills-1").exists()

    first = street.result("--issue", "--provisional")
    issued = files_of(street.files / "bills-1")
    own = street.put({"AT001": complete["AT001"]}, "readings-late.csv")
    second = street.result("--issue")
    for name in ("anna", "ben"):
        assert first[name]["due"] + second[name]["due"] == right[name]["due"] != first[name]["due"]
    assert files_of(street.files / "bills-1") == issued

    assert street.check("bills-2/anna-2.json", own)[0] == 0
    code, output = street.check("bills-1/anna-1.json", own)
    assert (code, "on 2026-06-29, the bill has 0.000 kWh drawn" in output) == (6, True)
    assert "nothing was written" in street.bills("--issue")[1]
    assert not (street.files / "bills-3").exists()


def test_corrected_meter_readings_produce_new_bills_only_for_affected_members(street):
    street.put(street.steady(AT001=100, AT002=100, AT003=1000), "a (9).csv")
    street.result("--issue")
    street.put(street.steady(AT002=200), "a (10).csv")
    result = street.result("--issue")
    assert "a (10).csv: it replaces 2,880 of the values" in result["notes"][0]
    assert [path.name for path in (street.files / "bills-2").glob("*-*.json")] == ["ben-2.json"]
    accounts = (street.files / "bills-2" / "accounts.csv").read_text().splitlines()
    assert accounts[1:] == ["2026-06,ben,2,576.000000,864.000000,69.12,95.04,-28.80,2.88,EUR"]
    with ZipFile(street.files / "bills-2" / "accounts.xlsx") as workbook:
        assert b' s="1"><v>-28.80</v></c>' in workbook.read("xl/worksheets/sheet1.xml")


def test_a_billed_month_keeps_its_prices_unless_it_is_repriced(street):
    street.put(street.steady(AT001=100, AT002=0, AT003=100))
    street.result("--issue")
    street.set(replacing=('"0.12"', '"0.13 EUR"'))
    assert street.result("--issue")["issued"] is None
    assert street.result("--issue", "--reprice")["anna"]["due"] == 2_880_000
    assert street.result("--issue")["issued"] is None


@pytest.mark.parametrize("loss", ["bill", "issue", "member"])
def test_billing_is_refused_if_an_issued_bill_or_its_member_is_missing(street, loss):
    street.put(street.steady(AT001=100, AT002=0, AT003=100))
    street.result("--issue")
    if loss == "bill":
        (street.files / "bills-1" / "anna-1.json").unlink()
    elif loss == "issue":
        (street.files / "bills-1").rename(street.files / "bills-2")
    else:
        street.set(replacing=("members.anna", "members.anne"))
    before = files_of(street.folder)
    assert street.bills("--issue")[0] == (2 if loss == "member" else 5)
    assert files_of(street.folder) == before


def test_replaced_meter_causes_no_gap_but_a_meter_without_readings_does(street):
    street.set(replacing=('["AT001"]', '["AT001", "NEW"]'))
    readings = street.steady(AT001=100, AT002=0, AT003=500)
    street.put(
        readings | {"AT001": [100] * 1000 + [None] * 1880, "NEW": [None] * 1000 + [100] * 1880}
    )
    result = street.result()
    assert (result["gaps"], result["anna"]["bought_milli_wh"]) == ([], 288 * KWH)

    street.put(readings)
    assert "anna's meter NEW has no readings" in street.result()["gaps"][1]
    street.set(replacing=('["AT001"]', '["AT001", { meter = "NEW", from = 2026-07-01 }]'))
    assert street.result()["gaps"] == []


@pytest.mark.parametrize(
    ("path", "sentence"),
    [
        (("due",), "the amount due is"),
        (("cost",), "the cost is"),
        (("sold_milli_wh",), "not the sums of its days"),
        (("days", 3, "bought_milli_wh"), "on 2026-06-04, the bill has"),
        (("days", 4, "sold_milli_wh"), "kWh to neighbours, but your readings give"),
        (("sums", "shared_milli_wh", 0), "on 2026-06-01 at 00:00, the sums"),
    ],
)
def test_member_detects_a_tampered_bill_using_only_its_own_readings(street, path, sentence):
    readings = random_wh(street.month)
    street.put(readings)
    street.result("--issue")
    own = street.folder / "own.csv"
    own.write_text(
        wide(street.month, {"Bezug": readings["AT002"], "Einspeisung": readings["AT003"]})
    )
    assert street.check("bills-1/ben-1.json", own)[1].startswith("valid: ")

    bill = place = json.loads((street.files / "bills-1" / "ben-1.json").read_text())
    for key in path[:-1]:
        place = place[key]
    place[path[-1]] += 10_000
    (street.files / "changed.json").write_text(json.dumps(bill))
    code, output = street.check("changed.json", own)
    assert (code, sentence in output) == (6, True), output


def test_bill_check_detects_understated_totals_of_shared_energy(street):
    street.set(more='divided = "fixed shares"')
    readings = street.put(street.steady(AT001=300, AT002=100, AT003=200))
    street.result("--issue")
    bill = json.loads((street.files / "bills-1" / "anna-1.json").read_text())
    bill["sums"]["shared_milli_wh"] = [0] * QUARTERS
    (street.files / "changed.json").write_text(json.dumps(bill))
    code, output = street.check("changed.json", readings)
    assert (code, "the sums of all members" in output) == (6, True), output


def test_bill_check_prints_the_price_share_and_fingerprint_for_manual_comparison(street):
    readings = street.put(street.steady(AT001=300, AT002=100, AT003=200))
    street.set(more='divided = "fixed shares"', ben="until = 2026-06-20")
    street.result("--issue")
    _, agreed, fingerprint, _ = street.check("bills-1/anna-1.json", readings)[1].splitlines()
    assert agreed.endswith("meter AT001, you pay 0.12 €/kWh, your fixed share is 50 % to 100 %.")
    bens = street.check("bills-1/ben-1.json", readings)[1]
    assert "AT003 until 2026-06-20" in bens
    assert fingerprint in bens

    street.set(
        more='divided = "fixed shares"', ben="until = 2026-06-20", replacing=("0.12", "0.20")
    )
    street.result("--issue", "--reprice")
    assert fingerprint not in street.check("bills-2/anna-2.json", readings)[1]


def test_surplus_forecast_ignores_the_consumption_of_cars_that_wait_for_sun(street):
    street.set(anna="waits_for_sun = true")
    street.put(street.steady(AT001=900, AT002=100) | {"AT003": ([0] * 40 + [1100] * 56) * 30})
    street.result("--issue")
    usual = UsualSurplus.parse((street.folder / "sun.csv").read_bytes())
    assert usual.powers_w == (0,) * 40 + (4_000,) * 56


def large_month(name, members, *, seed, divided="by need"):
    """Return the settings and readings of members of whom every third one has a roof."""
    chance, month = np.random.default_rng(seed), BillingMonth(name, "Europe/Vienna")
    tables = {
        f"m{number}": {"draws": [f"d{number}"], "feeds": [f"f{number}"] * (number % 3 == 0)}
        for number in range(members)
    }
    table = {"name": "x", "time_zone": "Europe/Vienna", "price": 123_457, "divided": divided}
    nothing = np.full(month.quarters, np.nan)
    series = [
        MeterSeries(
            meter=meter,
            direction=direction,
            energy=np.where(
                chance.random(month.quarters) < 0.01,
                np.nan,
                chance.integers(0, KWH, month.quarters),
            )
            * (3 if direction is Direction.FEEDS else 1),
            operator_share=nothing,
            quality=nothing,
        )
        for member in tables.values()
        for direction in Direction
        for meter in member[direction]
    ]
    settings = msgspec.convert(table | {"members": tables}, CommunitySettings)
    return settings, MonthReadings(month, [MeterFile("x", series)])


@pytest.mark.parametrize("divided", ["by need", "fixed shares"])
@pytest.mark.parametrize("seed", slow_after(2, range(6)))
def test_billing_creates_neither_energy_nor_money(seed, divided):
    settings, readings = large_month("2026-10", 1 + 3 * seed, seed=seed, divided=divided)
    result = month_bills(settings, readings, {})
    assert all((result.bought[name] <= drawn).all() for name, drawn in result.drawn.items())
    bought, sold = sum(result.bought.values()), sum(result.sold.values())
    assert (sold <= bought).all()
    assert (bought <= result.sums.fed).all()
    if divided == "by need":
        assert (np.minimum(*result.sums[:2]) - bought <= len(result.bills)).all()
    assert sum(bill.due for bill in result.bills) >= 0
    assert {bill_fault(bill, readings) for bill in result.bills} == {""}


def test_billing_work_grows_linearly_with_the_number_of_members():
    def calls_for(members):
        settings, readings = large_month("2026-01", members, seed=1)
        result, calls = count_calls(month_bills, settings, readings, {})
        assert len(result.bills) == members
        return calls

    calls_for(50)  # Imports and caches.
    assert calls_for(400) < 1.2 * 8 * calls_for(50)


def test_a_month_of_200_members_takes_little_memory():
    tracemalloc.start()
    try:
        month_bills(*large_month("2026-01", 200, seed=1), {})
        assert tracemalloc.get_traced_memory()[1] < 100e6
    finally:
        tracemalloc.stop()
