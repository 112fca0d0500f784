"""What data was worth is told from what parking has cost, and from nothing else."""

from scenarios import DataWorth, SessionRow, data_worth
from scenarios.checks.result import Delivered


def row(service: str, buyer: str, paid: int, quantity: int) -> SessionRow:
    return SessionRow(
        dialogue="",
        service=service,
        buyer=buyer,
        seller="",
        state="settled",
        delivered=Delivered(unit="", quantity=quantity),
        billed=paid,
        paid=paid,
    )


def test_the_data_counts_as_a_part_of_parking() -> None:
    """Who has bought data pays for both, by the hour; who buys it and never parks is left out."""
    rows = [
        row("data", "anna", 300, 1),
        row("park", "anna", 700, 1_800),
        row("park", "ben", 1_500, 3_600),
        row("data", "city", 9_000, 40),
    ]
    worth = data_worth(rows)
    assert worth == DataWorth(cars=1, spent=300, with_data=2_000, without_data=1_500)
    assert not worth.is_worth_it


def test_nothing_is_said_without_a_comparison() -> None:
    """There are cars with data and cars without, or there is no verdict."""
    assert data_worth([row("park", "ben", 1_500, 3_600)]) is None
    assert data_worth([row("data", "anna", 1, 1), row("park", "anna", 1, 0)]) is None
