"""Money given back for a finished session: once, never more than was paid, whatever fails."""

import asyncio
from collections.abc import Awaitable, Callable
from copy import deepcopy

import pytest
from msgspec.structs import replace

from ledger_core import InputError, Kind, RefusedError, Verdict
from tangleway.negotiation import DialogueState, Service
from tangleway.node import Transaction
from tangleway.records import FinishedSession
from tangleway.runtime import Entry, LedgerUnavailableError, Runtime, Wallet
from tangleway.runtime.clock import pass_turns
from tangleway.runtime.debts import DEBT_NOTE
from tangleway.runtime.discovery import public_id
from tangleway.runtime.errors import PaymentRefusedError
from tangleway.runtime.ledger.wallet import ACCOUNT_NOTE
from tangleway.runtime.sessions.settlement import credit_notes
from tangleway.runtime.sessions.settlement.refunds import NUMBER_EVERY_S, Refunds
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.shopper import PARK, shopper
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town, key_of

WITHIN_S = 10.0


@pytest.fixture
async def town() -> Town:
    """Return a town in which anna has parked for ten minutes and paid."""
    town = Town()
    for name in ("anna", "square"):
        await town.grant(name)

    async with town.playing(), shopper(town) as anna, open_shop(town, car_park()) as shop:
        session = await anna.agree(Service.PARK, PARK)
        assert await session.begin(0)
        await town.clock.sleep_story(600)
        await session.stop("enough")
        await session.result()
        await town.until_idle(shop.desk)

    assert town.balance("anna") < GRANT
    return town


async def refunding(
    town: Town, scenario: Callable[[Refunds, Entry, Runtime], Awaitable[None]]
) -> None:
    """Play a scenario with the refunds of the car park after a restart, and its only session."""

    async def play() -> None:
        async with town.runtime(car_park(), "car_park") as runtime:
            refunds = Refunds(runtime)
            await refunds.resume()
            (entry,) = await town.entries("square")
            try:
                await scenario(refunds, entry, runtime)
            finally:
                await refunds.close()

    await town.play(play(), limit_s=4_000, step_s=1)


async def credited(town: Town) -> int:
    """Return what the books and exports say was given back. [base units]"""
    (entry,) = await town.entries("square")
    session = FinishedSession.of(
        DialogueState.decode(entry.snapshot), closed_at_us=entry.changed_at_us
    )
    assert session is not None
    note = town.ledger.records[bytes.fromhex(session.transactions[-1])].record
    paid_by = bytes.fromhex(session.transactions[-2])
    assert (note["kind"], note["digest"].tobytes()) == (Kind.TRANSFER, paid_by)
    return session.credited


