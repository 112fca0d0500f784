"""A currency shows whole cents that add up, and reads only its own amounts."""

import pytest
from hypothesis import given, strategies as st

from ledger_core import (
    SUPPLY_MAX,
    TOKENS,
    AmountError,
    Currency,
    format_money,
    format_sum,
    use_currency,
    using_currency,
)

EURO, CROWN = Currency("EUR"), Currency("SEK")


@pytest.mark.parametrize(
    ("amount", "text"),
    [(0, "0.00"), (4_999, "0.00"), (5_000, "0.01"), (19_471_780, "19.47"), (-5_000, "-0.01")],
)
def test_sums_are_rounded_to_two_decimals(amount, text):
    assert (EURO.format_sum(amount), CROWN.format_sum(amount)) == (f"{text} €", f"{text} SEK")


def test_negative_amount_that_rounds_to_zero_has_no_minus_sign():
    assert EURO.format_sum(-1) == "0.00 €"


@pytest.mark.parametrize(
    ("price", "text"), [(3_000_000, "3.00"), (385_000, "0.385"), (123_456, "0.1235")]
)
def test_prices_have_up_to_four_decimals(price, text):
    assert EURO.format_price(price, per="/kWh") == f"{text} €/kWh"


def test_amounts_shown_in_tokens_instead_of_a_currency_are_not_rounded():
    assert TOKENS.format_sum(19_471_781) == "19.471781 tokens"
    assert TOKENS.round_parts([1, 2]) == [1, 2]


@given(st.lists(st.integers(-(10**7), 10**8), max_size=8))
def test_rounded_line_amounts_add_up_to_the_rounded_total(parts):
    shares = EURO.round_parts(parts)
    assert sum(shares) == EURO.round(sum(parts))
    for share, part in zip(shares, parts, strict=True):
        assert share % EURO.step == 0
        assert abs(share - part) < EURO.step


@pytest.mark.parametrize("text", ["1.25", "1.25 EUR", "1,25 €", "€1.25", "eur 1.25", " 1,25€ "])
def test_amounts_parse_with_symbol_currency_code_or_decimal_comma(text):
    assert EURO.parse(text) == 1_250_000


@pytest.mark.parametrize("text", ["1.25 USD", "1,250", "-1", "1.25 kWh", "", "EUR", "€ 1 €"])
def test_foreign_currencies_and_ambiguous_numbers_are_refused(text):
    with pytest.raises(AmountError) as refusal:
        EURO.parse(text)
    assert "token" not in str(refusal.value)


@pytest.mark.heavy
@given(st.integers(0, SUPPLY_MAX))
def test_formatted_sum_parses_back_to_the_rounded_amount(amount):
    assert EURO.parse(EURO.format_sum(amount)) == EURO.round(amount)


@pytest.mark.heavy
@given(st.text("0123456789.,€EURusd -", max_size=12))
def test_any_text_parses_to_a_valid_amount_or_raises_amount_error(text):
    try:
        amount = EURO.parse(text)
    except AmountError:
        return
    assert 0 <= amount <= SUPPLY_MAX


@pytest.mark.parametrize("code", ["eur", "EURO", "JPY", "", "ABC"])
def test_invalid_currency_code_or_currency_without_cents_is_refused(code):
    with pytest.raises(AmountError, match="like EUR"):
        Currency(code)
    assert Currency.announced(code) == TOKENS


def test_display_currency_stays_set_until_the_last_of_two_overlapping_contexts_exits():
    first, second = using_currency(EURO), using_currency(EURO)
    first.__enter__()
    second.__enter__()
    first.__exit__(None, None, None)
    assert format_money(1_005_000) == format_sum(1_005_000) == "1.01 €"
    use_currency(CROWN)
    second.__exit__(None, None, None)
    assert (format_money(1_005_000), format_sum(1_005_000)) == ("1.005 tokens", "1.005")
