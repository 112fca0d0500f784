"""The lines of the ledger screen: what they shout, leave out and cut."""

from tangleway.dashboard.drawing.ledger_lines import VALIDATORS_SHOWN, VERDICTS_SHOWN, ledger_lines
from tangleway.dashboard.drawing.signs import ASCII, Signs
from tangleway.dashboard.drawing.spans import Line
from tangleway.dashboard.model import take
from tangleway.dashboard.observed import ProcessChanged
from tests.support.dashboard.received import (
    SUPPLY,
    at,
    final,
    ledger_state,
    metrics,
    model_of,
    records,
    refused,
)


def words(lines: list[Line]) -> str:
    """Return lines as plain text."""
    return "\n".join("".join(span.text for span in line).rstrip() for line in lines)


def test_supply_mismatch_is_shown_as_not_conserved() -> None:
    model = model_of(metrics(0, balances=SUPPLY - 6, holds=5))
    assert "NOT CONSERVED" in words(ledger_lines(model, Signs()))


def test_ledger_without_validators_shows_a_notice_and_no_finality() -> None:
    text = words(ledger_lines(model_of(ledger_state(0), metrics(1), final(2, 3)), Signs()))
    assert "No validators: a payment counts once the node has accepted it." in text
    assert "3 final" not in text
    assert "latency" not in text


def test_active_and_standby_nodes_are_shown_through_a_failover() -> None:
    model = model_of(ledger_state(0), process(1, "node", "ready"))
    assert "active" not in words(ledger_lines(model, Signs()))
    take(model, process(2, "second-node", "standby"))
    assert "node is active   second-node is on standby" in words(ledger_lines(model, Signs()))
    take(model, process(3, "node", "struck"))
    assert "none is active   second-node is on standby" in words(ledger_lines(model, Signs()))
    take(model, process(4, "second-node", "serves"))
    assert "second-node is active   none is on standby" in words(ledger_lines(model, Signs()))


def test_ordering_operator_is_shown_and_a_removed_validator_is_not() -> None:
    model = model_of(ledger_state(0, quorum=2, validators=("first", "city"), ordered_by="founder"))
    take(model, ledger_state(1, quorum=1, validators=("city",), ordered_by="city"))
    text = words(ledger_lines(model, Signs()))
    assert "city orders the transactions" in text
    assert "first" not in text


def process(second: float, name: str, state: str) -> ProcessChanged:
    """Return what became of a process."""
    return ProcessChanged(at_us=at(second), name=name, state=state)


def test_screen_shows_only_a_no_data_notice_before_the_first_message() -> None:
    assert words(ledger_lines(model_of(), Signs())) == " no data from the ledger yet"


def test_long_validator_and_verdict_lists_are_truncated_with_a_count() -> None:
    names = tuple(f"validator {number}" for number in range(30))
    model = model_of(ledger_state(0, quorum=20, validators=names), metrics(0), records(0, 0))
    take(model, final(1, 1, names[0]))
    for number in range(20):
        take(model, refused(1, number, f"VERDICT_{number}"))
    lines = ledger_lines(model, ASCII)
    assert len(lines) <= 20
    assert f"and {30 - VALIDATORS_SHOWN} more" in words(lines)
    assert f"and {20 - VERDICTS_SHOWN} more" in words(lines)
    assert words(lines).isascii()
