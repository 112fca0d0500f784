"""What data was worth is told from what parking has cost, and from nothing else."""

from scenarios import SessionRow, data_worth
from scenarios.checks.data_worth import DataWorth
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


def test_hourly_parking_cost_of_cars_that_buy_data_includes_the_price_of_the_data() -> None:
    """A buyer of data that never parks is left out."""
    rows = [
        row("data", "anna", 300, 1),
        row("park", "anna", 700, 1_800),
        row("park", "ben", 1_500, 3_600),
        row("data", "city", 9_000, 40),
    ]
    worth = data_worth(rows)
    assert worth == DataWorth(cars=1, spent=300, with_data=2_000, without_data=1_500)
    assert not worth.is_worth_it


def test_value_of_data_is_not_computed_unless_both_data_buyers_and_other_cars_have_parked() -> None:
    assert data_worth([row("park", "ben", 1_500, 3_600)]) is None
    assert data_worth([row("data", "anna", 1, 1), row("park", "anna", 1, 0)]) is None
