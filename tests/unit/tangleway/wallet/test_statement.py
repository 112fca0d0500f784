"""The statement: each transaction as its owner sees it, and the changes add up to the balance."""

import pytest

from ledger_core import (
    KeyPair,
    Records,
    UnavailableError,
    Verdict,
    data,
    hold,
    reclaim,
    record_ids,
    release,
    settle,
)
from tangleway.wallet import StatementLine, statement
from tangleway.wallet.account_statement import Event
from tests.support.wallet.wallet_ledger import NETWORK_KEY, SUPPLY, TREASURY, MemoryLedger

ANN, BEN = (KeyPair.from_seed(bytes([number] * 32)) for number in (1, 2))
HOLD_S = 60


@pytest.fixture
def ledger() -> MemoryLedger:
    """Return a ledger on which Ann has 1,000."""
    made = MemoryLedger()
    made.pay(TREASURY, ANN.public_key, 1000)
    return made


def accepted(ledger: MemoryLedger, record: Records) -> bytes:
    """Let the ledger accept a record, and return its id."""
    assert ledger.apply(record.reshape(1)).verdict is Verdict.ACCEPTED
    return bytes(record_ids(record)[0])


def opened(ledger: MemoryLedger, payer: KeyPair, payee: KeyPair, amount: int) -> bytes:
    """Set an amount aside."""
    record = ledger.sign(hold, payer, target=payee.public_key, amount=amount)
    return accepted(ledger, record)


def settled(ledger: MemoryLedger, payer: KeyPair, hold_id: bytes, amount: int) -> None:
    """Pay out of a hold."""
    record = ledger.sign(settle, payer, hold_id=hold_id, amount=amount, number=1)
    accepted(ledger, record)


def lines(entries: list[StatementLine]) -> list[tuple[Event, int, int]]:
    """Return what happened, its effect, and what it was about."""
    return [(entry.event, entry.change, entry.amount) for entry in entries]


async def check_balance(ledger: MemoryLedger, pair: KeyPair) -> None:
    """Make sure that the changes add up to what is there."""
    entries = await statement(ledger, pair.public_key)
    assert sum(entry.change for entry in entries) == ledger.ledger.balance(pair.public_key)


async def test_payments_are_listed_with_signed_amount_and_counterparty(
    ledger: MemoryLedger,
) -> None:
    ledger.pay(ANN, BEN.public_key, 150)
    ledger.pay(ANN, ANN.public_key, 5)
    entries = await statement(ledger, ANN.public_key)
    assert lines(entries) == [
        (Event.RECEIVED, 1000, 1000),
        (Event.PAID, -150, 150),
        (Event.MOVED, 0, 5),
    ]
    assert [entry.partner for entry in entries] == [
        TREASURY.public_key,
        BEN.public_key,
        ANN.public_key,
    ]
    assert [entry.position for entry in entries] == [1, 2, 3]
    assert [entry.id for entry in entries] == [one.id for one in ledger.all[1:]]
    await check_balance(ledger, ANN)


async def test_genesis_credits_the_supply_to_the_treasury_without_a_counterparty(
    ledger: MemoryLedger,
) -> None:
    """The network's key has signed it, but gains nothing."""
    first, *_ = await statement(ledger, TREASURY.public_key)
    assert (first.event, first.change, first.partner) == (Event.FOUNDED, SUPPLY, None)
    [only] = await statement(ledger, NETWORK_KEY.public_key)
    assert (only.event, only.change, only.partner) == (Event.FOUNDED, 0, None)
    await check_balance(ledger, TREASURY)


async def test_settled_hold_shows_the_remainder_to_the_payer_and_the_income_to_the_payee(
    ledger: MemoryLedger,
) -> None:
    settled(ledger, ANN, opened(ledger, ANN, BEN, 400), 120)
    ann, ben = [await statement(ledger, pair.public_key) for pair in (ANN, BEN)]
    assert lines(ann)[1:] == [(Event.SET_ASIDE, -400, 400), (Event.SETTLED, 280, 120)]
    assert lines(ben) == [(Event.PROMISED, 0, 400), (Event.EARNED, 120, 120)]
    assert {entry.partner for entry in ann[1:]} == {BEN.public_key}
    assert {entry.partner for entry in ben} == {ANN.public_key}
    await check_balance(ledger, ANN)
    await check_balance(ledger, BEN)


