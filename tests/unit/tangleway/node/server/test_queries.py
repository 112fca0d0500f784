"""Questions: who waits, for how long, and who is told to come again."""

from pathlib import Path

import pytest

from ledger_core import curve_public_key
from tangleway.node.errors import RequestRefusedError
from tangleway.node.protocol import AskAccount, AskInfo, Cosign, Refused, decode_reply, encode
from tangleway.node.server import queries
from tangleway.node.server.queries import QUESTION_SIZE_MAX, ROUND_US, QueryQueue
from tests.support.node.slow_answers import asking
from tests.support.node.street import ANN, BEN, running


def test_queries_are_answered_at_once_until_their_time_budget_is_spent_and_then_queued() -> None:
    waiting, ask = asking()
    assert ask(b"a", ROUND_US - 1) == [b"a", str(ROUND_US - 1).encode()]
    assert ask(b"a", 7) == [b"a", b"7"]
    assert ask(b"a", 8) is None
    assert waiting.waiting == 1
    assert waiting.answer(spent_us=1) == [[b"a", b"8"]]
    assert waiting.waiting == 0


def test_new_query_does_not_overtake_queued_ones() -> None:
    waiting, ask = asking()
    ask(b"a", ROUND_US)
    assert ask(b"a", 1) is None
    assert ask(b"b", 2) is None
    assert waiting.answer(spent_us=1) == [[b"a", b"1"], [b"b", b"2"]]


def test_slow_query_makes_later_queries_wait_until_its_excess_time_is_made_up() -> None:
    """Submissions keep their share of the time, however long one answer takes."""
    waiting, ask = asking()
    ask(b"a", 3 * ROUND_US)
    ask(b"a", 1)
    assert waiting.answer(spent_us=1) == []
    assert waiting.answer(spent_us=1) == []
    assert waiting.answer(spent_us=1) == [[b"a", b"1"]]


def test_query_time_budget_does_not_apply_without_submissions() -> None:
    waiting, ask = asking()
    ask(b"a", 100 * ROUND_US)
    ask(b"a", 1)
    assert waiting.answer(spent_us=0) == [[b"a", b"1"]]


def test_queries_get_a_quarter_of_the_time_that_the_batch_took() -> None:
    waiting, ask = asking()
    ask(b"a", ROUND_US)
    for number in range(30):
        ask(b"%d" % number, 400)
    assert len(waiting.answer(spent_us=40_000)) == 25


def answered_peers(waiting: QueryQueue) -> list[bytes]:
    """Return who is answered in a round without a batch."""
    return [answer[0] for answer in waiting.answer(spent_us=0)]


@pytest.mark.parametrize(
    ("origin", "passes"),
    [
        pytest.param({"address": "car"}, True, id="another address"),
        pytest.param({"sender": curve_public_key(ANN.public_key)}, True, id="funded account"),
        pytest.param({"sender": curve_public_key(BEN.public_key)}, False, id="empty account"),
    ],
)
def test_other_ip_addresses_and_funded_accounts_are_not_delayed_by_a_query_flood(
    origin: dict, passes: bool
) -> None:
    waiting, ask = asking()
    for number in range(100):
        ask(b"%d" % number, ROUND_US)
    ask(b"car", ROUND_US, **origin)

    assert (b"car" in answered_peers(waiting) + answered_peers(waiting)) is passes


def test_connections_of_one_ip_address_are_served_round_robin() -> None:
    waiting, ask = asking()
    for _ in range(100):
        ask(b"site", ROUND_US)
    ask(b"car", ROUND_US)

    assert answered_peers(waiting) + answered_peers(waiting) == [b"site", b"car"]


def test_queries_of_a_client_that_does_not_read_are_held_while_others_are_served() -> None:
    waiting, ask = asking()
    waiting.slow_clients = {b"deaf"}
    assert ask(b"deaf", 1) is None
    assert (waiting.waiting, waiting.are_due) == (1, False)
    assert waiting.answer(spent_us=0) == []
    with pytest.raises(
        RequestRefusedError, match=r"1 requests are waiting for answers: ask again later."
    ):
        ask(b"deaf", 2)
    assert ask(b"b", ROUND_US) == [b"b", str(ROUND_US).encode()]
    assert ask(b"b", 3) is None
    assert waiting.are_due
    assert waiting.answer(spent_us=0) == [[b"b", b"3"]]
    waiting.slow_clients = frozenset()
    assert waiting.answer(spent_us=0) == [[b"deaf", b"1"]]


def test_queued_queries_are_limited_per_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queries, "ASKER_MAX", 2)
    waiting, ask = asking()
    ask(b"a", ROUND_US)
    ask(b"a", 1)
    ask(b"a", 2)
    with pytest.raises(
        RequestRefusedError, match=r"2 requests are waiting for answers: ask again later."
    ) as caught:
        ask(b"a", 3)
    assert caught.value.name == "TOO_MANY_QUESTIONS"
    assert ask(b"b", 4) is None
    assert waiting.waiting == 3


def test_full_query_queue_still_admits_a_few_queries_per_client_and_drops_the_rest(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The rest get no refusal, because their clients repeat them."""
    monkeypatch.setattr(queries, "ROOM_MAX", 8)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for peer in [b"stranger"] * 10 + [b"car"] * 10:
        assert ask(peer, 1) is None

    assert waiting._counts.refused_requests == 2 + 10 - queries.FEW_QUESTIONS
    assert answered_peers(waiting).count(b"car") == queries.FEW_QUESTIONS
    assert not waiting.waiting


def test_large_queries_that_fill_the_queue_do_not_block_a_small_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(queries, "ROOM_SIZE_MAX", 4 * QUESTION_SIZE_MAX)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for number in range(5):
        assert waiting.ask(b"long", AskInfo(request=number), [bytes(QUESTION_SIZE_MAX)]) is None
    assert waiting.waiting == 4
    assert ask(b"short", 1) is None
    answered = [answer[0] for answer in waiting.answer(spent_us=0)]
    assert answered == [b"long", b"short", b"long", b"long", b"long"]


def test_oversized_query_is_refused() -> None:
    waiting, _ = asking()
    with pytest.raises(RequestRefusedError) as caught:
        waiting.ask(b"a", Cosign(request=1), [b"", bytes(QUESTION_SIZE_MAX + 1)])
    assert (caught.value.name, waiting.waiting) == ("MESSAGE_TOO_LARGE", 0)


async def test_refusal_of_a_queued_query_reaches_its_sender_and_is_counted(tmp_path: Path) -> None:
    async with running(tmp_path) as node:
        node.queries._left_us = 0
        message = [b"peer", encode(Cosign(request=5)), b"nonsense"]
        assert node.receive(message) is None
        assert node.has_questions
        ((peer, header),) = node.answer()
        reply = decode_reply(header)
        assert isinstance(reply, Refused)
        assert (peer, reply.request, reply.name) == (b"peer", 5, "COSIGNATURE_REFUSED")
        counts = node.counts
        assert (counts.refused_requests, counts.refused_cosignatures, counts.questions) == (1, 1, 1)


async def test_queued_queries_are_answered_to_their_senders_with_their_numbers(
    tmp_path: Path,
) -> None:
    async with running(tmp_path) as node:
        node.queries._left_us = 0
        for number, peer in enumerate((b"a", b"b"), start=1):
            question = AskAccount(request=number, public_key=bytes(32))
            assert node.receive([peer, encode(question)]) is None
        found = {peer: decode_reply(header) for peer, header in node.answer()}
        assert {peer: reply.request for peer, reply in found.items() if reply} == {b"a": 1, b"b": 2}
