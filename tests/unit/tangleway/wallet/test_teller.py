"""The teller: every payment ends, in one of four ways, and never happens twice."""

from collections.abc import Sequence
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from ledger_core import KeyPair, Records, RefusedError, UnavailableError, Verdict
from tangleway.node import Answer, PrunedError
from tangleway.wallet import PaymentUnknownError, Teller
from tangleway.wallet.errors import ForeignLedgerError, NodeBusyError, PaymentDeclinedError
from tangleway.wallet.teller import RETRY_FOR_S, SIGNINGS_MAX, VALID_FOR_S
from tests.support.wallet.wallet_ledger import NETWORK, SUPPLY, TREASURY, MemoryLedger

ANN, BEN = (KeyPair.from_seed(bytes([number] * 32)) for number in (1, 2))
BUSY = Answer(Verdict.BUSY, None, retry_after_s=0.5)


@pytest.fixture
def ledger() -> MemoryLedger:
    """Return a node in memory."""
    return MemoryLedger()


@pytest.fixture
def teller(ledger: MemoryLedger) -> Teller:
    """Return a teller at that node."""
    clock = ledger.clock
    return Teller(ledger, network=NETWORK, now_us=clock.now_us, sleep=clock.sleep)


def balances(ledger: MemoryLedger) -> tuple[int, int, int]:
    """Return what the treasury, Ann and Ben have."""
    treasury, ann, ben = (ledger.ledger.balance(one.public_key) for one in (TREASURY, ANN, BEN))
    return treasury, ann, ben


async def test_payment_moves_the_money_and_returns_its_id_and_position(
    ledger: MemoryLedger, teller: Teller
) -> None:
    first = await teller.pay(TREASURY, ANN.public_key, 400)
    second = await teller.pay(ANN, BEN.public_key, 150)
    assert (first.position, second.position) == (1, 2)
    assert (second.payer, second.payee, second.amount) == (ANN.public_key, BEN.public_key, 150)
    assert second.id == ledger.all[2].id
    assert balances(ledger) == (SUPPLY - 400, 250, 150)


async def test_sweep_moves_the_whole_balance_and_returns_none_if_it_is_empty(
    ledger: MemoryLedger, teller: Teller
) -> None:
    assert await teller.sweep(ANN, BEN.public_key) is None
    await teller.pay(TREASURY, ANN.public_key, 400)
    swept = await teller.sweep(ANN, BEN.public_key)
    assert swept is not None
    assert swept.amount == 400
    assert await teller.sweep(ANN, BEN.public_key) is None
    assert balances(ledger) == (SUPPLY - 400, 0, 400)


async def test_money_received_during_a_sweep_stays_in_the_account(
    ledger: MemoryLedger, teller: Teller
) -> None:
    await teller.pay(TREASURY, ANN.public_key, 400)
    ledger.meanwhile = lambda: ledger.pay(TREASURY, ANN.public_key, 7)
    swept = await teller.sweep(ANN, BEN.public_key)
    assert swept is not None
    assert balances(ledger) == (SUPPLY - 407, 7, 400)


async def test_sweep_moves_the_remainder_if_another_program_spends_meanwhile(
    ledger: MemoryLedger, teller: Teller
) -> None:
    await teller.pay(TREASURY, ANN.public_key, 400)
    ledger.meanwhile = lambda: ledger.pay(ANN, TREASURY.public_key, 100)
    swept = await teller.sweep(ANN, BEN.public_key)
    assert swept is not None
    assert swept.amount == 300
    assert balances(ledger) == (SUPPLY - 300, 0, 300)


async def test_payment_is_signed_again_if_another_program_took_its_sequence_number(
    ledger: MemoryLedger, teller: Teller
) -> None:
    ledger.meanwhile = lambda: ledger.pay(TREASURY, ANN.public_key, 1)
    payment = await teller.pay(TREASURY, BEN.public_key, 10)
    assert payment.position == 2
    assert balances(ledger) == (SUPPLY - 11, 1, 10)


async def test_payment_gives_up_after_repeated_sequence_number_conflicts(
    ledger: MemoryLedger, teller: Teller
) -> None:
    """Nothing is paid."""
    ledger.next_answers = [Answer(Verdict.SEQUENCE_USED, None)] * SIGNINGS_MAX
    with pytest.raises(PaymentDeclinedError, match=r"SEQUENCE_USED.*try again") as caught:
        await teller.pay(TREASURY, BEN.public_key, 10)
    assert caught.value.verdict is Verdict.SEQUENCE_USED
    assert balances(ledger) == (SUPPLY, 0, 0)


