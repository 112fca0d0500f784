"""A clock that nobody has confirmed moves no money, however wrong it is."""

import random
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from ledger_core import Records, Verdict, hold, settle
from ledger_core.units import US_PER_S
from tangleway.node.server import AdmissionQueue, Node
from tangleway.node.server.service_gate import UnsureClock
from tests.support.node.street import (
    ANN,
    BEN,
    START_US,
    STRANGER,
    HandClock,
    id_of,
    joined,
    notary_of,
    opened,
    pay,
    signed,
    submit,
)

HOUR_US = 3_600 * US_PER_S


class Word:
    """Whether somebody has confirmed the clock."""

    def __init__(self) -> None:
        self.given = False

    def give(self) -> None:
        self.given = True


def test_node_whose_unverified_clock_is_ahead_uses_the_latest_payments_timestamp_instead() -> None:
    """The operator gets one warning."""
    word = Word()
    clock = UnsureClock(lambda: word.given, word.give)
    records = joined([pay(ANN, BEN), pay(ANN, BEN, sequence=1, issued_at=START_US + 5)])
    with capture_logs() as logs:
        for _ in range(2):
            assert clock.time_us(records, now_us=START_US + HOUR_US) == START_US + 5
    assert [("signed 3,600 s before" in line["message"]) for line in logs] == [True]
    assert not word.given


def test_node_without_validators_trusts_its_clock_once_a_payments_timestamp_matches_it() -> None:
    """From then on the machine's time counts."""
    word = Word()
    clock = UnsureClock(lambda: word.given, word.give)
    now_us = START_US + US_PER_S
    assert clock.time_us(joined([pay(ANN, BEN)]), now_us=now_us) == START_US
    assert word.given
    assert clock.time_us(joined([pay(ANN, BEN)]), now_us=now_us + HOUR_US) == now_us + HOUR_US


def test_node_clock_an_hour_behind_a_payments_timestamp_stays_untrusted_with_a_warning() -> None:
    """A machine without a battery for its clock starts with an old time."""
    word = Word()
    clock = UnsureClock(lambda: word.given, word.give)
    with capture_logs() as logs:
        assert clock.time_us(joined([pay(ANN, BEN)]), now_us=START_US - HOUR_US) < START_US
    assert [("signed 3,600 s after" in line["message"]) for line in logs] == [True]
    assert not word.given


def test_vouchers_timestamp_does_not_prove_the_nodes_clock_right() -> None:
    """It may have waited for as long as the clock is behind."""
    word = Word()
    paid = signed(settle, ANN, hold_id=bytes(32), amount=1, number=1)
    UnsureClock(lambda: word.given, word.give).time_us(joined([paid]), now_us=START_US)
    assert not word.given


async def test_replayed_payments_timestamp_does_not_prove_the_nodes_clock_right(
    tmp_path: Path,
) -> None:
    """Anybody can copy one that was signed at the time which a wrong clock has now."""
    word, clock, payment = Word(), HandClock(), pay(ANN, BEN)
    async with opened(tmp_path, clock) as state:
        with notary_of(state, tmp_path, clock=clock) as notary:
            node = Node(
                state,
                admission=AdmissionQueue(),
                notary=notary,
                clock=clock,
                random=random.Random(1),
                unsure=UnsureClock(lambda: word.given, word.give),
            )
            assert (await submit(node, [payment])).verdicts == [Verdict.ACCEPTED]
            assert word.given
            word.given = False
            assert (await submit(node, [payment])).verdicts == [Verdict.ALREADY_ACCEPTED]
            assert not word.given


def test_payment_does_not_confirm_the_clock_if_there_are_validators() -> None:
    """The payer's clock may be wrong in the same way."""
    clock = UnsureClock(lambda: False, None)
    records = joined([pay(ANN, BEN)])
    assert clock.time_us(records, now_us=START_US + 9) == START_US
    assert clock.time_us(records, now_us=START_US - 9) == START_US - 9


async def hold_on_an_unsure_clock(path: Path, word: Word, *first: Records) -> Verdict:
    """Open a hold, set the clock an hour ahead, hand records in, and then the hold's voucher."""
    clock = HandClock()
    held = signed(hold, ANN, target=BEN.public_key, amount=50, valid_for=900)
    async with opened(path, clock) as state:
        with notary_of(state, path, clock=clock) as notary:
            node = Node(
                state,
                admission=AdmissionQueue(),
                notary=notary,
                clock=clock,
                random=random.Random(1),
                unsure=UnsureClock(lambda: word.given, word.give),
            )
            assert (await submit(node, [held])).verdicts == [Verdict.ACCEPTED]
            word.given = False
            clock.now_us += HOUR_US
            node.gate.last_read_us = clock.now_us
            for one in first:
                await submit(node, [one])
            paid = signed(settle, ANN, hold_id=id_of(held), amount=40, number=1, valid_for=900)
            return (await submit(node, [paid])).verdicts[0]


@pytest.mark.parametrize("kind", ["forged", "stranger"])
async def test_forged_or_accountless_payment_does_not_advance_time_or_expire_holds(
    tmp_path: Path, kind: str
) -> None:
    ahead_us = START_US + HOUR_US
    one = pay(ANN if kind == "forged" else STRANGER, BEN, sequence=1, issued_at=ahead_us).copy()
    if kind == "forged":
        one["signature"] = 0
    word = Word()
    assert await hold_on_an_unsure_clock(tmp_path, word, one) == Verdict.ACCEPTED
    assert not word.given
