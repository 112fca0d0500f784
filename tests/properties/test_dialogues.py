"""Two dialogues under fire: whatever the network, the ledger and the processes do, money is safe.

1. Both sides end in a named state in bounded time.
2. What is settled is a voucher that the buyer has sent, and never more than the buyer's bill.
3. Under honest and silent buyers, never more than a slice (and a fee) is in the open.
4. No two vouchers of one number differ, and vouchers never shrink.
5. No money stays on hold: every hold is settled, released or reclaimed, and both sides know it.
6. Nobody talks for ever: what was sent is bounded by what was asked.
"""

from collections.abc import Callable
from dataclasses import replace

import msgspec
import pytest
from hypothesis import example, given, strategies as st

from tangleway.negotiation import (
    BuyerDialogue,
    Command,
    Dialogue,
    Element,
    ElementKind,
    ExternalEvent,
    Limits,
    Performative,
    Phase,
    SellerDialogue,
    Send,
    Submit,
    Tariff,
    Terms,
    dialogue,
    exposure,
)
from tangleway.negotiation.dialogue import BUYER, Transition
from tangleway.negotiation.states import EventKind, sends
from tests.properties.dialogue_invariants import World, check, check_exposure
from tests.properties.dialogue_world import (
    RATED_W,
    US_PER_S,
    Faults,
)
from tests.support.dialogues.cast import ENERGY, NOW_US, TERMS, TOLL
from tests.support.shares import slow_after

HOLD_UNTIL_US = NOW_US + 150 * US_PER_S

SEEDS_TO_FIND = 60
"""Worlds in which a planted fault must show."""

INTERVAL_WH_MAX = RATED_W * 36 // 3600
"""What flows between two readings. [Wh]"""


probability = st.sampled_from([0.0, 0.05, 0.2, 0.4])
faults = st.builds(
    Faults,
    drop=probability,
    repeat=probability,
    delay_s=st.sampled_from([0.01, 0.1, 1.0, 3.0]),
    crash=st.sampled_from([0.0, 0.01, 0.05]),
    away_s=st.sampled_from([0.0, 5.0, 20.0, 60.0]),
    skew_s=st.sampled_from([-3.0, 0.0, 3.0]),
    glitch=st.sampled_from([0.0, 0.0, 0.02]),
    vouchers_max=st.sampled_from([0, 1, 3, 1_000_000]),
)
elements = st.builds(
    Element,
    kind=st.sampled_from(
        [ElementKind.FLAT, ElementKind.ENERGY, ElementKind.TIME, ElementKind.RESERVATION]
    ),
    price=st.sampled_from([0, 50_000, 400_000]),
    step=st.sampled_from([1, 100]),
)
tariffs = st.builds(
    Tariff,
    elements=st.lists(elements, min_size=1, max_size=3).map(tuple),
    minimum=st.sampled_from([0, 100_000]),
)


def agreement(tariff: Tariff, *, slice_amount: int, amount_max: int) -> Terms:
    """Return terms of a charge in this world."""
    return msgspec.structs.replace(
        TERMS,
        tariff=tariff,
        limits=Limits(power_w_max=RATED_W, energy_wh_max=20_000, amount_max=amount_max),
        slice_amount=min(slice_amount, amount_max),
        start_by_us=NOW_US + 40 * US_PER_S,
        hold_until_us=HOLD_UNTIL_US,
    )


charges = st.builds(
    agreement,
    tariffs,
    slice_amount=st.sampled_from([60_000, 200_000, 800_000]),
    amount_max=st.sampled_from([500_000, 5_000_000]),
)
tolls = st.just(
    msgspec.structs.replace(TOLL, start_by_us=NOW_US + 40 * US_PER_S, hold_until_us=HOLD_UNTIL_US)
)
seeds = st.integers(0, 2**32 - 1)


@given(seed=seeds, faults=faults, terms=st.one_of(charges, charges, tolls))
def test_payment_invariants_hold_under_any_faults_and_tariff(
    seed: int, faults: Faults, terms: Terms
) -> None:
    """The next test checks the slice limit."""
    world = World(seed, faults, terms)
    world.run()
    check(world)


fees = st.sampled_from([(), (Element(kind=ElementKind.FLAT, price=400_000),)])
pausable = st.builds(
    lambda fee, minimum: Tariff(elements=(*ENERGY.elements, *fee), minimum=minimum),
    fees,
    st.sampled_from([0, 100_000]),
)


@given(
    seed=seeds,
    faults=faults.map(lambda drawn: replace(drawn, glitch=0.0)),
    terms=st.builds(
        agreement,
        pausable,
        slice_amount=st.sampled_from([60_000, 150_000, 800_000]),
        amount_max=st.just(5_000_000),
    ),
)
@example(  # The start fee is no gap in the readings.
    seed=2_147_483_645,
    faults=Faults(delay_s=0.01, skew_s=-3.0, vouchers_max=1),
    terms=agreement(
        Tariff(elements=(*ENERGY.elements, Element(kind=ElementKind.FLAT, price=400_000))),
        slice_amount=60_000,
        amount_max=5_000_000,
    ),
)
def test_value_delivered_but_not_yet_paid_never_exceeds_the_agreed_credit_limit(
    seed: int, faults: Faults, terms: Terms
) -> None:
    """This applies to everything that a device can pause, so not to a fee."""
    assert terms.tariff.price(ElementKind.ENERGY) * INTERVAL_WH_MAX // 1000 <= terms.slice_amount
    world = World(seed, faults, terms)
    world.run()
    check(world)
    check_exposure(world)


