"""Files in the layouts of public feeds give the right prices, or an alert that names the remedy."""

import datetime as dt
import json

import pytest

from tests.unit.charger_agent.day_ahead import layouts
from tests.unit.charger_agent.day_ahead.priced_site import (
    DAY,
    NEXT_DAY,
    PricedSite,
    market,
    notified,
)

pytestmark = pytest.mark.heavy

SPRING, AUTUMN, AMBIGUOUS = dt.date(2027, 3, 27), dt.date(2027, 10, 30), dt.date(2027, 4, 3)
GERMANY = "Deutschland/Luxemburg [€/MWh] Originalauflösungen"


@pytest.fixture
def site_with(tmp_path):
    """Return a function that gives a new site some versions of its file in turn."""

    def site_with(*versions, **keys):
        (tmp_path / "prices").unlink(missing_ok=True)
        site = PricedSite(prices_file=str(tmp_path / "prices"), **keys)
        for text in versions:
            (tmp_path / "new").write_text(text, "utf-8")
            (tmp_path / "new").replace(tmp_path / "prices")
            site.prices.present_price()
        return site

    return site_with


@pytest.mark.parametrize("day", [DAY, SPRING, AUTUMN, AMBIGUOUS], ids=str)
@pytest.mark.parametrize("layout", ["plain", "cents", "entsoe_xml", "entsoe_csv", "energy_charts"])
async def test_price_file_that_states_its_unit_is_read_without_further_settings(
    site_with, layout, day
):
    site = site_with(getattr(layouts, layout)(day), day=day)
    site.check()
    assert not site.alert


async def test_hourly_price_applies_to_all_four_quarter_hours(site_with):
    site_with(layouts.awattar(DAY)).check(market(step_s=3600))


@pytest.mark.parametrize("other", [("A01", 2), ("A07", 1)])
@pytest.mark.parametrize("order", [1, -1])
async def test_main_day_ahead_auction_is_preferred_over_other_auctions(site_with, other, order):
    site_with(layouts.entsoe_xml(DAY, [other, ("A01", 1)][::order])).check()


@pytest.mark.parametrize("unit", ["", "EUR/kWh"])
@pytest.mark.parametrize("peak", [0.99, 1.01, 4.2])
async def test_price_spike_does_not_change_the_detected_unit(site_with, peak, unit):
    site = site_with(layouts.tibber(DAY, peak), prices_unit=unit)
    site.check(market(plus=0.2))
    assert ("prices_unit" in site.alert) == (not unit)


@pytest.mark.parametrize(
    ("layout", "keys", "step_s"),
    [
        (layouts.nord_pool, {"prices_unit": "EUR/MWh"}, 900),
        (layouts.octopus, {"prices_column": "value_inc_vat", "prices_unit": "p/kWh"}, 1800),
        (layouts.smard, {"prices_column": GERMANY}, 900),
        (lambda day: layouts.cents(day, "Preis"), {"prices_unit": "ct/kWh"}, 900),
    ],
)
async def test_ambiguous_prices_are_not_billed_until_a_setting_resolves_the_ambiguity(
    site_with, layout, keys, step_s
):
    in_doubt = site_with(layout(DAY))
    in_doubt.check(notified)
    assert [*keys][-1] in in_doubt.alert
    assert "--" not in in_doubt.alert

    settled = site_with(layout(DAY), **keys)
    settled.check(market(step_s=step_s), hours=8)
    assert not settled.alert


async def test_price_column_is_found_in_nested_lists_and_an_unknown_one_raises_an_alert(site_with):
    text = layouts.nord_pool(DAY)
    site_with(text, prices_column="entryPerArea NL", prices_unit="EUR/MWh").check(hours=8)
    alert = site_with(layouts.smard(DAY), prices_column="Germany").alert
    assert "prices_column" in alert
    assert GERMANY in alert


@pytest.mark.parametrize(
    ("layout", "keys", "factor", "asks_for"),
    [
        (layouts.swedish, {}, 11, ""),
        (layouts.swedish, {"prices_percent": 1100}, 11, "prices_column"),
        (layouts.swedish, {"prices_percent": 125, "prices_column": "SEK_per_kWh"}, 13.75, ""),
        (layouts.swedish, {"prices_percent": 125, "prices_unit": "SEK/kWh"}, 13.75, ""),
        (layouts.plain, {"prices_percent": 1100}, 11, ""),
        (layouts.plain, {}, 1, "exchange rate"),
    ],
)
async def test_site_billing_in_sek_uses_sek_prices_or_asks_for_an_exchange_rate(
    site_with, layout, keys, factor, asks_for
):
    site = site_with(layout(DAY), currency="SEK", **keys)
    site.check(market(factor=factor))
    assert asks_for in site.alert if asks_for else not site.alert


BAD_FILES = {
    "empty": lambda: "",
    "error page": lambda: "<html><body><h1>503</h1></body></html>",
    "half of the JSON": lambda: layouts.energy_charts(DAY)[:2000],
    "cents without a unit": lambda: layouts.cents(DAY, "Preis"),
    "a zone at one end": lambda: layouts.entsoe_xml(DAY).replace("Z</end>", "</end>"),
}


