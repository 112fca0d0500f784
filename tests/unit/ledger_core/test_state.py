"""The readable state: what can begin a ledger, bounded windows, and totals that add up."""

import numpy as np
import pytest

from ledger_core import SUPPLY_MAX, GenesisError, Ledger, PlainLedger, Records, apply_one, genesis
from ledger_core.errors import BatchError
from ledger_core.limits import TIME_MAX_US, check_time
from ledger_core.state import EmptyArchive, read_genesis
from tests.support.ledger.world import (
    GENESIS,
    GENESIS_ID,
    HISTORY,
    IDS,
    NETWORK,
    NETWORK_PAIR,
    PAYER,
    SMALL_ORDER,
    START_US,
    SUPPLY,
    TransactionDraft,
)


def founded(amount: int = SUPPLY, target: bytes = PAYER.public_key) -> Records:
    """Sign a genesis."""
    return genesis(NETWORK_PAIR, network=NETWORK, target=target, amount=amount, issued_at=START_US)


def changed(**fields: int) -> Records:
    """Change a good genesis after it was signed."""
    record = founded()
    for name, value in fields.items():
        record[name] = value
    return record


def test_genesis_transaction_yields_network_recipient_and_supply() -> None:
    """Also as an array of one."""
    for record in (GENESIS, GENESIS.reshape(1)):
        founding = read_genesis(record)
        assert (founding.id, founding.network) == (GENESIS_ID, NETWORK)
        assert (founding.target, founding.supply) == (PAYER.public_key, SUPPLY)


def test_genesis_with_the_maximum_supply_is_accepted() -> None:
    assert read_genesis(founded(amount=SUPPLY_MAX)).supply == SUPPLY_MAX


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        (changed(version=2), "its version is not 1"),
        (TransactionDraft().transfer(), "its kind is not GENESIS"),
        (changed(parent_a=1), "it names parents"),
        (changed(parent_b=1), "it names parents"),
        (founded(amount=0), "its amount is not 1 to 1000000000000000"),
        (founded(amount=SUPPLY_MAX + 1), "its amount is not 1 to 1000000000000000"),
        (changed(sequence=1), "it has a sequence or an expiry"),
        (changed(valid_for=1), "it has a sequence or an expiry"),
        (founded(target=SMALL_ORDER), "its target cannot be an account"),
        (changed(amount=SUPPLY + 1), "its signature is wrong"),
    ],
)
@pytest.mark.parametrize("made", [PlainLedger, Ledger])
def test_invalid_genesis_transaction_is_refused_with_its_reason(
    made: type[PlainLedger] | type[Ledger], record: Records, reason: str
) -> None:
    """By both implementations."""
    with pytest.raises(
        GenesisError,
        match=rf"cannot start a ledger \({reason}\): use the network's own genesis transaction.",
    ):
        made(record)


def test_zero_or_two_genesis_transactions_are_refused() -> None:
    for count in (0, 2):
        with pytest.raises(GenesisError, match=f"one genesis transaction, not {count}"):
            read_genesis(np.stack([GENESIS] * 2)[:count])


def test_unparsed_bytes_are_refused_as_a_genesis_transaction() -> None:
    with pytest.raises(BatchError, match="dtype RECORD"):
        read_genesis(np.zeros(256, np.uint8))


def test_state_reports_supply_totals_and_size_after_a_history() -> None:
    state = PlainLedger(GENESIS, closed_holds=1)
    for record in HISTORY.values():
        apply_one(state, record, START_US)
    assert (state.network, state.supply, state.genesis_id) == (NETWORK, SUPPLY, GENESIS_ID)
    assert (state.holds_total, state.balances_total) == (150, SUPPLY - 150)
    assert list(state.closed) == [IDS["closed"]]
    assert state.size == 1 + len(HISTORY)


def test_apply_one_refuses_two_transactions_and_changes_nothing() -> None:
    state = PlainLedger(GENESIS)
    with pytest.raises(BatchError, match="one transaction, not 2"):
        apply_one(
            state,
            np.stack([TransactionDraft().data(), TransactionDraft(sequence=1).data()]),
            START_US,
        )
    assert state.size == 1


def test_apply_one_accepts_a_row_of_a_batch_array() -> None:
    state = PlainLedger(GENESIS)
    batch = np.stack([TransactionDraft().data(), TransactionDraft(sequence=1).data()])
    assert [apply_one(state, record, START_US) for record in batch] == [0, 0]


@pytest.mark.parametrize("at", [0, TIME_MAX_US - 1])
def test_earliest_and_latest_timestamps_are_valid(at: int) -> None:
    check_time(at)


def test_empty_archive_reports_every_id_as_unknown() -> None:
    assert EmptyArchive().positions(np.zeros((3, 32), np.uint8)).tolist() == [-1] * 3
