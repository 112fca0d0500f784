"""Questions to a node that take as long as the test says."""

from collections.abc import Callable

from tangleway.basics.limits import STAKE
from tangleway.node.process import Counts
from tangleway.node.protocol import AskInfo, AskLog, encode
from tangleway.node.protocol.codec import Message
from tangleway.node.server.queries import QueryQueue
from tangleway.node.server.reading_rule import ReadingRule
from tests.support.node.street import ANN, HandClock


class Slow:
    """Answers, each of which takes as long as its request's number says. [µs]"""

    def __init__(self, clock: HandClock) -> None:
        self.clock = clock

    def answer(
        self, question: AskInfo | AskLog, _frames: object = None, **_view: object
    ) -> list[bytes]:
        """Answer after a while."""
        self.clock.now_us += question.request
        return [str(question.request).encode()]


def asking(
    clock: HandClock | None = None,
) -> tuple[QueryQueue, Callable[..., Message | None]]:
    """Return questions, and how to ask one of a peer that takes a time. [µs]"""
    clock = clock or HandClock()
    waiting = QueryQueue(
        Slow(clock),
        Slow(clock),
        None,
        rule=ReadingRule(None, None, operators=None, clock=clock),
        balance_of=lambda account: STAKE.most * (account == ANN.public_key),
        counts=Counts(),
        clock=clock,
    )

    def ask(peer: bytes, took_us: int, **origin) -> Message | None:
        question = AskInfo(request=took_us)
        return waiting.ask(peer, question, [encode(question)], **origin)

    return waiting, ask