ROUGH = Faults(drop=0.3, repeat=0.3, delay_s=1.0, crash=0.03, away_s=20.0)
LOSSY = Faults(drop=0.3, repeat=0.3)
SMOOTH = Faults(vouchers_max=3)
ORDINARY = agreement(ENERGY, slice_amount=150_000, amount_max=5_000_000)
RESERVED = Element(kind=ElementKind.RESERVATION, price=50_000)
KEPT = agreement(
    Tariff(elements=(*ENERGY.elements, RESERVED)), slice_amount=150_000, amount_max=5_000_000
)

Plant = Callable[[pytest.MonkeyPatch], None]


def forget_deadlines(patch: pytest.MonkeyPatch) -> None:
    """Let a seller wait for ever."""
    patch.setattr(SellerDialogue, "_handle_deadline", lambda self, now: [])


def forget_the_hold(patch: pytest.MonkeyPatch) -> None:
    """Let a buyer cancel a signed HOLD without asking what became of it."""
    gives_up = Transition(sends(Performative.CANCEL, Performative.FAILURE), Phase.ENDED)
    patch.setitem(BUYER, Phase.AGREED, [gives_up, *BUYER[Phase.AGREED]])


def deliver_for_nothing(patch: pytest.MonkeyPatch) -> None:
    """Let a seller go on while a slice is unpaid."""
    patch.setattr(exposure.UnpaidWindow, "must_wait", property(lambda _: False))


def look_at_the_past(patch: pytest.MonkeyPatch) -> None:
    """Let a seller pause only when it is too late."""
    patch.setattr(exposure, "LOOK_AHEAD", 0)


def answer_answers(patch: pytest.MonkeyPatch) -> None:
    """Let ended dialogues answer closing words with closing words."""
    patch.setattr(dialogue, "ASKS", frozenset(Performative))
    patch.setattr(Dialogue, "_limit_repeated_answers", lambda _, answer, now: answer)
    patch.setattr(
        Dialogue, "_repeat_closing_message", lambda self, _: [Send(frame=self.memory.last_frame)]
    )


def lose_the_money(patch: pytest.MonkeyPatch) -> None:
    """Let a seller that restarts forget to fetch its money."""
    collect = SellerDialogue._collect
    patch.setattr(SellerDialogue, "_collect", lambda self: collect(self)[:0])


def forget_the_deposit(patch: pytest.MonkeyPatch) -> None:
    """Let a seller that nobody came to write down nothing of what it fetches."""
    patch.setattr(
        SellerDialogue, "_collect_deposit", lambda self: [Submit(record=self.memory.voucher)]
    )


def close_no_books(patch: pytest.MonkeyPatch) -> None:
    """Let a buyer not write down what it has paid."""
    patch.setattr(BuyerDialogue, "ledger_said", _said_nothing)


def _said_nothing(self: BuyerDialogue, fact: ExternalEvent, **_: object) -> list[Command]:
    self._move(EventKind.SEES, fact)
    return self._with_ended_if_over([])


@pytest.mark.parametrize(
    ("plant", "faults", "words"),
    slow_after(
        1,
        [
            (forget_deadlines, ROUGH, "a seller is still"),
            (forget_the_hold, ROUGH, "money is still on hold"),
            (deliver_for_nothing, SMOOTH, "too much was delivered unpaid"),
            (look_at_the_past, SMOOTH, "too much was delivered unpaid"),
            (answer_answers, LOSSY, "answers are answered"),
            (lose_the_money, SMOOTH, "a seller is still closing"),
            (close_no_books, SMOOTH, "the buyer's books differ"),
        ],
    ),
)
def test_invariant_checks_detect_each_injected_bug(
    plant: Plant, faults: Faults, words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    plant(monkeypatch)
    found = {message for seed in range(SEEDS_TO_FIND) if (message := complaint(seed, faults))}
    assert any(words in message for message in found), found


def test_invariant_checks_detect_a_deposit_that_the_seller_does_not_record(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    forget_the_deposit(monkeypatch)
    found = {complaint(seed, SMOOTH, KEPT) for seed in range(SEEDS_TO_FIND)}
    assert "the seller's books differ from the ledger" in found


def complaint(seed: int, faults: Faults, terms: Terms = ORDINARY) -> str:
    """Return what the checks say about a world, if anything."""
    world = World(seed, faults, terms)
    try:
        world.run()
        check(world)
        check_exposure(world)
    except AssertionError as error:
        return str(error).splitlines()[0]
    return ""


@pytest.mark.parametrize("seed", slow_after(5, range(20)))
def test_same_seed_gives_the_same_messages_and_no_violation(seed: int) -> None:
    worlds = World(seed, ROUGH, ORDINARY), World(seed, ROUGH, ORDINARY)
    for world in worlds:
        world.run()
    assert worlds[0].buyer.sent == worlds[1].buyer.sent
    assert worlds[0].seller.sent == worlds[1].seller.sent
    for terms in (ORDINARY, KEPT):
        assert complaint(seed, ROUGH, terms) == complaint(seed, SMOOTH, terms) == ""
