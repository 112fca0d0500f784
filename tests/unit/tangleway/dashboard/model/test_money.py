"""Amounts and quantities in words."""

import pytest

from tangleway.dashboard.headless import count, quantity


@pytest.mark.parametrize(
    ("amount", "unit", "words"),
    [
        (4210, "Wh", "4.21 kWh"),
        (60, "Wh", "60 Wh"),
        (600, "s", "10 min"),
        (45, "s", "45 s"),
        (1, "passage", "1 crossing"),
        (0, "passage", "0 crossings"),
        (1, "messages", "1 message"),
        (1200, "messages", "1,200 messages"),
        (3, "", "3"),
    ],
)
def test_quantities_are_formatted_in_readable_units(amount: int, unit: str, words: str) -> None:
    assert quantity(amount, unit) == words


def test_count_pluralises_nouns_and_groups_thousands() -> None:
    assert [count(number, "wash") for number in (1, 2)] == ["1 wash", "2 washes"]
    assert count(1200, "stay") == "1,200 stays"
