"""A node that lies, for scenarios: it keeps a correct ledger, but answers clients wrongly.

It can stop business, but it cannot cheat: what it has not signed proves nothing, and what it has
signed can be used against it. Its current misdeeds are a set of names from `MISDEEDS`.
"""

from collections.abc import Set as AbstractSet
from hashlib import sha256
from random import Random
from typing import Any

from ledger_core import Checkpoint, KeyPair, Note, NoteFormatError, sign_checkpoint
from ledger_core.units import US_PER_S
from tangleway.node.protocol import (
    History,
    HoldState,
    Message,
    TransactionState,
    decode_reply,
    encode,
)
from tangleway.node.server import Node, PendingSubmission

MISDEEDS = {
    "silent": "answers nobody",
    "late": "answers seconds later",
    "disordered": "sends verdicts and answers in the wrong order",
    "drops": "ignores submitted records",
    "withholds": "publishes no events",
    "denies": "denies that holds and payments exist",
    "forks": "signs another history for one validator",
}
"""The possible misdeeds, by their name in a scenario."""

LATE_S = 3.0
"""Delay of late answers: less than the clients' time-outs. [s]"""

DISORDER_S = 1.0
"""Longest delay between answers that are sent in a random order. [s]"""


NOTE_FRAME = 2
"""Index of the frame that contains the signed note, in the message of an event."""


class FalseNode(Node):
    """A node that works like any other node, but lies on request.

    Args:
        given: Positional arguments of `Node`.
        deeds: The node's current misdeeds, names of `MISDEEDS`; the caller may change the set at
            any time.
        chance: Random generator for the order of answers.
        named: Keyword arguments of `Node`.
    """

    def __init__(
        self,
        *given: Any,  # noqa: ANN401 (as the node has them)
        deeds: AbstractSet[str],
        chance: Random,
        **named: Any,  # noqa: ANN401
    ) -> None:
        super().__init__(*given, **named)
        self._deeds = deeds
        self._chance = chance
        self._delayed: list[tuple[int, Message]] = []

    def receive(self, message: Message, sender: bytes = b"", address: str = "") -> Message | None:
        """Process a request, or ignore it."""
        if "silent" in self._deeds:
            return None
        reply = super().receive(message, sender, address)
        if reply is not None and "denies" in self._deeds:
            reply = denied(reply)
        if reply is None or not self._draw_lateness_us():
            return reply
        self._delay([reply])
        return None

    def answer(self) -> list[Message]:
        """Return the answers that are due."""
        return self._delay_and_take_due(super().answer())

    async def judge_batch(self) -> list[Message]:
        """Process the next batch, and return the answers that are due."""
        return self._delay_and_take_due(await super().judge_batch())

    def finish_batch(self) -> list[Message]:
        """Finish the batch; return its events, or none if the node withholds them."""
        return self._unless_withheld(super().finish_batch())

    def take_events(self) -> list[Message]:
        """Return the events about checkpoints, or none if the node withholds them."""
        return self._unless_withheld(super().take_events())

    def _submit(self, submission: PendingSubmission, sender: bytes) -> Message | None:
        return None if "drops" in self._deeds else super()._submit(submission, sender)

    def _unless_withheld(self, events: list[Message]) -> list[Message]:
        return [] if self._deeds & {"withholds", "silent"} else events

    def _delay_and_take_due(self, replies: list[Message]) -> list[Message]:
        """Delay new replies if necessary, and return all that are due; a silent node sends none."""
        if "silent" in self._deeds:
            return []
        self._delay([denied(reply) for reply in replies] if "denies" in self._deeds else replies)
        now_us = self._clock()
        due = sorted(
            (reply for reply in self._delayed if reply[0] <= now_us), key=lambda reply: reply[0]
        )
        self._delayed = [reply for reply in self._delayed if reply[0] > now_us]
        return [reply for _, reply in due]

    def _delay(self, replies: list[Message]) -> None:
        self._delayed += [(self._clock() + self._draw_lateness_us(), reply) for reply in replies]

    def _draw_lateness_us(self) -> int:
        late_s = LATE_S if "late" in self._deeds else 0.0
        if "disordered" in self._deeds:
            late_s += self._chance.uniform(0.0, DISORDER_S)
        return round(late_s * US_PER_S)


def denied(reply: Message) -> Message:
    """Change a reply to deny that the record, hold or history exists.

    Args:
        reply: The peer, and the reply's frames.
    """
    peer, header = reply[:2]
    match decode_reply(header):
        case HoldState(request=request):
            return [peer, encode(HoldState(request=request, position=-1))]
        case TransactionState(request=request):
            return [peer, encode(TransactionState(request=request, position=-1))]
        case History(request=request):
            return [peer, encode(History(request=request, positions=(), at_us=())), b""]
    return reply


def forked(event: Message, key_pair: KeyPair) -> Message:
    """Change an event to show another history, and sign it with the log's own key.

    Args:
        event: The event's frames.
        key_pair: The log's keys.
    """
    try:
        true = Checkpoint.parse(Note.parse(event[NOTE_FRAME]).text)
    except NoteFormatError:
        return event
    root = sha256(b"another history" + true.root).digest()
    false = sign_checkpoint(key_pair, Checkpoint(true.origin, true.size, root))
    return [*event[:NOTE_FRAME], false.encode()]
