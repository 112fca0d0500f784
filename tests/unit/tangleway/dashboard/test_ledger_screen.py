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


def test_money_that_is_not_there() -> None:
    """Lost money is shouted, in a word."""
    model = model_of(metrics(0, balances=SUPPLY - 6, holds=5))
    assert "NOT CONSERVED" in words(ledger_lines(model, Signs()))


def test_where_nobody_signs() -> None:
    """It says so, and calls nothing final."""
    text = words(ledger_lines(model_of(ledger_state(0), metrics(1), final(2, 3)), Signs()))
    assert "No validators: a payment counts once the node has accepted it." in text
    assert "3 final" not in text
    assert "latency" not in text


def test_who_is_active_of_two_nodes() -> None:
    """One that takes over is named; where nobody stands by, that is said."""
    model = model_of(ledger_state(0), process(1, "node", "ready"))
    assert "active" not in words(ledger_lines(model, Signs()))
    take(model, process(2, "second-node", "standby"))
    assert "node is active   second-node is on standby" in words(ledger_lines(model, Signs()))
    take(model, process(3, "node", "struck"))
    assert "none is active   second-node is on standby" in words(ledger_lines(model, Signs()))
    take(model, process(4, "second-node", "serves"))
    assert "second-node is active   none is on standby" in words(ledger_lines(model, Signs()))


def test_the_operator_who_orders_is_named_and_a_lost_validator_is_not() -> None:
    model = model_of(ledger_state(0, quorum=2, validators=("first", "city"), ordered_by="founder"))
    take(model, ledger_state(1, quorum=1, validators=("city",), ordered_by="city"))
    text = words(ledger_lines(model, Signs()))
    assert "city orders the transactions" in text
    assert "first" not in text


def process(second: float, name: str, state: str) -> ProcessChanged:
    """Return what became of a process."""
    return ProcessChanged(at_us=at(second), name=name, state=state)


def test_nothing_is_known() -> None:
    """Before the node has spoken there is no number that could be taken for one."""
    assert words(ledger_lines(model_of(), Signs())) == " no data from the ledger yet"


def test_much_is_cut_and_says_so() -> None:
    """Dozens of validators and verdicts leave room for each other, in ASCII where wanted."""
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