@pytest.mark.parametrize("lost", [1, 3])
async def test_payment_resubmitted_after_lost_replies_is_made_only_once(
    ledger: MemoryLedger, teller: Teller, lost: int
) -> None:
    """The same record is resubmitted until a reply arrives."""
    ledger.lost_answers = lost
    payment = await teller.pay(TREASURY, ANN.public_key, 10)
    assert len(set(ledger.submitted)) == 1
    assert len(ledger.submitted) == lost + 1
    assert payment.position == 1
    assert balances(ledger) == (SUPPLY - 10, 10, 0)


@pytest.mark.parametrize("is_pruned", [False, True])
async def test_refusal_after_a_lost_reply_is_reported_as_an_unknown_outcome(
    ledger: MemoryLedger,
    teller: Teller,
    monkeypatch: pytest.MonkeyPatch,
    is_pruned: bool,
) -> None:
    """A node that has pruned the payment treats it as new, which must not cause a second one."""
    ledger.lost_answers = 1
    ledger.next_answers = [Answer(Verdict.SEQUENCE_USED, None)]
    if is_pruned:
        monkeypatch.setattr(ledger, "history", AsyncMock(side_effect=PrunedError(first=9)))
    with pytest.raises(PaymentUnknownError, match="before you pay again"):
        await teller.pay(TREASURY, ANN.public_key, 10)
    assert balances(ledger) == (SUPPLY - 10, 10, 0)