@pytest.mark.parametrize("name", BAD_FILES)
async def test_earlier_prices_outlast_a_bad_file(site_with, name):
    site = site_with(layouts.plain(DAY), BAD_FILES[name]())
    site.check()
    assert "its earlier prices hold" in site.alert


async def test_new_prices_replace_only_the_periods_that_they_cover(site_with):
    whole = layouts.plain(DAY)
    site_with(whole, whole.partition("2027-01-15 19:00")[0]).check()
    site_with(layouts.awattar(DAY), layouts.plain(DAY, 1), layouts.plain(NEXT_DAY, 1)).check()


@pytest.mark.parametrize("other", [("A01", 2), ("A07", 1)])
async def test_secondary_auction_prices_are_used_only_if_the_main_auction_has_none(
    site_with, other
):
    main, secondary = layouts.entsoe_xml(DAY), layouts.entsoe_xml(DAY, [other])
    for versions in ((main, secondary), (secondary, main)):
        site = site_with(*versions)
        site.check()
        assert not site.alert

    site = site_with(secondary)
    site.check(market(plus=0.009))
    assert "secondary auction" in site.alert


def auctions_as_xml(today, tomorrow):
    first = layouts.entsoe_xml(DAY, [("A01", each) for each in today], days=1)
    second = layouts.entsoe_xml(NEXT_DAY, [("A01", each) for each in tomorrow], days=1)
    return first[: first.rindex("</")] + second[second.index("<TimeSeries>") :]


def auctions_as_csv(today, tomorrow):
    return "Time,Sequence,Price (EUR/MWh)\n" + "".join(
        f"{layouts.utc(at_s)},Sequence {each},{layouts.eur_mwh(at_s) + 9 * (each - 1):.2f}\n"
        for day, sequences in ((DAY, today), (NEXT_DAY, tomorrow))
        for each in sequences
        for at_s in layouts.times(day, 1)
    )


@pytest.mark.parametrize("layout", [auctions_as_xml, auctions_as_csv])
@pytest.mark.parametrize("today", [[1], [1, 2], [2, 1]], ids=str)
async def test_a_day_with_only_the_secondary_auction_gets_its_prices(site_with, layout, today):
    midnight_s = layouts.times(NEXT_DAY)[0]
    site = site_with(layout(today, [2]))
    site.check(lambda at_s: market(plus=0.009 * (at_s >= midnight_s))(at_s))
    assert not site.alert

    site_with(layout(today, [1]), layout(today, [2])).check()
    assert "secondary auction" in site_with(layout([2], today)).alert


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("other_since", ["2027-01-01T00:00:00Z", "2027-01-10T00:00:00Z"])
async def test_direct_debit_rate_is_the_default_if_the_feed_has_two_payment_methods(
    site_with, order, other_since
):
    rates = [(26.5, "2027-01-01T00:00:00Z", "DIRECT_DEBIT"), (28, other_since, "NON_DIRECT_DEBIT")]
    rows = [
        {"value_exc_vat": pence / 1.05, "value_inc_vat": pence, "valid_from": since}
        | {"valid_to": None, "payment_method": method}
        for pence, since, method in rates[::order]
    ]
    text = json.dumps({"results": rows})
    keys = {"currency": "GBP", "prices_column": "value_inc_vat", "prices_unit": "p/kWh"}
    site = site_with(text, **keys)
    site.check(lambda _at_s: 0.265 + 0.18)
    assert "prices_series to one of DIRECT_DEBIT, NON_DIRECT_DEBIT" in site.alert

    site = site_with(text, prices_series="NON_DIRECT_DEBIT", **keys)
    site.check(lambda _at_s: 0.28 + 0.18)
    assert not site.alert


@pytest.mark.parametrize(
    "rates",
    [
        [(-9, 8, 28), (8, 13, 8.5), (13, 32, 28)],
        [(0, 0.5, 28), (5, 15, 8.5)],
        [(-4000, -900, 25), (-900, None, 28)],
        [(-900, None, 28)],
    ],
    ids=["night rate", "gaps", "open end", "fixed"],
)
@pytest.mark.parametrize("written", [layouts.utc, lambda t: layouts.local(t, "%Y-%m-%d %H:%M")])
async def test_a_rate_lasts_until_its_stated_end(site_with, rates, written):
    """A rate is its start and end in hours from now, and its price. The clocks change tonight."""
    now_s = layouts.times(AUTUMN)[64]
    rates = [(now_s + a * 3600, b and now_s + b * 3600, cents) for a, b, cents in rates]
    rows = [
        {"value": cents, "valid_from": written(a), "valid_to": b and written(b)}
        for a, b, cents in reversed(rates)
    ]

    def true(at_s):
        found = (cents for a, b, cents in rates if a <= at_s and (b is None or at_s < b))
        return next((cents / 100 + 0.18 for cents in found), notified(at_s))

    site_with(json.dumps({"results": rows}), day=AUTUMN, prices_unit="ct/kWh").check(true)
