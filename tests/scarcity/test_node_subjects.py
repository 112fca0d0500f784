"""A flood asks a node the same kinds of questions as a purchase, and just as rarely."""

from contextlib import asynccontextmanager
from unittest.mock import Mock

import pytest

from ledger_core import accounts_of_curve_key, curve_public_key, hold
from tangleway import limits
from tangleway.node.protocol import (
    AskAccount,
    AskHistory,
    AskHold,
    AskInfo,
    AskTips,
    AskTransaction,
    encode,
)
from tangleway.node.server import subjects
from tangleway.node.server.queries import ROUND_US, QueryLane
from tests.scarcity.repeating import key, repeated
from tests.unit.tangleway.node.server.test_queries import asking
from tests.unit.tangleway.node.street import ANN, BEN, id_of, pay, request, running, signed, submit

HOLD = signed(hold, BEN, target=ANN.public_key, amount=1, sequence=0)


@asynccontextmanager
async def node_with_hold(folder, monkeypatch):
    """Run a node at which Ann and Ben have money, and Ben has a hold."""
    monkeypatch.setattr(subjects, "HEAD_START_BALANCE", 100)
    async with running(folder) as node:
        await submit(node, [pay(ANN, BEN, amount=200), HOLD])
        yield node


def place_of_car(node, crowds_questions, *cars_questions, sender=b""):
    """Return the number of answers before the car's first; the crowd has a connection for each."""
    node.queries._left_us = 0
    for number, question in enumerate(crowds_questions):
        node.receive([b"%d" % number, encode(question)])
    for question in cars_questions:
        node.receive([b"car", encode(question)], sender)
    return [answer[0] for answer in node.answer()].index(b"car")


@pytest.mark.parametrize("kind", [AskAccount, AskHistory])
@repeated(limits.SUBJECT_ASKERS)
async def test_questions_about_accounts(flood, tmp_path, monkeypatch, kind):
    """The first of the flood's accounts has money."""
    accounts = [key(owner) if owner else ANN for owner in flood.owners()]
    crowds = [kind(request=1, public_key=each.public_key) for each in accounts]
    async with node_with_hold(tmp_path, monkeypatch) as node:
        for _ in range(limits.SUBJECT_ASKERS.most + 1):  # Each answer frees its place.
            place = place_of_car(node, crowds, kind(request=1, public_key=BEN.public_key))
            assert place <= 2 * limits.SUBJECT_ASKERS.most + 1


@pytest.mark.parametrize("kind", [AskHold, AskTransaction])
async def test_a_question_about_a_payers_record_counts_for_later_ones(tmp_path, monkeypatch, kind):
    unknown, tips = kind(request=1, id=b"?" * 32), AskTips(request=1)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        assert place_of_car(node, [unknown] * 100, unknown) == 100
        assert place_of_car(node, [unknown] * 100, kind(request=1, id=id_of(HOLD))) <= 1
        assert place_of_car(node, [tips] * 100, tips) <= 1


async def test_a_question_about_an_account_counts_for_the_one_before(tmp_path, monkeypatch):
    """A wallet asks for tips and for its account at the same time."""
    tips, account = AskTips(request=1), AskAccount(request=2, public_key=BEN.public_key)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        place_of_car(node, [tips] * 100, tips)
        assert place_of_car(node, [tips] * 100, tips, account) <= 1


ABOUT_BEN = AskAccount(request=1, public_key=BEN.public_key)


@pytest.mark.parametrize(("owner", "passes"), [(BEN, True), (key(1), False)], ids=["ben", "broke"])
async def test_an_accounts_key_passes_a_crowd_that_names_it(tmp_path, monkeypatch, owner, passes):
    sender = curve_public_key(owner.public_key)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        place = place_of_car(node, [ABOUT_BEN] * 1_000, ABOUT_BEN, sender=sender)
    assert place == (0 if passes else 1_000)


async def test_a_key_counts_although_its_questions_came_before_the_crowd(tmp_path, monkeypatch):
    bens = curve_public_key(BEN.public_key)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        node.queries._left_us = 0
        for _ in range(5):
            node.receive([b"car", encode(ABOUT_BEN)], bens)
        for number in range(100):
            node.receive([b"%d" % number, encode(ABOUT_BEN)])

        # Without its key, only the first would come before the crowd's.
        assert [answer[0] for answer in node.answer()[:5]] == [b"car"] * 5


async def test_an_accounts_key_counts_for_few_connections(tmp_path, monkeypatch):
    anns, bens = curve_public_key(ANN.public_key), curve_public_key(BEN.public_key)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        node.queries._left_us = 0
        for number in range(1_000):
            node.receive([b"%d" % number, encode(ABOUT_BEN)], anns)
        assert place_of_car(node, [], ABOUT_BEN, sender=bens) == limits.SUBJECT_ASKERS.most


