"""The queue for a seller's frames that belong to no running sale: anybody can send them.

They wait in lanes, by the number of frames that their connection has sent (see `tangleway.turns`).
In a *crowd* of waiting frames, each connection has room for only one, and the seller rests after
those of connections that have sent many.

When a flood begins, all its connections are as new as a customer's. Then only a *stake* sets them
apart, such as money or a parked car, and looking it up is less work than an offer. So in a crowd,
the seller first looks up the stakes of calls and acceptances. Frames with a stake wait in lanes
by the sender's balance, which take turns with the lane of all other calls. So a flood that spreads
its money over many keys does not get into the lane of a customer with a larger balance.
"""

import asyncio
import math
from bisect import bisect
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from itertools import count, islice
from typing import NamedTuple

from tangleway.limits import STAKE, STAKED_FRAMES, WAITING_FRAMES
from tangleway.runtime.clock import Clock, pass_turns, physics_s
from tangleway.turns import CROWD, REST_FACTOR, YOUNG_GROUP_MAX, Lanes, RequestCounts

FRAME_S = 0.01
"""Longest time for which a frame keeps the seller busy; beyond it, the seller has waited itself.
[real s]"""

FRAMES_AT_ONCE = 4
"""Number of frames of a crowd after which other tasks run."""

CALL_GROUP, ANSWER_GROUP = 1, 2
"""The groups of a buyer's first frame, and of its answer to the offer. Stakes have lower ones."""

LARGER_STAKES = (10 * STAKE.most, 100 * STAKE.most)
"""The balances from which a stake has another lane. Each lane takes turns from newcomers, so there
are only a few. [base units]"""

CHECKED_AT_ONCE = 8
"""Number of stakes that are looked up at the same time. The latest frames come first, because they
would wait longest."""

CHECK_S = 0.1
"""If these look-ups take longer, the node is slow, and other frames no longer yield to them.
[real s]"""

SALE_STEP_S = 0.5
"""How long a crowd's frames without a stake yield to a running sale after each of its frames. The
sale needs the journal and the node several times, and would wait for offers each time. [real s]"""


class Stake(NamedTuple):
    """What the sender of a frame has to lose."""

    owner: bytes
    """An account, or the stay of a parked car."""
    balance: int
    """The money in the sender's account. [base units]"""


@dataclass(slots=True, eq=False)
class _Frame:
    peer: bytes
    content: bytes
    group: int
    stake: bytes = b""  # its owner, while the frame waits in a lane for stakes


class WaitingFrames:
    """Passes the frames of strangers on, one at a time.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lanes: Lanes[_Frame] = Lanes(WAITING_FRAMES.most, rank=partial(max, CALL_GROUP))
        self._sent = RequestCounts()
        self._latest_of: dict[bytes, _Frame] = {}
        self._has_frames = asyncio.Event()
        self._unchecked: dict[_Frame, None] = {}  # a crowd's calls and answers, the oldest first
        self._has_unchecked = asyncio.Event()
        self._checking_until_s = self._selling_until_s = -math.inf
        self._frames_of_stake: Counter[bytes] = Counter()

    @property
    def is_crowded(self) -> bool:
        """Whether more frames wait than in ordinary trade."""
        return len(self._lanes) > CROWD

    def put(self, peer: bytes, content: bytes) -> None:
        """Add a connection's frame, or drop it; buyers repeat their requests."""
        if self.is_crowded and (waiting := self._latest_of.get(peer)) is not None:
            if content != waiting.content:  # An honest buyer repeats a request that waits.
                self._replace(waiting, content)
            elif waiting in self._unchecked:  # Newer connections must not keep it from its check.
                del self._unchecked[waiting]
                self._unchecked[waiting] = None
            return

        frame = self._latest_of[peer] = _Frame(peer, content, self._sent.add(peer))
        self._queue_check_if_new(frame)
        if (dropped := self._lanes.put(frame.group, frame)) is not None:
            self._forget(dropped)
        self._has_frames.set()

    def note_sale(self) -> None:
        """Record that a running sale has got a frame, and so needs time for its next steps."""
        self._selling_until_s = physics_s(self._clock) + SALE_STEP_S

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
                if took_s and self.is_crowded and self._should_rest_after(frame):
                    await self._clock.sleep(REST_FACTOR * took_s)
                elif not self.is_crowded or next(served) % FRAMES_AT_ONCE == 0:
                    await pass_turns(1)
            self._has_frames.clear()

    async def prefer_stakes(self, stake_of: Callable[[bytes], Awaitable[Stake | None]]) -> None:
        """Move a crowd's frames that have a stake to the lanes for stakes, until cancelled.

        Args:
            stake_of: Returns the stake that a frame's content proves, if any.
        """

        async def check(frame: _Frame) -> None:
            content = frame.content
            stake = await stake_of(content)
            if frame not in self._unchecked or frame.content is not content:
                return  # It was served or replaced meanwhile.

            del self._unchecked[frame]
            if stake is not None and self._frames_of_stake[stake.owner] < STAKED_FRAMES.most:
                self._move(frame, -bisect(LARGER_STAKES, stake.balance))
                frame.stake = stake.owner
                self._frames_of_stake[stake.owner] += 1

        while True:
            await self._has_unchecked.wait()
            while frames := list(islice(reversed(self._unchecked), CHECKED_AT_ONCE)):
                await asyncio.gather(*map(check, frames))
                self._checking_until_s = physics_s(self._clock) + CHECK_S
            self._has_unchecked.clear()

    def _should_rest_after(self, frame: _Frame) -> bool:
        """Return whether to rest: for look-ups or a sale, and after a busy connection's frame."""
        is_checking = bool(self._unchecked) and physics_s(self._clock) < self._checking_until_s
        is_selling = frame.group >= CALL_GROUP and physics_s(self._clock) < self._selling_until_s
        return is_checking or is_selling or frame.group > YOUNG_GROUP_MAX

    def _queue_check_if_new(self, frame: _Frame) -> None:
        if frame.group <= ANSWER_GROUP and self.is_crowded:
            self._unchecked[frame] = None
            self._has_unchecked.set()
        else:
            self._unchecked.pop(frame, None)

    def _replace(self, waiting: _Frame, content: bytes) -> None:
        """Let a connection's newer message wait instead of its older one."""
        self._release_stake(waiting)
        waiting.content = content
        self._move(waiting, self._sent.add(waiting.peer))
        self._queue_check_if_new(waiting)

    def _move(self, frame: _Frame, group: int) -> None:
        self._lanes.move(frame, source=frame.group, target=group)
        frame.group = group

    def _release_stake(self, frame: _Frame) -> None:
        stake, frame.stake = frame.stake, b""
        if (others := self._frames_of_stake.pop(stake, 0) - 1) > 0:
            self._frames_of_stake[stake] = others

    def _forget(self, frame: _Frame) -> None:
        """Forget a frame that has already left its lane."""
        self._unchecked.pop(frame, None)
        self._release_stake(frame)
        if self._latest_of.get(frame.peer) is frame:
            del self._latest_of[frame.peer]
