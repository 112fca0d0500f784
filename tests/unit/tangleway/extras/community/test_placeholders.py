"""A community bills no placeholder as measured, and no time in the wrong zone."""

import datetime as dt
import math
from itertools import accumulate

import numpy as np
import pytest

from tangleway.extras.community.placeholders import stale_counts, stale_energies
from tests.support.community.community_folder import report_rows, starts, table

pytestmark = pytest.mark.heavy

JUNE = starts("2026-06")
CET = dt.timezone(dt.timedelta(hours=1))


def sun_wh(at):
    hour = at.hour + at.minute / 60
    return round(2200 * math.sin((hour - 6) / 14 * math.pi) ** 2) if 6 < hour < 20 else 0


def mornings_wh(times):
    return [1500 if 4 <= at.hour < 10 else 100 for at in times]


BOUGHT_MILLI_WH = 1000 * sum(map(min, map(sun_wh, JUNE), mornings_wh(JUNE)))


def with_roof(street, rows):
    """Write the readings of a street in which Anna bakes in the mornings."""
    street.put({"AT001": mornings_wh(JUNE), **street.steady(AT002=0)})
    (street.files / "AT003.csv").write_text(table(rows))


@pytest.mark.parametrize(
    ("heading", "good", "bad"),
    [
        ("Status", "naměřená data OK", "neznámá hodnota"),
        ("Stav", "platná", "neplatná data"),
        ("Quality", "measured", "not available"),
        ("Quality", "A04", "A02"),
        ("Status", "OK", "Keine Daten"),
        ("Status", "OK", "nicht OK"),
        ("Status", "gültig", "nicht gültig"),
        ("Valid", "true", "false"),
        ("Read type", "Actual", "No read"),
        ("Type", "Actual", "No read"),
        ("Type", "Interval", "No read"),
        ("Status", "OK", ""),
        ("Status", "220", "20"),
        ("Bemerkung", "", "Ausfall"),
    ],
)
def test_zeros_with_an_unknown_status_are_missing(street, heading, good, bad):
    cells = ((0, bad) if 10 <= at.day < 15 else (sun_wh(at) / 1000, good) for at in JUNE)
    rows = ((f"{at:%F %R}", *each) for at, each in zip(JUNE, cells, strict=True))
    with_roof(street, [("Start", "kWh", heading), *rows])

    result = street.result()
    assert result["gaps"] == ["ben has no reading for 480 quarter hours on 10-14 June"]
    assert bad in result["notes"][0]
    assert "no bills were issued" in street.bills("--issue")[1]


def in_two_steps(counts, n):
    if n == 1200:
        return (counts[912] + counts[n]) // 2
    return counts[912 if 912 <= n < 1200 else n]


