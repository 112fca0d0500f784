"""Questions: who waits, for how long, and who is told to come again."""

from collections.abc import Callable
from pathlib import Path
from typing import cast

import pytest

from tangleway.node.cosigning import LogEvidence
from tangleway.node.errors import RequestRefusedError
from tangleway.node.process import Counts
from tangleway.node.protocol import (
    AskAccount,
    AskInfo,
    AskLog,
    Cosign,
    Refused,
    decode_reply,
    encode,
)
from tangleway.node.protocol.codec import Message
from tangleway.node.server import queries
from tangleway.node.server.answers import Answers
from tangleway.node.server.queries import (
    LANE_REST_FACTOR,
    LOG_REST_ASKERS_MAX,
    LOG_REST_MAX_US,
    QUESTION_SIZE_MAX,
    ROUND_US,
    QueryQueue,
)
from tangleway.node.snapshots import SnapshotAnswers
from tests.unit.tangleway.node.street import HandClock, running


class Slow:
    """Answers, each of which takes as long as its request's number says. [µs]"""

    def __init__(self, clock: HandClock) -> None:
        self.clock = clock

    def answer(self, question: AskInfo | AskLog, _frames: object = None) -> list[bytes]:
        """Answer after a while."""
        self.clock.now_us += question.request
        return [str(question.request).encode()]


def asking(
    clock: HandClock | None = None,
) -> tuple[QueryQueue, Callable[[bytes, int], Message | None]]:
    """Return questions, and how to ask one of a peer that takes a time. [µs]"""
    clock = clock or HandClock()
    waiting = QueryQueue(
        cast("Answers", Slow(clock)),
        cast("LogEvidence", Slow(clock)),
        cast("SnapshotAnswers", None),
        counts=Counts(),
        clock=clock,
    )

    def ask(peer: bytes, took_us: int) -> Message | None:
        question = AskInfo(request=took_us)
        return waiting.ask(peer, question, [encode(question)])

    return waiting, ask