async def test_released_hold_is_listed_as_returned_to_the_payer(ledger: MemoryLedger) -> None:
    record = ledger.sign(release, BEN, hold_id=opened(ledger, ANN, BEN, 400))
    accepted(ledger, record)
    ann, ben = [await statement(ledger, pair.public_key) for pair in (ANN, BEN)]
    assert lines(ann)[-1] == (Event.RETURNED, 400, 0)
    assert lines(ben)[-1] == (Event.GIVEN_UP, 0, 0)
    await check_balance(ledger, ANN)


async def test_reclaimed_hold_is_listed_as_returned_to_the_payer(ledger: MemoryLedger) -> None:
    hold_id = opened(ledger, ANN, BEN, 400)
    await ledger.clock.sleep(HOLD_S)
    record = ledger.sign(reclaim, ANN, hold_id=hold_id)
    accepted(ledger, record)
    ann, ben = [await statement(ledger, pair.public_key) for pair in (ANN, BEN)]
    assert lines(ann)[-1] == (Event.RETURNED, 400, 0)
    assert lines(ben)[-1] == (Event.GIVEN_UP, 0, 0)
    await check_balance(ledger, ANN)


async def test_settled_hold_to_oneself_returns_the_full_amount(ledger: MemoryLedger) -> None:
    settled(ledger, ANN, opened(ledger, ANN, ANN, 400), 120)
    entries = await statement(ledger, ANN.public_key)
    assert lines(entries)[1:] == [(Event.SET_ASIDE, -400, 400), (Event.SETTLED, 400, 120)]
    await check_balance(ledger, ANN)


async def test_settlement_of_a_hold_unknown_to_the_node_is_listed_without_amount_or_counterparty(
    ledger: MemoryLedger,
) -> None:
    settled(ledger, ANN, opened(ledger, ANN, BEN, 400), 120)
    entries = await statement(ForgetfulLedger(ledger), ANN.public_key)
    assert (entries[-1].event, entries[-1].change, entries[-1].partner) == (Event.SETTLED, 0, None)


class ForgetfulLedger(MemoryLedger):
    """A node that has forgotten its holds."""

    def __init__(self, remembered: MemoryLedger) -> None:
        super().__init__()
        self.records, self.ledger = remembered.records, remembered.ledger
        self._ids_by_party = remembered._ids_by_party

    async def hold(self, hold_id: bytes) -> None:
        return None


async def test_data_record_is_listed_without_a_change_or_counterparty(ledger: MemoryLedger) -> None:
    """Its channel is not an account."""
    record = ledger.sign(data, ANN, digest=bytes([7] * 32), target=bytes([3] * 32))
    accepted(ledger, record)
    note = (await statement(ledger, ANN.public_key))[-1]
    assert (note.event, note.change, note.partner) == (Event.NOTED, 0, None)


@pytest.mark.heavy
async def test_statement_spans_pages_and_can_be_limited_to_the_latest_or_to_later_entries(
    ledger: MemoryLedger,
) -> None:
    for _ in range(300):
        ledger.pay(ANN, BEN.public_key, 1)
    entries = await statement(ledger, BEN.public_key, latest=1000)
    assert len(entries) == 300
    latest = await statement(ledger, BEN.public_key, latest=3)
    assert latest == entries[-3:]
    assert await statement(ledger, BEN.public_key, after=entries[-2].position) == entries[-1:]
    assert await statement(ledger, bytes(32)) == []


async def test_offline_node_raises_instead_of_giving_a_partial_statement(
    ledger: MemoryLedger,
) -> None:
    ledger.offline = 1
    with pytest.raises(UnavailableError):
        await statement(ledger, ANN.public_key)
