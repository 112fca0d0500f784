"""Words that a released scenario requires of a reason are still found."""

import ast
from pathlib import Path

import pytest

from scenarios.checks.former_reasons import RELEASED_REASONS, released_words, wordings

ROOT = Path(__file__).parents[4]


@pytest.mark.heavy
def test_each_reason_in_the_wording_table_still_occurs_in_the_source() -> None:
    """A sentence that is reworded again needs its new words in the table."""
    reported = set()
    for package in ("tangleway", "charger_agent", "parking_agent", "vehicle_agent"):
        for file in (ROOT / package).rglob("*.py"):
            tree = ast.parse(file.read_text("utf-8"))
            reported |= {
                node.value
                for node in ast.walk(tree)
                if isinstance(node, ast.Constant) and isinstance(node.value, str)
            }
    unknown = [words for words in RELEASED_REASONS if not any(words in text for text in reported)]
    assert not unknown


@pytest.mark.parametrize(
    ("now", "released"),
    [
        ("outlet '1' no longer exists", "outlet '1' is no longer there"),
        (
            "the meter counts 90 s, but only 30 s have passed",
            "the meter counts 90 s where 30 s have passed",
        ),
        (
            "the buyer has closed the hold itself, and paid 0.2 tokens too little",
            "the buyer has closed the hold itself, 0.2 short",
        ),
        ("no voucher came in time", "no voucher came in time"),
    ],
)
def test_current_reason_text_maps_to_its_wording_in_an_earlier_release(
    now: str, released: str
) -> None:
    assert released_words(now) == released


@pytest.mark.parametrize(
    ("now", "earlier"),
    [
        ("a parking session is limited to 90 minutes here", "a stay is limited"),
        ("the crossing is free in an emergency", "passage is free in an emergency"),
        ("the message belongs to another negotiation", "another dialogue"),
        ("the message belongs to another negotiation", "somebody else's dialogue"),
        ("the transaction is not valid now", "the record is not valid"),
        ("this stay costs 2.00: raise the budget", "this parking session costs"),
        ("no stay longer than 2 h", "no stay longer than 2 h"),
    ],
)
def test_scenario_may_expect_a_reason_in_the_wording_of_any_release(now, earlier):
    assert any(earlier in text for text in wordings(now))
