"""Taps the two places that all messages of all services pass: sending and receiving.

There, dishonest agents change what they send, faults strike, and drivers handle their cables. The
tap records what reaches honest agents.
"""

import asyncio
from collections import Counter, deque
from contextlib import ExitStack
from typing import Any

from tangleway.negotiation import Body, Meter
from tangleway.negotiation.dialogue import Dialogue
from tests.harm_search.cables import CableHandling
from tests.harm_search.dishonesty import Dishonesty, wrap
from tests.harm_search.faults import Faults

MESSAGES_MAX, MESSAGES_WINDOW_S = 500, 20.0
"""How many messages honest agents receive at most, and within which time [s]. More mean that two
agents answer each other without end."""


class EndlessDialogueError(Exception):
    """Two agents answer each other without end."""


class Wiretap:
    """The tap of one play.

    Args:
        dishonesty: Decides what dishonest agents send.
        faults: Strike when honest agents send.
        cables: Handles the cables of all cars; None if the scene's people do that.
    """

    def __init__(
        self, dishonesty: Dishonesty, faults: Faults, cables: CableHandling | None
    ) -> None:
        self._dishonesty, self._faults, self._cables = dishonesty, faults, cables
        self.received: Counter[str] = Counter()
        """Messages and changed values of dishonest agents that have reached honest ones."""
        self.steps: set[str] = set()
        """State transitions of honest agents, with the message that caused each."""
        self.is_endless = False
        """Whether the play was stopped because two agents answered each other without end."""
        self._received_s: deque[float] = deque(maxlen=MESSAGES_MAX)
        self._sent: dict[tuple[bytes, bytes, int], list[str]] = {}
        """The message type and the changed values, by sender, dialogue and message number."""

    def install(self, stack: ExitStack) -> None:
        """Tap all dialogues until the stack is closed."""
        stack.enter_context(wrap(Dialogue, "_send", self._send))
        stack.enter_context(wrap(Dialogue, "receive", self._receive))

    def _send(self, original: Any, dialogue: Dialogue, body: Body, *more: Any, **named: Any) -> Any:
        name, memory = self._dishonesty.name_of(dialogue), dialogue.memory
        if name in self._dishonesty.dishonest:
            honest, (body, values) = body, self._dishonesty.changed(dialogue, body)
            key = (dialogue._key_pair.public_key, memory.dialogue, memory.sent)
            self._sent[key] = [f"{name} sends.{body.performative}", *values]
        else:
            honest = body
            self._faults.message_sent(name, body.performative)

        sent = original(dialogue, body, *more, **named)
        if body is not honest and isinstance(body, Meter):  # The sender remembers its claim.
            memory.bill = type(memory.bill)(chunks=memory.bill.chunks[: body.index] + body.chunks)
        if self._cables is not None:
            self._cables.message_sent(name, dialogue, body)
        return sent

    def _receive(self, original: Any, dialogue: Dialogue, envelope: Any, now: Any) -> Any:
        is_honest = self._dishonesty.name_of(dialogue) not in self._dishonesty.dishonest
        if is_honest:
            self._count(envelope)

        before, memory, performative = dialogue.state, dialogue.memory, envelope.body.performative
        commands = original(dialogue, envelope, now)  # Raises if the message is not allowed.
        if self._cables is not None:
            self._cables.message_received(dialogue)

        if is_honest:
            step = f"{before}, {performative}, {memory.state}"
            self.steps.add(f"{memory.role} of {memory.service}: {step}")
        elif added := self._dishonesty.unasked(dialogue, f"after {performative}, also sends"):
            return dialogue._with_ended_if_over([*commands, dialogue._send(added, now)])
        return commands

    def _count(self, envelope: Any) -> None:
        key = (envelope.sender, envelope.dialogue, envelope.number)
        self.received.update(self._sent.get(key, ()))

        loop, times_s = asyncio.get_running_loop(), self._received_s
        times_s.append(loop.time())
        is_burst = len(times_s) == MESSAGES_MAX and times_s[-1] - times_s[0] < MESSAGES_WINDOW_S
        if is_burst and not self.is_endless:
            self.is_endless = True
            loop.stop()
