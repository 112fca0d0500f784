"""The queue for a seller's frames that belong to no running sale: anybody can send them.

They wait in lanes, by the number of frames that their connection has sent (see `tangleway.turns`).
In a *crowd* of waiting frames, each connection has room for only one, and the seller rests after
those of connections that have sent many.

When a flood begins, a customer's call waits behind all its calls. So that the acceptance does not
wait behind all its acceptances too, the answers of buyers with money go to the first lane.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from itertools import count, islice

from tangleway.limits import WAITING_FRAMES
from tangleway.runtime.clock import Clock, pass_turns, physics_s
from tangleway.turns import CROWD, REST_FACTOR, YOUNG_GROUP_MAX, Lanes, RequestCounts

FRAME_S = 0.01
"""Longest time for which a frame keeps the seller busy; beyond it, the seller has waited itself.
[real s]"""

FRAMES_AT_ONCE = 4
"""Number of frames of a crowd after which other tasks run."""

CALL_GROUP, ANSWER_GROUP = 1, 2
"""The groups of a buyer's first frame, and of its answer to the offer."""

CHECKED_AT_ONCE = 8
"""Number of buyers whose money is looked up at the same time. The latest answers come first,
because they would wait longest."""


@dataclass(slots=True, eq=False)
class _Frame:
    peer: bytes
    content: bytes
    group: int


class WaitingFrames:
    """Passes the frames of strangers on, one at a time.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lanes: Lanes[_Frame] = Lanes(WAITING_FRAMES.most, rank=int)
        self._sent = RequestCounts()
        self._latest_of: dict[bytes, _Frame] = {}
        self._has_frames = asyncio.Event()
        self._unchecked: dict[_Frame, None] = {}  # the answers in a crowd, the oldest first
        self._has_unchecked = asyncio.Event()

    @property
    def is_crowded(self) -> bool:
        """Whether more frames wait than in ordinary trade."""
        return len(self._lanes) > CROWD

    def put(self, peer: bytes, content: bytes) -> None:
        """Add a connection's frame, or drop it; buyers repeat their requests."""
        if self.is_crowded and (waiting := self._latest_of.get(peer)) is not None:
            if content != waiting.content:  # An honest buyer repeats a request that waits.
                self._replace(waiting, content)
            return

        frame = self._latest_of[peer] = _Frame(peer, content, self._sent.add(peer))
        self._note_if_answer(frame)
        if (dropped := self._lanes.put(frame.group, frame)) is not None:
            self._forget(dropped)
        self._has_frames.set()

    async def serve(self, process: Callable[[bytes, bytes], Awaitable[None]]) -> None:
        """Call `process` with each frame's connection and content, until cancelled."""
        served = count()
        while True:
            await self._has_frames.wait()
            while self._lanes:
                frame, began_s = self._lanes.take(), physics_s(self._clock)
                self._forget(frame)
                await process(frame.peer, frame.content)

                took_s = min(physics_s(self._clock) - began_s, FRAME_S)
                if took_s and frame.group > YOUNG_GROUP_MAX and self.is_crowded:
                    await self._clock.sleep(REST_FACTOR * took_s)
                elif not self.is_crowded or next(served) % FRAMES_AT_ONCE == 0:
                    await pass_turns(1)
            self._has_frames.clear()

    async def prefer_buyers(self, has_money: Callable[[bytes], Awaitable[bool]]) -> None:
        """Move the answers whose content `has_money` to the first lane, until cancelled."""

        async def check(frame: _Frame) -> None:
            is_preferred = await has_money(frame.content)
            if is_preferred and frame in self._unchecked:  # It may have been served meanwhile.
                self._move(frame, CALL_GROUP)
            self._unchecked.pop(frame, None)

        while True:
            await self._has_unchecked.wait()
            while frames := list(islice(reversed(self._unchecked), CHECKED_AT_ONCE)):
                await asyncio.gather(*map(check, frames))
            self._has_unchecked.clear()

    def _note_if_answer(self, frame: _Frame) -> None:
        if frame.group == ANSWER_GROUP and self.is_crowded:
            self._unchecked[frame] = None
            self._has_unchecked.set()
        else:
            self._unchecked.pop(frame, None)

    def _replace(self, waiting: _Frame, content: bytes) -> None:
        """Let a connection's newer message wait instead of its older one."""
        waiting.content = content
        self._move(waiting, self._sent.add(waiting.peer))
        self._note_if_answer(waiting)

    def _move(self, frame: _Frame, group: int) -> None:
        self._lanes.move(frame, source=frame.group, target=group)
        frame.group = group

    def _forget(self, frame: _Frame) -> None:
        """Forget a frame that has already left its lane."""
        self._unchecked.pop(frame, None)
        if self._latest_of.get(frame.peer) is frame:
            del self._latest_of[frame.peer]