@pytest.fixture
def without_rests(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave only overdrafts to limit a crowd, as for one that waits for its answers."""
    monkeypatch.setattr(queries, "LANE_REST_FACTOR", 0)


def test_a_question_is_answered_at_once_while_there_is_time() -> None:
    """Until the round's time is used up; then it waits for the next round."""
    waiting, ask = asking()
    assert ask(b"a", ROUND_US - 1) == [b"a", str(ROUND_US - 1).encode()]
    assert ask(b"a", 7) == [b"a", b"7"]
    assert ask(b"a", 8) is None
    assert waiting.waiting == 1
    assert waiting.answer(spent_us=1) == [[b"a", b"8"]]
    assert waiting.waiting == 0


def test_who_comes_behind_others_waits_like_them() -> None:
    """Nobody is answered before those who wait, even when there is time again."""
    waiting, ask = asking()
    ask(b"a", ROUND_US)
    assert ask(b"a", 1) is None
    assert ask(b"b", 2) is None
    assert waiting.answer(spent_us=1) == [[b"a", b"1"], [b"b", b"2"]]


def test_what_an_answer_takes_is_missing_from_the_next_rounds() -> None:
    """Submissions keep their part of the time, however long one answer takes."""
    waiting, ask = asking()
    ask(b"a", 3 * ROUND_US)
    ask(b"a", 1)
    assert waiting.answer(spent_us=1) == []
    assert waiting.answer(spent_us=1) == []
    assert waiting.answer(spent_us=1) == [[b"a", b"1"]]


def test_without_batches_time_does_not_matter() -> None:
    """Where nothing is submitted, questions are answered whatever they took."""
    waiting, ask = asking()
    ask(b"a", 100 * ROUND_US)
    ask(b"a", 1)
    assert waiting.answer(spent_us=0) == [[b"a", b"1"]]


def test_behind_a_long_batch_there_is_more_time() -> None:
    """Questions may take a fourth of what the batch took."""
    waiting, ask = asking()
    ask(b"a", ROUND_US)
    for number in range(30):
        ask(b"%d" % number, 400)
    assert len(waiting.answer(spent_us=40_000)) == 25


def test_connections_share_the_time_and_not_the_number() -> None:
    """Who asks for what takes long is answered less often than who does not."""
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for _ in range(20):
        ask(b"slow", 1_000)
        ask(b"fast", 100)
    answered = [answer[0] for _ in range(16) for answer in waiting.answer(spent_us=2_000)]
    assert answered.count(b"fast") == 20
    assert answered.count(b"slow") < 8


def queue_log_readers(waiting: QueryQueue, *, took_us: int) -> None:
    """Use up the round's time, and let two connections wait for a part of the log."""
    question = AskLog(request=took_us, first=1)
    for peer in (b"at once", b"first", b"second"):
        waiting.ask(peer, question, [encode(question)])


def answered_peers(waiting: QueryQueue) -> list[bytes]:
    """Return who is answered in a round without a batch."""
    return [answer[0] for answer in waiting.answer(spent_us=0)]


def test_log_readers_rest_while_others_are_answered() -> None:
    """The node may sleep meanwhile, and nobody is forgotten."""
    clock = HandClock()
    waiting, ask = asking(clock)
    queue_log_readers(waiting, took_us=ROUND_US)
    assert answered_peers(waiting) == [b"first"]
    assert (waiting.are_due, waiting.can_answer_now) == (True, False)

    ask(b"customer", 1)
    assert waiting.can_answer_now
    assert answered_peers(waiting) == [b"customer"]

    clock.now_us += LANE_REST_FACTOR * ROUND_US
    assert answered_peers(waiting) == [b"second"]


@pytest.mark.parametrize("step_us", [LOG_REST_MAX_US, -1], ids=["longest rest", "clock set back"])
def test_log_readers_never_rest_for_long(step_us: int) -> None:
    """Not even after an answer that took a second."""
    clock = HandClock()
    waiting, _ = asking(clock)
    queue_log_readers(waiting, took_us=1_000_000)
    assert answered_peers(waiting) == [b"first"]
    assert answered_peers(waiting) == []

    clock.now_us += step_us
    assert answered_peers(waiting) == [b"second"]


@pytest.mark.parametrize("strangers", [1, LOG_REST_ASKERS_MAX, 100, 1_000])
def test_strangers_do_not_multiply_the_rests_of_a_validator(strangers: int) -> None:
    """The validator asks after all strangers, and each of them asks again after its answer."""
    clock = HandClock()
    waiting, ask = asking(clock)
    ask(b"x", ROUND_US)
    question = AskLog(request=ROUND_US, first=1)
    for peer in [*(b"%d" % number for number in range(strangers)), b"validator"]:
        waiting.ask(peer, question, [encode(question)])

    rested_us = 0
    while b"validator" not in (peers := answered_peers(waiting)):
        for peer in peers:
            waiting.ask(peer, question, [encode(question)])
        while not waiting.can_answer_now:
            clock.now_us += ROUND_US
            rested_us += ROUND_US

    assert rested_us <= LOG_REST_ASKERS_MAX * LOG_REST_MAX_US


@pytest.mark.parametrize(("connections", "rests"), [(99, False), (100, True)])
def test_a_crowds_busy_strangers_rest_while_others_are_answered(connections, rests) -> None:
    waiting, ask = asking(clock := HandClock())
    waiting._left_us = 0
    for number in 5 * list(range(connections)):
        ask(b"%d" % number, ROUND_US)

    assert len(waiting.answer(spent_us=0)) == 1
    assert waiting.can_answer_now != rests
    ask(b"validator", 1)
    assert [b"validator", b"1"] in waiting.answer(spent_us=0) + waiting.answer(spent_us=0)

    clock.now_us += LANE_REST_FACTOR * ROUND_US
    assert waiting.answer(spent_us=0)


def test_busy_strangers_of_several_lanes_rest_together() -> None:
    waiting, _ = asking()
    queue_slow_crowd(waiting, took_us=10, kinds=4)

    assert len(waiting.answer_each_lane()) == 1


def test_a_validator_that_repeats_its_question_is_no_busy_stranger() -> None:
    waiting, _ = asking()
    waiting._left_us = 0
    for number in 5 * list(range(queries.STRANGERS_REST_ASKERS_MIN)):
        waiting.ask(b"%d" % number, AskLog(request=ROUND_US, first=0), [b""])

    assert waiting.answer(spent_us=0)
    assert waiting.can_answer_now


def test_connections_that_ask_on_while_they_wait_leave_the_lane_of_newcomers() -> None:
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for number in [*range(1_000)] * 2:
        ask(b"%d" % number, 100)
    ask(b"car", 100)
    assert b"car" in [answer[0] for answer in waiting.answer(spent_us=0)]


def test_who_waits_for_its_answers_passes_a_crowd_that_has_asked_as_often() -> None:
    waiting, ask = asking()
    for _ in range(4):
        ask(b"x", ROUND_US)
        ask(b"car", 100)
        waiting.answer(spent_us=0)
    ask(b"x", ROUND_US)
    for number in [*range(500)] * 5:
        ask(b"%d" % number, 100)
    ask(b"car", 100)
    assert b"car" in [answer[0] for answer in waiting.answer(spent_us=0)]


def test_between_the_messages_of_a_crowd_each_lane_gets_one_answer() -> None:
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for number in [*range(500)] * 5:
        ask(b"%d" % number, 1)
    ask(b"car", 1)
    assert [answer[0] for answer in waiting.answer_each_lane()] == [b"0", b"car"]


def queue_slow_crowd(waiting: QueryQueue, *, took_us: int, kinds: int = 1) -> None:
    """Let connections wait with slow questions, in as many lanes as there are kinds."""
    waiting.ask(b"x", AskInfo(request=ROUND_US), [b""])
    for kind in range(kinds):
        for number in [*range(50)] * 2 ** (kind + 2):
            waiting.ask(b"%d %d" % (kind, number), AskInfo(request=took_us), [b""])


ROUNDS = pytest.mark.parametrize(
    "next_round",
    [QueryQueue.answer_each_lane, lambda waiting: waiting.answer(spent_us=1)],
    ids=["between messages", "between batches"],
)


@ROUNDS
def test_a_slow_answer_delays_only_its_own_lane(next_round) -> None:
    waiting, ask = asking()
    queue_slow_crowd(waiting, took_us=20 * ROUND_US)
    assert len(next_round(waiting)) == 1

    ask(b"car", 100)
    assert next_round(waiting) == [[b"car", b"100"]]


@ROUNDS
@pytest.mark.parametrize("kinds", [1, 4])
@pytest.mark.usefixtures("without_rests")
def test_more_lanes_get_no_more_time(next_round, kinds: int) -> None:
    """Each lane can overdraw once; apart from that, they share the time of the rounds."""
    clock, took_us, rounds = HandClock(), 20 * ROUND_US, 400
    waiting, _ = asking(clock)
    queue_slow_crowd(waiting, took_us=took_us, kinds=kinds)
    began_us = clock.now_us

    for _ in range(rounds):
        next_round(waiting)

    assert 0.8 * rounds * ROUND_US < clock.now_us - began_us <= rounds * ROUND_US + kinds * took_us


@pytest.mark.usefixtures("without_rests")
def test_many_slow_lanes_keep_no_batch_waiting() -> None:
    waiting, _ = asking()
    queue_slow_crowd(waiting, took_us=queries.OVERDRAFTS_MAX_US, kinds=4)

    assert [len(waiting.answer_each_lane()) for _ in range(4)] == [1, 1, 0, 0]


def test_a_lanes_answer_is_not_lost_to_a_client_that_does_not_read() -> None:
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    ask(b"deaf", 1)
    ask(b"car", 1)
    waiting.slow_clients = {b"deaf"}

    assert waiting.answer_each_lane() == [[b"car", b"1"]]


def test_who_takes_no_answers_gets_none() -> None:
    """His questions wait, others are answered, and nothing is worked out in vain."""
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


def test_a_connection_may_have_so_many_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    """One more is refused by name, and others still come in."""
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


@pytest.mark.parametrize(("limit", "room"), [("ROOM_MAX", 1), ("ROOM_SIZE_MAX", 50)])
def test_the_room_for_questions_has_an_end(
    monkeypatch: pytest.MonkeyPatch, limit: str, room: int
) -> None:
    """A newcomer does not push out a client with as few questions, and is not refused either.

    Agents of earlier versions take a refusal for "never"; without an answer, all ask again.
    """
    monkeypatch.setattr(queries, limit, room)
    waiting, ask = asking()
    ask(b"a", ROUND_US)
    ask(b"a", 1)
    assert ask(b"b", 2) is None
    assert waiting.waiting == 1
    assert waiting._counts.refused_requests == 1
    assert waiting.answer(spent_us=1) == [[b"a", b"1"]]
    assert waiting.waiting == 0


def test_the_greediest_connection_makes_room(monkeypatch: pytest.MonkeyPatch) -> None:
    """Seventeen strangers fill the room, and everybody else is answered all the same."""
    monkeypatch.setattr(queries, "ROOM_MAX", 17 * 8)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for number in range(17 * 8):
        ask(b"stranger %d" % (number % 17), 1)
    for number in range(40):
        assert ask(b"honest %d" % number, 2) is None
        assert waiting.waiting <= 17 * 8
    answered = [answer[0] for answer in waiting.answer(spent_us=0)]
    assert {b"honest %d" % number for number in range(40)} <= set(answered)
    assert not waiting.waiting


def test_in_a_crowd_only_connections_above_the_average_make_room() -> None:
    """One search finds several, including modest ones; these keep their questions."""
    waiting, ask = asking()
    waiting._left_us = 0
    for number in range(1_000):
        ask(b"modest %d" % number, 1)
    for number in range(queries.ROOM_MAX - 1_000):
        ask(b"greedy %d" % (number % 8), 1)

    for number in range(3_000):
        ask(b"modest newcomer %d" % number, 1)
    assert sum(peer.startswith(b"modest") for peer in waiting._askers) == 4_000


def test_only_the_greedy_are_crowded_out_before_decoding(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(queries, "ROOM_MAX", 64)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for peer, number in ((b"car", 2), (b"site", 5), (b"stranger", 56)):
        for _ in range(number):
            ask(peer, 1)
    assert not waiting.forget_if_crowded_out(b"stranger"), "there is room for one more"

    ask(b"stranger", 1)
    peers = (b"new", b"car", b"site", b"stranger")
    assert [waiting.forget_if_crowded_out(each) for each in peers] == [False, False, False, True]
    assert waiting._counts.refused_requests == 1

    waiting.slow_clients = {b"site"}
    assert not waiting.forget_if_crowded_out(b"stranger"), "who does not read makes room first"


def test_the_size_of_questions_counts_too(monkeypatch: pytest.MonkeyPatch) -> None:
    """A connection with long questions makes room for short ones, and keeps its first ones."""
    monkeypatch.setattr(queries, "ROOM_SIZE_MAX", 4 * QUESTION_SIZE_MAX)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for number in range(4):
        assert waiting.ask(b"long", AskInfo(request=number), [bytes(QUESTION_SIZE_MAX)]) is None
    assert waiting.waiting == 4
    assert ask(b"short", 1) is None
    answered = [answer[0] for answer in waiting.answer(spent_us=0)]
    assert answered == [b"long", b"short", b"long", b"long"]


def test_a_crowd_silences_no_large_site(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its sessions share a connection, which keeps its turn however many others ask."""
    monkeypatch.setattr(queries, "ROOM_MAX", 100)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    for _ in range(50):
        ask(b"site", 1)
    for number in range(200):
        ask(b"%d" % number, 1)
    assert waiting.waiting <= 100
    assert b"site" in [answer[0] for answer in waiting.answer(spent_us=0)]


def test_clients_that_do_not_read_make_room_first(monkeypatch: pytest.MonkeyPatch) -> None:
    """Not even a thousand of them, with a single question each, keep others out."""
    monkeypatch.setattr(queries, "ROOM_MAX", 1_000)
    waiting, ask = asking()
    ask(b"x", ROUND_US)
    deaf = [b"deaf %d" % number for number in range(1_000)]
    for peer in deaf:
        ask(peer, 1)
    waiting.slow_clients = {*deaf, b"another"}
    assert ask(b"another", 1) is None
    assert waiting.waiting == 1_000, "it does not push others out itself"
    assert ask(b"honest", 2) is None
    assert waiting.answer(spent_us=0) == [[b"honest", b"2"]]


def test_a_question_has_a_largest_size() -> None:
    """What would fill the memory is not kept."""
    waiting, _ = asking()
    with pytest.raises(RequestRefusedError) as caught:
        waiting.ask(b"a", Cosign(request=1), [b"", bytes(QUESTION_SIZE_MAX + 1)])
    assert (caught.value.name, waiting.waiting) == ("MESSAGE_TOO_LARGE", 0)


async def test_a_refusal_of_one_that_waited_reaches_who_asked(tmp_path: Path) -> None:
    """It is counted, and has the number of its request."""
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


async def test_all_that_waited_is_answered_by_number(tmp_path: Path) -> None:
    """Each answer goes to who asked."""
    async with running(tmp_path) as node:
        node.queries._left_us = 0
        for number, peer in enumerate((b"a", b"b"), start=1):
            question = AskAccount(request=number, public_key=bytes(32))
            assert node.receive([peer, encode(question)]) is None
        found = {peer: decode_reply(header) for peer, header in node.answer()}
        assert {peer: reply.request for peer, reply in found.items() if reply} == {b"a": 1, b"b": 2}
