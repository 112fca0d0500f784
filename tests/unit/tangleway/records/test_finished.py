"""Only what a seller has sold and was paid for becomes a record."""

import pytest

from tangleway.negotiation import DialogueEnd, DialogueState, Role
from tangleway.records import FinishedSession
from tests.support.records.sold import sold


def memory(**changes: object) -> DialogueState:
    """Return what a seller remembers of a paid charge."""
    session = sold()
    values: dict[str, object] = {
        "role": Role.SELLER,
        "dialogue": session.dialogue,
        "partner": session.buyer,
        "service": session.service,
        "network": 7,
        "end": DialogueEnd.SETTLED,
        "terms": session.terms,
        "bill": session.bill,
        "vouched": len(session.bill.chunks),
        "paid": session.paid,
        "transactions": [b"\xab" * 32],
    }
    return DialogueState(**{**values, **changes})  # type: ignore[arg-type] # fields by name


def test_finished_session_is_built_from_the_sellers_saved_state() -> None:
    assert FinishedSession.of(memory(), closed_at_us=sold().closed_at_us) == sold()


def test_exported_bill_excludes_the_last_delivery_if_the_buyer_signed_no_payment_for_it() -> None:
    """That chunk is the seller's loss."""
    session = FinishedSession.of(memory(vouched=2), closed_at_us=1)
    assert session is not None
    assert session.bill == sold().bill.until(2)


@pytest.mark.parametrize(
    "changes",
    [{"role": Role.BUYER}, {"end": DialogueEnd.UNPAID}, {"end": None}, {"vouched": 0}],
)
def test_buyer_side_unpaid_or_running_sessions_are_not_exported(changes: dict[str, object]) -> None:
    assert FinishedSession.of(memory(**changes), closed_at_us=1) is None
