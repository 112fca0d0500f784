"""Answers: what the node knows, for those who ask."""

from pathlib import Path

import pytest

from ledger_core import Verdict, parse_records, record_ids
from tangleway.node.protocol import (
    AccountState,
    AskAccount,
    AskHistory,
    AskHold,
    AskInfo,
    AskTips,
    AskTransaction,
    History,
    HoldState,
    Info,
    Tips,
    TransactionState,
)
from tests.support.node.small_street import EVERY, small_street
from tests.support.node.street import (
    ANN,
    BEN,
    GENESIS,
    NETWORK,
    ORIGIN,
    START_US,
    STRANGER,
    SUPPLY,
    HandClock,
    ask,
    closed,
    data_record,
    held,
    id_of,
    pay,
    payments,
    read_verdicts,
    request,
    running,
    submit,
)

pytestmark = pytest.mark.heavy


async def test_info_returns_the_network_size_sums_and_current_time(tmp_path: Path) -> None:
    async with running(tmp_path, clock=HandClock(START_US + 3)) as node:
        before, _ = ask(node, AskInfo(request=4))
        assert isinstance(before, Info)
        assert (before.size, before.balances, before.holds) == (1, SUPPLY, 0)
        await submit(node, [pay(ANN, BEN), held(1)])
        info, _ = ask(node, AskInfo(request=5))
    assert info == Info(
        request=5,
        network="street",
        network_number=NETWORK,
        genesis_id=ORIGIN,
        size=3,
        supply=SUPPLY,
        balances=SUPPLY - 9,
        holds=9,
        at_us=START_US + 3,
        publish="tcp://127.0.0.1:9",
    )


async def test_tips_are_the_genesis_until_other_transactions_exist(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        reply, frames = ask(node, AskTips(request=1))
        assert (reply, frames) == (Tips(request=1), [2 * GENESIS.tobytes()])
        await submit(node, payments(2))
        _, (content,) = ask(node, AskTips(request=2))
    ids = {row.tobytes() for row in record_ids(parse_records(content))}
    assert ids == {id_of(record) for record in payments(2)}


async def test_account_query_returns_balance_next_sequence_and_existence(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        await submit(node, payments(3))
        replies = [
            ask(node, AskAccount(request=1, public_key=pair.public_key))[0]
            for pair in (ANN, BEN, STRANGER)
        ]
    assert replies == [
        AccountState(request=1, balance=SUPPLY - 3, next_sequence=3, exists=True),
        AccountState(request=1, balance=3, next_sequence=0, exists=True),
        AccountState(request=1, balance=0, next_sequence=0, exists=False),
    ]


async def test_transaction_query_returns_position_time_and_approver_count(tmp_path: Path) -> None:
    async with running(tmp_path, clock=HandClock(START_US + 3)) as node:
        paid = pay(ANN, BEN)
        await submit(node, [paid])
        await submit(node, [pay(BEN, ANN, parents=(ORIGIN, id_of(paid)))], number=2)
        reply, frames = ask(node, AskTransaction(request=1, id=id_of(paid)))
    assert reply == TransactionState(request=1, position=1, at_us=START_US + 3, vouchers=1)
    assert frames == [paid.tobytes(), b""]


async def test_query_for_a_refused_transaction_returns_no_position(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        await submit(node, [pay(ANN, BEN, sequence=9)])
        question = AskTransaction(request=1, id=id_of(pay(ANN, BEN, sequence=9)))
        assert ask(node, question) == (TransactionState(request=1, position=-1, size=1), [])


async def test_transaction_query_returns_the_stored_payload_even_if_empty(tmp_path: Path) -> None:
    records = [data_record(b"proof"), data_record(b"", sequence=1), data_record(b"x", sequence=2)]
    async with running(tmp_path) as node:
        node.receive(request(records, payloads={0: b"proof", 1: b""}))
        (reply,) = await node.judge_batch()
        node.finish_batch()
        assert read_verdicts(reply).verdicts == [Verdict.ACCEPTED] * 3
        answers = [ask(node, AskTransaction(request=1, id=id_of(one))) for one in records]
    found = [(state.has_payload, frames[1]) for state, frames in answers if frames
             and isinstance(state, TransactionState)]  # fmt: skip
    assert found == [(True, b"proof"), (True, b""), (False, b"")]


async def test_hold_query_shows_it_open_and_then_names_the_closing_transaction(
    tmp_path: Path,
) -> None:
    opening = held(0)
    ending = closed(id_of(opening), "settle")
    async with running(tmp_path) as node:
        await submit(node, [opening])
        question = AskHold(request=1, id=id_of(opening))
        before = ask(node, question)
        await submit(node, [ending], number=2)
        after = ask(node, question)
    assert before == (HoldState(request=1, position=1, is_open=True), [opening.tobytes()])
    assert after == (
        HoldState(request=1, position=1, closed_by=id_of(ending)),
        [opening.tobytes()],
    )


async def test_hold_query_for_an_unknown_id_or_a_transfer_returns_no_position(
    tmp_path: Path,
) -> None:
    async with running(tmp_path) as node:
        await submit(node, [pay(ANN, BEN)])
        for unknown in (bytes(32), id_of(pay(ANN, BEN))):
            question = AskHold(request=1, id=unknown)
            assert ask(node, question) == (HoldState(request=1, position=-1, size=2), [])


async def test_history_query_returns_the_requested_page(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        await submit(node, payments(3))
        question = AskHistory(request=1, public_key=BEN.public_key, after=1, limit=1)
        reply, frames = ask(node, question)
    assert reply == History(request=1, positions=(2,), at_us=(START_US,))
    assert frames == [payments(3)[1].tobytes()]


async def test_node_offers_the_genesis_as_parent_if_the_newest_transactions_were_pruned(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A busy node may prune records that are seconds old; a tips query must not crash it."""
    async with small_street(tmp_path) as street:
        await street.take(payments(EVERY))
        await street.prune_all()
        monkeypatch.setattr(street.state.lookups._recent, "stored", lambda position: None)
        _, (content,) = ask(street.node, AskTips(request=1))
        assert content == 2 * GENESIS.tobytes()