async def test_full_refund_restores_the_balance_and_a_second_is_refused(town: Town) -> None:

    async def scenario(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        found = await refunds.find(entry.dialogue[:6].upper())
        refund = await refunds.give_back(found, None, within_s=WITHIN_S)
        assert refund.amount == entry.paid
        assert await refunds.find(public_id(entry.dialogue)[:6]) == await refunds.find(
            entry.dialogue
        )
        with pytest.raises(RefusedError, match="which is possible only once"):
            await refunds.give_back(entry, 1, within_s=WITHIN_S)

    await refunding(town, scenario)
    assert (town.balance("anna"), town.balance("square")) == (GRANT, GRANT)
    (entry,) = await town.entries("square")
    assert await credited(town) == entry.paid


async def test_an_unknown_session_gets_no_refund(town: Town) -> None:
    async def scenario(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(RefusedError, match="nothing was paid for this session"):
            await refunds.give_back(replace(entry, dialogue="0" * 32), 10, within_s=WITHIN_S)

    before = town.balance("anna")
    await refunding(town, scenario)
    assert town.balance("anna") == before


async def test_two_concurrent_refunds_of_a_session_pay_once(town: Town) -> None:
    """The second is refused, although nothing is on the ledger yet."""

    async def scenario(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        both = [refunds.give_back(entry, 10, within_s=WITHIN_S) for _ in range(2)]
        first, second = await asyncio.gather(*both, return_exceptions=True)
        assert isinstance(second, RefusedError)
        assert not isinstance(first, BaseException)

    await refunding(town, scenario)
    assert await credited(town) == 10
    (entry,) = await town.entries("square")
    assert town.balance("anna") == GRANT - entry.paid + 10


async def until_given_back(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
    """Wait until no refund is under way any more."""
    while await runtime.journal.notes(DEBT_NOTE):
        await runtime.clock.sleep(0.1)


async def gives_back(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
    """Give a part of a session's money back."""
    await refunds.give_back(entry, 10, within_s=WITHIN_S)


@pytest.mark.parametrize("amount", [0, -1, 10**9])
async def test_zero_negative_or_excessive_refund_is_refused(town: Town, amount: int) -> None:
    before = town.balance("anna")

    async def scenario(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(RefusedError, match="were paid for this session"):
            await refunds.give_back(entry, amount, within_s=WITHIN_S)
        assert not await runtime.journal.notes(DEBT_NOTE)

    await refunding(town, scenario)
    assert town.balance("anna") == before


async def test_refund_during_a_node_outage_is_paid_once_after_a_restart(town: Town) -> None:
    """The operator gets the error at once."""
    town.ledger.offline = 10_000

    async def asks(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(
            LedgerUnavailableError, match="tokens will be refunded automatically when it does"
        ):
            await refunds.give_back(entry, 10, within_s=WITHIN_S)
        with pytest.raises(RefusedError, match="which is possible only once"):
            await refunds.give_back(entry, 10, within_s=WITHIN_S)

    await refunding(town, asks)
    town.ledger.offline = 0

    await refunding(town, until_given_back)
    await refunding(town, until_given_back)
    assert await credited(town) == 10


async def test_refund_with_a_lost_reply_is_paid_once_across_a_restart(town: Town) -> None:
    town.ledger.lost_answers = 3

    async def asks(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        giving = asyncio.create_task(refunds.give_back(entry, 10, within_s=WITHIN_S))
        while not town.ledger.lost_answers < 3:
            await pass_turns()
        giving.cancel()

    await refunding(town, asks)

    await refunding(town, until_given_back)
    (entry,) = await town.entries("square")
    assert (await credited(town), town.balance("anna")) == (10, GRANT - entry.paid + 10)


async def test_journal_restored_from_a_backup_does_not_refund_twice(town: Town) -> None:
    """The first refund is found on the ledger and recorded again."""

    async def attempts(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(RefusedError, match="which is possible only once"):
            await refunds.give_back(entry, None, within_s=WITHIN_S)

    backup = deepcopy(town.journals["square"])
    await refunding(town, gives_back)
    town.journals["square"] = backup
    await refunding(town, attempts)
    (entry,) = await town.entries("square")
    assert (await credited(town), town.balance("anna")) == (10, GRANT - entry.paid + 10)


@pytest.mark.parametrize("is_old_copy", [True, False])
async def test_pruned_payment_is_refunded_only_if_the_journal_is_up_to_date(
    town: Town, *, is_old_copy: bool
) -> None:
    """Neither an old journal nor the node can show whether it was refunded before."""

    async def restarts(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        while not await runtime.journal.notes(ACCOUNT_NOTE):
            await runtime.clock.sleep(0.1)

    async def attempts(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(RefusedError, match="the journal may come from a backup"):
            await refunds.give_back(entry, 10, within_s=WITHIN_S)
        assert not await runtime.journal.notes(DEBT_NOTE)

    await refunding(town, restarts)
    backup = deepcopy(town.journals["square"])
    if is_old_copy:
        await refunding(town, gives_back)
        town.journals["square"] = backup
    town.ledger.pruned = set(town.ledger.records)
    await refunding(town, attempts if is_old_copy else gives_back)
    (entry,) = await town.entries("square")
    assert town.balance("anna") == GRANT - entry.paid + 10


async def test_pruned_payment_stays_refundable_after_the_seller_made_unrelated_transactions(
    town: Town,
) -> None:
    """The site records their sequence numbers while it runs, such as when it buys data."""

    async def runs(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        await runtime.clock.sleep(1)
        await runtime.wallet.void((await runtime.ledger.account(own)).next_sequence)
        await runtime.clock.sleep(NUMBER_EVERY_S)

    async def pruned(*_: object, **__: object) -> list[Transaction]:
        raise RefusedError("the node has pruned these transactions")

    own = key_of("square").public_key
    await refunding(town, runs)
    town.ledger.pruned, town.ledger.last_history = set(town.ledger.records), pruned
    await refunding(town, gives_back)
    assert await credited(town) == 10


async def test_restored_journal_refuses_to_repeat_a_refund_even_after_making_a_different_one(
    town: Town,
) -> None:
    """The site has refunded a second session since; the first one's refund stays unknown."""

    async def refunds_another(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        await credit_notes.earlier_credit_note(bytes(32), key_of("anna").public_key, runtime)
        await runtime.wallet.pay(key_of("anna").public_key, 1, digest=bytes(32), deadline_us=2**62)

    async def attempts(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(RefusedError, match="the journal may come from a backup"):
            await refunds.give_back(entry, 10, within_s=WITHIN_S)

    async def waits(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        await runtime.clock.sleep(1)

    await refunding(town, waits)
    backup = deepcopy(town.journals["square"])
    await refunding(town, gives_back)
    town.journals["square"] = backup
    await refunding(town, refunds_another)
    town.ledger.pruned = set(town.ledger.records)
    await refunding(town, attempts)


async def test_refund_that_the_node_has_pruned_is_not_repeated(town: Town) -> None:
    """The site was off for so long that the node reports the refund as expired."""
    town.ledger.lost_answers = 1

    async def asks(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        giving = asyncio.create_task(refunds.give_back(entry, 10, within_s=WITHIN_S))
        while town.ledger.lost_answers:
            await pass_turns()
        giving.cancel()

    await refunding(town, asks)
    town.ledger.pruned = set(town.ledger.records)
    await refunding(town, until_given_back)
    (entry,) = await town.entries("square")
    assert (await credited(town), town.balance("anna")) == (10, GRANT - entry.paid + 10)


async def test_refund_without_funds_fails_and_can_be_retried_after_a_top_up(town: Town) -> None:
    square = Wallet(key_of("square"), town.ledger, clock=town.clock, network_number=NETWORK)
    until_us, all_of_it = town.clock.now_us() + 10_000_000, town.balance("square")
    answer = await square.pay(
        key_of("anna").public_key, all_of_it, digest=bytes(32), deadline_us=until_us
    )
    assert answer.verdict is Verdict.ACCEPTED

    async def scenario(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(PaymentRefusedError, match="INSUFFICIENT_FUNDS"):
            await refunds.give_back(entry, None, within_s=WITHIN_S)
        await town.grant("square")
        await refunds.give_back(entry, None, within_s=WITHIN_S)

    await refunding(town, scenario)
    (entry,) = await town.entries("square")
    assert await credited(town) == entry.paid


@pytest.mark.parametrize(
    ("beginning", "why"), [("ab", "at least 4 digits"), ("zzzz", "no session")]
)
async def test_too_short_or_unknown_session_id_prefix_is_refused(
    town: Town, beginning: str, why: str
) -> None:
    """A typing error must not refund another session."""

    async def scenario(refunds: Refunds, entry: Entry, runtime: Runtime) -> None:
        with pytest.raises(InputError, match=why):
            await refunds.find(beginning)

    await refunding(town, scenario)