@pytest.mark.parametrize(
    ("shown", "gap"),
    [
        (lambda counts, n: counts[n], None),
        (lambda counts, n: counts[n] // 1000 * 1000, None),
        (lambda counts, n: counts[912 if 912 <= n < 1200 else n], "288 quarter hours on 10-13"),
        (lambda counts, n: counts[912 if 912 <= n < 920 else n], "8 quarter hours on 10"),
        (lambda counts, n: 0 if 912 <= n < 924 else counts[n], "13 quarter hours on 10"),
        (lambda counts, n: counts[2832 if 2832 <= n < 2900 else n], "48 quarter hours on 30"),
        (in_two_steps, "289 quarter hours on 10-13"),
        (lambda counts, n: counts[min(n, 2400)], "455 quarter hours on 26-30"),
        (lambda counts, n: counts[min(n, 2880)], None),
        (lambda counts, n: counts[n] if n <= 2784 else 0, "96 quarter hours on 30"),
    ],
    ids=[
        *("healthy", "whole kWh", "three days", "two hours", "zeros", "until July"),
        *("two steps", "stuck", "dark day", "zeros to the end"),
    ],
)
def test_register_that_has_stalled_has_a_gap(street, shown, gap):
    times = JUNE + starts("2026-07")[:96]
    counts = list(accumulate(map(sun_wh, times), initial=2_400_000))
    rows = ((f"{at:%F %R}", f"{shown(counts, n) / 1000:.4f}") for n, at in enumerate(times))
    with_roof(street, [("Time", "Counter (kWh)"), *rows])

    assert street.result()["gaps"] == ([f"ben has no reading for {gap} June"] if gap else [])


@pytest.mark.parametrize(
    ("meter", "member", "hours", "words"),
    [("AT001", "anna", range(24), "drawn"), ("AT003", "ben", range(9, 16), "fed in")],
    ids=["empty house", "snow"],
)
def test_register_that_may_be_idle_is_billed_and_named_on_its_bill(
    street, meter, member, hours, words
):
    street.put(street.steady(**dict.fromkeys({"AT001", "AT002", "AT003"} - {meter}, 100)))
    counts = accumulate((200 * (at.day < 26 and at.hour in hours) for at in JUNE), initial=50_000)
    times = JUNE + starts("2026-07")[:1]
    rows = ((f"{at:%F %R}", f"{wh / 1000:.4f}") for at, wh in zip(times, counts, strict=True))
    (street.files / f"{meter}.csv").write_text(table([("Time", "Counter (kWh)"), *rows]))

    result = street.result()
    assert result["gaps"] == []
    assert not [each for each in result["notes"] if "stands still" in each]
    assert street.bills("--issue")[0] == 0
    bill = " ".join((street.files / "bills-1" / f"{member}-1.txt").read_text().split())
    assert f"shows nothing {words} after 2026-06-25" in bill
    assert "were measured" not in bill


def test_type_that_is_no_status_leaves_the_zeros_of_the_night(street):
    rows = ((f"{at:%F %R}", sun_wh(at) / 1000, "Sun" if sun_wh(at) else "Dark") for at in JUNE)
    with_roof(street, [("Start", "kWh", "Type"), *rows])

    assert street.result()["gaps"] == []


def test_idle_meter_may_have_the_status_of_the_others(street):
    meters = {"AT001": 0.5, "AT002": 0, "AT003": 0.25}
    rows = ((meter, f"{at:%F %R}", kwh, "Q7") for meter, kwh in meters.items() for at in JUNE)
    (street.files / "all.csv").write_text(table([("Meter", "Start", "kWh", "Status"), *rows]))

    assert street.result()["gaps"] == []


def test_meters_that_often_rest_have_no_placeholders():
    """These are a wallbox, and a home whose roof covers its load in sunny quarter hours."""
    for seed in range(100):
        chance = np.random.default_rng(seed)
        charges = np.repeat(chance.random(240) < 0.1, 12) * chance.uniform(2_000, 2_750, 2_880)
        home = np.maximum(chance.gamma(2, 60, 2_880) - chance.uniform(0, 200, 2_880), 0)
        for energies in (charges.round(), home.round()):
            assert not stale_energies(energies, np.arange(2_880)).any(), seed
            assert not stale_counts(energies.cumsum() + 5_000, np.arange(2_880)).any(), seed


def half_year(zone):
    times = (at for month in range(1, 7) for at in starts(f"2026-0{month}"))
    return [(f"{at.astimezone(zone):%F %R}", sun_wh(at) / 1000) for at in times]


@pytest.mark.parametrize(
    ("heading", "zone", "setting"), [("Start", dt.UTC, "UTC"), ("Start (MEZ)", CET, "Etc/GMT-1")]
)
def test_time_that_the_zone_skips_is_refused_in_any_month(street, heading, zone, setting):
    with_roof(street, [(heading, "kWh"), *half_year(zone)])
    code, output = street.bills()
    assert code
    assert "2026-03-29 02:15 does not exist" in output
    assert 'set time_zone in [files."AT003.csv"]' in output

    street.set(ben=f'[files."AT003.csv"]\ntime_zone = "{setting}"')
    assert street.result()["anna"]["bought_milli_wh"] == BOUGHT_MILLI_WH


@pytest.mark.parametrize(
    ("head", "beside"),
    [
        ([("Time zone", "UTC"), (), ("Start", "kWh")], ()),
        ([("Start", "kWh", "Zeitzone")], ("UTC",)),
    ],
)
def test_zone_in_the_title_or_a_column_counts(street, head, beside):
    rows = ((f"{at.astimezone(dt.UTC):%F %R}", sun_wh(at) / 1000, *beside) for at in JUNE)
    with_roof(street, [*head, *rows])

    result = street.result()
    assert (result["anna"]["bought_milli_wh"], result["gaps"]) == (BOUGHT_MILLI_WH, [])


def test_drawn_energy_may_be_negative_in_columns_that_the_settings_name(street):
    rows = ((f"{at:%F %R}", -0.5, -0.25, 0.5) for at in JUNE)
    heading = ("Start", "IN-AT001-O", "IN-AT002-O", "IN-AT003-D")
    (street.files / "export.csv").write_text(table([heading, *rows]))
    street.set(ben='[files]\ndraws = ["IN-AT001-O", "IN-AT002-O"]\nfeeds = "IN-AT003-D"')

    assert street.result()["anna"]["drawn_milli_wh"] == 500_000 * len(JUNE)


def test_note_says_why_payments_and_credits_differ(street):
    def steady(kwh):
        return [kwh] * len(JUNE)

    home = {"Gesamtverbrauch": steady(0.5), "Eigendeckung gemeinschaftliche": steady(0.25)}
    roof = {"Gesamte gemeinschaftliche": steady(0.5), "Gemeinschaftsüberschuss": steady(0)}
    points = dict.fromkeys(("AT001", "AT002"), ("CONSUMPTION", home, None))
    rows = report_rows("2026-06", points | {"AT003": ("GENERATION", roof, None)})
    (street.files / "report.csv").write_text(table(rows, ";"))
    street.set(anna="until = 2026-06-28")

    assert any(
        note.startswith("members pay for 1,392.000 kWh, but owners are paid for 1,440.000 kWh")
        and "29-30 June" in note
        for note in street.result()["notes"]
    )


@pytest.mark.parametrize(
    ("currency", "price", "advice"),
    [
        ("EUR", '"12"', 'probably meant in cents: write "0.12"'),
        ("CZK", '"300"', 'probably meant in cents: write "3.00"'),
        ("CZK", "3", "write 3.0 for 3 CZK"),
        ("CZK", "3.0", ""),
    ],
)
def test_implausible_price_gets_a_warning(street, currency, price, advice):
    street.put(street.steady(AT001=100, AT002=100, AT003=100))
    street.set(f'currency = "{currency}"', replacing=('"0.12"\nearns = "0.11"', price))

    notes = "".join(each for each in street.result()["notes"] if each.startswith("price"))
    assert (advice in notes, bool(notes)) == (True, bool(advice))
