"""The queue for a seller's frames that belong to no running sale: anybody can send them.

They wait in lanes, by the number of frames that their connection has sent (see `tangleway.turns`).
In a *crowd* of waiting frames, each connection has room for only one, and the seller rests after
those of connections that have sent many.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from itertools import count

from tangleway.limits import WAITING_FRAMES
from tangleway.runtime.clock import Clock, pass_turns, physics_s
from tangleway.turns import CROWD, REST_FACTOR, YOUNG_GROUP_MAX, Lanes, RequestCounts

FRAME_S = 0.01
"""Longest time for which a frame keeps the seller busy; beyond it, the seller has waited itself.
[real s]"""

FRAMES_AT_ONCE = 4
"""Number of frames of a crowd after which other tasks run."""


@dataclass(slots=True)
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
        self._lanes: Lanes[_Frame] = Lanes(WAITING_FRAMES.most, is_ranked=True)
        self._sent = RequestCounts()
        self._latest_of: dict[bytes, _Frame] = {}
        self._has_frames = asyncio.Event()

    @property
    def is_crowded(self) -> bool:
        """Whether more frames wait than in ordinary trade."""
        return len(self._lanes) > CROWD

    def put(self, peer: bytes, content: bytes) -> None:
        """Add a connection's frame, or drop it; buyers repeat their requests."""
        if self.is_crowded and (waiting := self._latest_of.get(peer)) is not None:
            if content != waiting.content:  # An honest buyer repeats a request that waits.
                self._sent.add(peer)
                waiting.content = content  # A dialogue's newer message replaces its older ones.
            return

        frame = self._latest_of[peer] = _Frame(peer, content, self._sent.add(peer))
        if (dropped := self._lanes.put(frame.group, frame)) is not None:
            self._remove(dropped)
        self._has_frames.set()

    async def serve(self, process: Callable[[bytes, bytes], Awaitable[None]]) -> None:
        """Call `process` with each frame's connection and content, until cancelled."""
        served = count()
        while True:
            await self._has_frames.wait()
            while self._lanes:
                frame, began_s = self._lanes.take(), physics_s(self._clock)
                self._remove(frame)
                await process(frame.peer, frame.content)

                took_s = min(physics_s(self._clock) - began_s, FRAME_S)
                if took_s and frame.group > YOUNG_GROUP_MAX and self.is_crowded:
                    await self._clock.sleep(REST_FACTOR * took_s)
                elif not self.is_crowded or next(served) % FRAMES_AT_ONCE == 0:
                    await pass_turns(1)
            self._has_frames.clear()

    def _remove(self, frame: _Frame) -> None:
        if self._latest_of.get(frame.peer) is frame:
            del self._latest_of[frame.peer]
