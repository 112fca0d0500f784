"""Selling prices as people have them give the right cost, or a warning that names the mistake.

The car sells 20 kWh at 0.15 in the evening, and buys them back at 0.10, so it costs -1.00.
"""

import datetime as dt
import warnings

import pandas as pd
import pytest

import tangleway as tw
from ledger_core import InputError

CAR = {"arrival": "2026-06-01 17:00", "departure": "2026-06-02 07:00", "kwh": 0, "spare_kwh": 20}
HOURS = [dt.datetime(2026, 6, 1) + dt.timedelta(hours=hour) for hour in range(72)]  # noqa: DTZ001
BUYING = [0.10] * 6 + [0.30] * 18


def buy_and_sell(site):
    if 18 <= site.hour < 21:
        return {car.outlet: -car.power_w_max for car in site.cars}
    return {car.outlet: car.power_w_max if site.hour < 6 else 0 for car in site.cars}


def replayed(**arguments):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        run = tw.replay([CAR], control=buy_and_sell, **{"prices": BUYING} | arguments)
    return round(run.sessions[0]["cost"], 2), run.warnings


def table(buying="", selling="", *, buying_by=1, selling_by=1, time="time"):
    columns = {
        time: HOURS,
        buying: [buying_by * BUYING[each.hour] for each in HOURS],
        selling: selling_by * 0.15,
    }
    return pd.DataFrame({name: cells for name, cells in columns.items() if name})


@pytest.mark.parametrize(
    ("buying", "selling", "columns"),
    [
        ("import EUR/kWh", "export EUR/kWh", {}),
        ("import EUR/kWh", "export EUR/kWh", {"price": "import EUR/kWh"}),
        ("import EUR/kWh", "export EUR/kWh", {"selling_price": "export EUR/kWh"}),
        ("price per kWh", "total feed-in price per kWh", {}),
        ("Bezugspreis €/kWh", "Einspeisevergütung €/kWh", {}),
        ("buy", "sell", {"unit": "EUR/kWh"}),
        ("A", "B", {"price": "A", "selling_price": "B", "unit": "EUR/kWh"}),
    ],
)
def test_buying_and_selling_prices_are_read_from_two_columns_of_one_file(
    tmp_path, buying, selling, columns
):
    table(buying, selling).to_csv(file := tmp_path / "prices.csv", index=False)

    assert replayed(prices=file, selling_prices=str(file), columns=columns) == (-1, ())


@pytest.mark.parametrize("cell", ["", "-", "n/a"])
@pytest.mark.parametrize("empty", [0, 1])
@pytest.mark.parametrize(
    "headings",
    [("import EUR/kWh", "export EUR/kWh"), ("price (EUR/kWh)", "Einspeisevergütung €/kWh")],
)
def test_warning_names_an_empty_price_column(tmp_path, headings, empty, cell):
    prices = table(*headings).assign(**{headings[empty]: cell})
    prices.to_csv(file := tmp_path / "prices.csv", index=False)

    _, found = replayed(prices=file, selling_prices=file)

    assert len([each for each in found if f"{headings[empty]!r} has no prices" in each]) == 1


def test_one_table_can_hold_buying_and_selling_prices_as_two_series():
    frame = pd.concat(
        [table("EUR/kWh").assign(channel="general"), table("", "EUR/kWh").assign(channel="feedIn")]
    )
    both = {"prices": frame, "selling_prices": frame}

    assert replayed(**both, columns={"series": "general", "selling_series": "feedIn"}) == (-1, ())
    [warning] = replayed(**both, columns={"series": "general"})[1]
    assert 'add columns={"selling_series"' in warning


def test_ambiguous_selling_price_column_gives_a_warning_or_an_error():
    frame = table("A EUR/kWh", "B EUR/kWh")

    _, [warning] = replayed(prices=frame, selling_prices=frame, columns={"price": "A EUR/kWh"})
    assert 'add columns={"selling_price": "NAME"}' in warning
    _, [warning] = replayed(prices=table("import EUR/kWh", "export EUR/kWh"))
    assert "pass the table as selling_prices too" in warning
    with pytest.raises(InputError, match=r'^selling_prices: .*columns=\{"selling_price": "NAME"'):
        replayed(selling_prices=frame)


@pytest.mark.parametrize("heading", ["compensation", "buyback", "payout"])
def test_warning_names_an_unrecognised_column_next_to_the_buying_prices(heading):
    frame = table("price EUR/kWh", heading)
    both = {"prices": frame, "selling_prices": frame}

    _, [warning] = replayed(**both)
    assert repr(heading) in warning
    assert 'columns={"selling_price": "NAME"}' in warning
    assert replayed(**both, columns={"selling_price": "price EUR/kWh"}) == (-4, ())
    assert replayed(**both, columns={"selling_price": heading})[0] == -1


def test_table_with_one_price_column_may_serve_for_buying_and_selling():
    frame = table("price EUR/kWh", "volume MWh")

    assert replayed(prices=frame, selling_prices=frame) == (-4, ())


def test_buying_and_selling_price_tables_can_have_different_units_and_headings():
    prices, columns = table("price", buying_by=1_000, time="t"), {"unit": "EUR/MWh", "time": "t"}
    named, in_cents = table("", "price EUR/kWh"), table("", "price", selling_by=100)

    assert replayed(prices=prices, selling_prices=named, columns=columns) == (-1, ())
    assert replayed(prices=prices, selling_prices=table("", "price"), columns=columns)[0] == -1
    _, [warning] = replayed(prices=prices, selling_prices=in_cents, columns=columns)
    assert "that of prices applies" in warning
    columns["selling_unit"] = "ct/kWh"
    assert replayed(prices=prices, selling_prices=in_cents, columns=columns) == (-1, ())


def test_column_options_without_the_selling_prefix_also_apply_to_the_selling_table():
    selling = table("price", "B", selling_by=100)
    columns = {"price": "B", "unit": "ct/kWh"}

    assert replayed(selling_prices=selling, columns=columns) == (-1, ())
    assert (
        replayed(prices=table("B", buying_by=100), selling_prices=selling, columns=columns)[0] == -1
    )


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"selling_prices": -0.15}, "most selling_prices are negative"),
        ({"selling_prices": table("", "EUR/kWh", selling_by=-1)}, "selling_prices are negative"),
        (
            {"prices": [-each for each in BUYING], "selling_prices": 0.15},
            "most prices are negative",
        ),
        ({"prices": table("EUR/kWh", buying_by=-1)}, "most prices are negative"),
        ({"selling_prices": 8.2}, "cents"),
        ({"selling_prices": 3}, "cents"),
        ({"selling_prices": table("", "EUR/kWh", selling_by=100)}, "cents"),
        ({"prices": 4, "selling_prices": 0.03}, "cents"),
        ({"selling_prices": 0.15, "columns": {"selling_unit": "ct/kWh"}}, "has no effect"),
    ],
)
def test_prices_with_reversed_signs_or_in_cents_give_one_warning(arguments, words):
    [warning] = replayed(**arguments)[1]

    assert words in warning


def test_plausible_prices_give_no_warning():
    assert replayed(selling_prices=[0.15] * 18 + [-0.05] * 3 + [0.15] * 3) == (3, ())
    assert replayed(selling_prices=0) == (2, ())
    assert replayed(
        prices=table("JPY/kWh", buying_by=100), selling_prices=table("", "JPY/kWh", selling_by=100)
    ) == (-100, ())
