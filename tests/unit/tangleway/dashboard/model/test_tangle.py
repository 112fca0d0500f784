"""The Tangle as a viewer remembers it."""

from tangleway.dashboard.model import TransactionStage
from tangleway.dashboard.model.tangle import CHECKPOINTS_KEPT, TRANSACTIONS_KEPT
from tests.support.dashboard.received import (
    at,
    final,
    ledger_state,
    model_of,
    records,
    refused,
    tx_id,
)


def test_transaction_is_a_tip_until_another_references_it() -> None:
    tangle = model_of(records(1, 0), records(2, 1, parents=(0,))).tangle
    tangle.has_quorum = True
    first, second = tangle.transactions.values()
    assert (tangle.standing(first), tangle.standing(second)) == (
        TransactionStage.ACCEPTED,
        TransactionStage.TIP,
    )
    assert tangle.tips == 1
    assert [tx.id for tx in tangle.children(first.id)] == [second.id]


def test_only_transactions_covered_by_a_final_checkpoint_are_final() -> None:
    tangle = model_of(records(1, 0, 1, 2), final(3, 2)).tangle
    assert [tangle.standing(tx) for tx in tangle.transactions.values()] == [
        TransactionStage.FINAL,
        TransactionStage.FINAL,
        TransactionStage.TIP,
    ]
    assert tangle.transactions[tx_id(1)].final_us == at(3)
    assert tangle.checkpoints[-1].names == ("city", "auditor")


def test_older_checkpoint_does_not_reduce_finality() -> None:
    tangle = model_of(records(1, 0, 1, 2), final(3, 3), final(4, 1)).tangle
    assert (tangle.final_size, len(tangle.checkpoints)) == (3, 1)


def test_refused_transaction_is_shown_as_accepted_once_the_ledger_accepts_it() -> None:
    model = model_of(refused(1, 5))
    assert model.tangle.standing(model.tangle.transactions[tx_id(5)]) is TransactionStage.REFUSED
    assert model.tangle.tips == 0
    again = model_of(refused(1, 5), records(2, 5), refused(3, 5)).tangle
    assert again.standing(again.transactions[tx_id(5)]) is TransactionStage.ACCEPTED


def test_transaction_received_twice_is_stored_once() -> None:
    """An event and the reply to a query may contain the same transaction."""
    tangle = model_of(records(1, 0), records(2, 0), records(3, 1, parents=(0, 0))).tangle
    assert len(tangle.transactions) == 2
    assert tangle.transactions[tx_id(0)].children == 1


def test_transaction_fetched_late_is_inserted_in_order_and_linked_to_its_parents() -> None:
    missed = records(2, 1, parents=(0,))
    answer = ledger_state(4, size=3, records=missed.records, records_at_us=(at(2),))
    tangle = model_of(records(1, 0), records(3, 2, parents=(1,)), answer).tangle
    assert [tx.position for tx in tangle.transactions.values()] == [0, 1, 2]
    assert [tx.children for tx in tangle.transactions.values()] == [1, 1, 0]
    assert tangle.tips == 1


def test_oldest_transactions_are_evicted_and_counted_at_the_limit() -> None:
    numbers = range(TRANSACTIONS_KEPT + 10)
    tangle = model_of(*(records(1, n, parents=(n - 1,) if n else ()) for n in numbers)).tangle
    assert len(tangle.transactions) == TRANSACTIONS_KEPT
    assert tangle.evicted == 10
    assert tangle.tips == 1
    assert next(iter(tangle.transactions)) == tx_id(10)


def test_number_of_stored_checkpoints_is_bounded() -> None:
    tangle = model_of(*(final(n, n) for n in range(1, CHECKPOINTS_KEPT + 20))).tangle
    assert len(tangle.checkpoints) == CHECKPOINTS_KEPT


def test_latest_transaction_with_an_id_prefix_is_found() -> None:
    tangle = model_of(records(1, 0, 1)).tangle
    for beginning, name in ((tx_id(1), tx_id(1)), ("000", tx_id(1)), (tx_id(0)[:64], tx_id(0))):
        found = tangle.find(beginning)
        assert found is not None
        assert found.id == name
    assert tangle.find("f") is None
    assert tangle.find("") is None