async def test_error_after_a_lost_reply_is_reported_as_an_unknown_outcome(
    ledger: MemoryLedger, teller: Teller, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A caller that creates a prepaid card would otherwise delete the key to its money."""
    submit, errors = ledger.submit, [UnavailableError("lost"), RefusedError("too many requests")]

    async def fail(records: Records) -> Sequence[Answer]:
        await submit(records)
        raise errors.pop(0)

    monkeypatch.setattr(ledger, "submit", fail)
    with pytest.raises(PaymentUnknownError):
        await teller.pay(TREASURY, ANN.public_key, 10)
    assert balances(ledger) == (SUPPLY - 10, 10, 0)


async def test_unanswered_payment_raises_an_error_with_its_id_and_expiry_time(
    ledger: MemoryLedger, teller: Teller
) -> None:
    ledger.lost_answers = 1_000_000
    issued_at_us = ledger.clock.now_us()
    with pytest.raises(PaymentUnknownError, match="look it up before you pay again") as caught:
        await teller.pay(TREASURY, ANN.public_key, 10)
    assert caught.value.transaction_id == ledger.all[1].id
    assert caught.value.transaction_id.hex() in str(caught.value)
    assert caught.value.expires_at_us == issued_at_us + (VALID_FOR_S + 60) * 1_000_000
    assert "after 08:02:00 UTC" in str(caught.value)
    assert sum(ledger.clock.slept) <= RETRY_FOR_S


async def test_node_offline_from_the_start_is_a_definite_failure_with_nothing_submitted(
    ledger: MemoryLedger, teller: Teller
) -> None:
    ledger.offline = 1
    with pytest.raises(UnavailableError) as caught:
        await teller.pay(TREASURY, ANN.public_key, 10)
    assert not isinstance(caught.value, PaymentUnknownError)
    assert ledger.submitted == []


async def test_payment_is_retried_after_the_delay_that_a_busy_node_asks_for(
    ledger: MemoryLedger, teller: Teller
) -> None:
    ledger.next_answers = [BUSY, Answer(Verdict.RATE_LIMITED, None)]
    await teller.pay(TREASURY, ANN.public_key, 10)
    assert ledger.clock.slept == [0.5, 0.25]
    assert balances(ledger) == (SUPPLY - 10, 10, 0)


async def test_permanently_busy_node_raises_node_busy_error_and_nothing_is_paid(
    ledger: MemoryLedger, teller: Teller
) -> None:
    ledger.next_answers = [BUSY] * 1000
    with pytest.raises(NodeBusyError, match=r"Nothing was paid.*in 0.5 s") as caught:
        await teller.pay(TREASURY, ANN.public_key, 10)
    assert caught.value.retry_after_s == 0.5
    assert balances(ledger) == (SUPPLY, 0, 0)


async def test_busy_node_after_a_lost_reply_is_reported_as_an_unknown_outcome(
    ledger: MemoryLedger, teller: Teller
) -> None:
    ledger.lost_answers = 1
    ledger.next_answers = [BUSY] * 1000
    with pytest.raises(PaymentUnknownError):
        await teller.pay(TREASURY, ANN.public_key, 10)


async def test_insufficient_balance_is_declined_without_submitting(
    ledger: MemoryLedger, teller: Teller
) -> None:
    await teller.pay(TREASURY, ANN.public_key, 400)
    with pytest.raises(PaymentDeclinedError, match=r"has 0.0004 tokens, not 0.0005") as caught:
        await teller.pay(ANN, BEN.public_key, 500)
    assert caught.value.verdict is Verdict.INSUFFICIENT_FUNDS
    assert balances(ledger) == (SUPPLY - 400, 400, 0)
    assert len(ledger.submitted) == 1


async def test_payment_from_an_account_that_was_never_funded_is_declined(
    ledger: MemoryLedger, teller: Teller
) -> None:
    with pytest.raises(
        PaymentDeclinedError, match="this account has not received any money yet"
    ) as caught:
        await teller.pay(ANN, BEN.public_key, 1)
    assert caught.value.verdict is Verdict.UNKNOWN_ISSUER
    assert ledger.submitted == []


@pytest.mark.parametrize(
    ("verdict", "advice"),
    [
        (Verdict.EXPIRED, "clock is behind"),
        (Verdict.NOT_YET_VALID, "clock is ahead"),
        (Verdict.INVALID_TARGET, "the payee's key cannot have an account"),
        (Verdict.UNKNOWN_PARENT, "the manual's list of verdicts"),
    ],
)
async def test_ledger_refusal_is_reported_with_advice_and_not_retried(
    ledger: MemoryLedger, teller: Teller, verdict: Verdict, advice: str
) -> None:
    ledger.next_answers = [Answer(verdict, None)]
    with pytest.raises(PaymentDeclinedError, match=rf"\({verdict.name}\): .*{advice}") as caught:
        await teller.pay(TREASURY, ANN.public_key, 1)
    assert caught.value.verdict is verdict
    assert len(ledger.submitted) == 1


async def test_node_of_another_network_is_refused_without_submitting(ledger: MemoryLedger) -> None:
    ledger.network = "city"
    teller = Teller(ledger, network=NETWORK)
    with pytest.raises(
        ForeignLedgerError,
        match=r"The node has the ledger of network city, not of commute: name another node, or give"
        " --network.",
    ):
        await teller.pay(TREASURY, ANN.public_key, 1)
    assert ledger.submitted == []


async def test_nothing_is_paid_at_a_node_that_may_be_an_old_copy(
    ledger: MemoryLedger, teller: Teller
) -> None:
    """The error explains that the node waits for its validators."""
    info = replace(await ledger.info(), is_unsure=True)
    ledger.info = AsyncMock(return_value=info)  # type: ignore[method-assign]
    with pytest.raises(UnavailableError, match="and waits for its validators"):
        await teller.pay(TREASURY, ANN.public_key, 1)
    assert balances(ledger) == (SUPPLY, 0, 0)


async def test_payment_waits_while_a_restarted_node_checks_with_its_validators(
    ledger: MemoryLedger, teller: Teller
) -> None:
    info = await ledger.info()
    answers = [replace(info, is_unsure=True), replace(info, is_unsure=True), info]
    ledger.info = AsyncMock(side_effect=answers)  # type: ignore[method-assign]
    await teller.pay(TREASURY, ANN.public_key, 1)
    assert balances(ledger) == (SUPPLY - 1, 1, 0)


async def test_fresh_account_funded_for_a_trip_and_swept_afterwards_ends_empty(
    ledger: MemoryLedger, teller: Teller
) -> None:
    main, fresh = ANN, BEN
    await teller.pay(TREASURY, main.public_key, 1000)
    await teller.pay(main, fresh.public_key, 300)
    await teller.pay(fresh, TREASURY.public_key, 120)
    await teller.sweep(fresh, main.public_key)
    assert balances(ledger) == (SUPPLY - 880, 880, 0)