@pytest.mark.parametrize(
    ("record", "passes"),
    [(pay(BEN, ANN, sequence=1), True), (pay(BEN, ANN, sequence=9), False), (HOLD, False)],
    ids=["new", "refused", "copied"],
)
async def test_only_a_new_record_proves_an_account(tmp_path, monkeypatch, record, passes):
    async with node_with_hold(tmp_path, monkeypatch) as node:
        batches = node.counts.batches
        node.receive(request([pay(ANN, BEN, amount=1, sequence=1)], peer=b"other"))
        await submit(node, [record], peer=b"car")
        assert node.counts.batches == batches + 1  # It shared a batch with an accepted record.
        assert place_of_car(node, [ABOUT_BEN] * 1_000, ABOUT_BEN) == (0 if passes else 1_000)


async def test_sellers_take_no_places_from_their_buyer(tmp_path, monkeypatch):
    sellers = range(100, 100 + limits.SUBJECT_ASKERS.most)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        for sequence, seller in enumerate(sellers, 1):
            await submit(node, [pay(BEN, ANN, amount=1, sequence=sequence)], peer=b"%d" % seller)
        bens = curve_public_key(BEN.public_key)
        assert place_of_car(node, [ABOUT_BEN] * 200, ABOUT_BEN, sender=bens) == 0


async def test_waiting_questions_lose_their_place_with_the_money(tmp_path, monkeypatch):
    async with node_with_hold(tmp_path, monkeypatch) as node:
        node.queries._left_us = 0
        for number in range(100):
            node.receive([b"%d" % number, encode(AskTips(request=1))])
        for _ in range(10):
            node.receive([b"eve", encode(ABOUT_BEN)], curve_public_key(BEN.public_key))

        await submit(node, [pay(BEN, ANN, amount=150, sequence=1)])
        assert [answer[0] for answer in node.answer()[:2]] == [b"eve", b"0"]


async def test_a_proof_counts_while_repeated_questions_still_wait(tmp_path, monkeypatch):
    about_ann = AskAccount(request=1, public_key=ANN.public_key)
    async with node_with_hold(tmp_path, monkeypatch) as node:
        node.queries._left_us = 0
        for number in range(100):
            node.receive([b"%d" % number, encode(about_ann)])
        for _ in range(2):
            node.receive([b"car", encode(ABOUT_BEN)])

        await submit(node, [pay(BEN, ANN, sequence=1)], peer=b"car")
        assert place_of_car(node, [], ABOUT_BEN) == 0


@pytest.mark.parametrize(("owner", "searches"), [(BEN, 1), (key(1), 2)], ids=["ben", "broke"])
async def test_many_questions_cause_few_searches(tmp_path, monkeypatch, owner, searches):
    """A search counts for no turn, and all other requests stay unread meanwhile."""
    tips = AskTips(request=1)
    monkeypatch.setattr(subjects, "accounts_of_curve_key", Mock(wraps=accounts_of_curve_key))
    async with node_with_hold(tmp_path, monkeypatch) as node:
        place_of_car(node, [tips] * 100, *[tips] * 10, sender=curve_public_key(owner.public_key))
    assert subjects.accounts_of_curve_key.call_count == searches


@pytest.mark.parametrize("standing", list(subjects.Standing)[:-1])
def test_subjects_go_first_only_for_half_of_the_time(standing):
    """An answer with a subject takes ten times as long; afterwards, the other lane has its turn."""
    waiting, ask = asking()
    subject = subjects.Subject(b"ann", standing)
    waiting._subjects = Mock(take_place=lambda peer, *_: subject if b"eve" in peer else None)
    waiting._left_us = 0
    for number in range(100):
        ask(b"%d" % number, 10)
    for number in range(4):
        ask(b"eve %d" % number, 100)

    answered = [answer[0] for answer in waiting.answer(spent_us=0)]
    assert answered[:2] == [b"eve 0", b"0"]


def test_an_owners_overdraft_is_repaid_before_a_floods_many():
    waiting, ask = asking()
    subject = subjects.Subject(b"ann", subjects.Standing.OWNER)
    waiting._subjects = Mock(take_place=lambda peer, *_: subject if peer == b"car" else None)
    waiting._left_us = 0
    for number in range(100):
        ask(b"%d" % number, 10)
    ask(b"car", 10)

    floods = [QueryLane(AskInfo, group, False, subjects.Standing.NONE) for group in range(30)]
    waiting._overdrafts_us = dict.fromkeys([*floods, waiting._askers[b"car"].lane], ROUND_US)
    answers = waiting.answer_each_lane() + waiting.answer_each_lane()
    assert [answer[0] for answer in answers] == [b"car"]
