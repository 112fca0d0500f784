"""What a seller does when many buyers come at once, and anybody can send it frames.

Frames that belong to no running sale wait in `WaitingFrames`, where network addresses take turns
(see `tangleway.basics.turns`). `Admission` limits the agreements that follow from them.
"""

from collections import Counter as Tally
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from heapq import nlargest

from tangleway.basics.limits import BUYER_DIALOGUES, SELLER_DIALOGUES, WAITING_FRAMES
from tangleway.basics.turns import Lanes
from tangleway.negotiation import AnyReason, Cause, DialogueState, Explanation
from tangleway.runtime.clock import pass_turns
from tangleway.runtime.journal.journal import Journal
from tangleway.runtime.places.places import ReservationBook
from tangleway.runtime.sessions.offers import is_inside
from tangleway.runtime.sessions.seller.sale import SellerSession

CROWD = 32
"""More frames than this never wait in ordinary use."""

DIALOGUES_MAX = SELLER_DIALOGUES.most
"""Maximum number of agreements of one seller. No seller has that many cars nearby."""

DROPPED_MAX = 100
"""Maximum number of dialogues beyond `DIALOGUES_MAX`, because it takes a moment until dropped ones
have ended."""

BUYER_DIALOGUES_MAX = BUYER_DIALOGUES.most
"""Maximum number of agreements with one buyer before a delivery. Normally there is one, and
perhaps some others that are just ending. A kiosk may buy at all outlets at once."""


@dataclass(slots=True, eq=False)
class _Frame:
    peer: bytes
    content: bytes


class WaitingFrames:
    """The frames that wait for an answer. In a *crowd*, each connection has room for only one."""

    def __init__(self) -> None:
        self._lanes: Lanes[_Frame] = Lanes(WAITING_FRAMES.most)
        self._latest_of: dict[bytes, _Frame] = {}
        self.is_crowded = False
        """Whether more frames wait than in ordinary use."""
        self.is_empty = True

    def put(self, peer: bytes, content: bytes, *, address: str = "") -> None:
        """Add a connection's frame, or drop it; buyers repeat their requests."""
        if self.is_crowded and (waiting := self._latest_of.get(peer)) is not None:
            waiting.content = content
            return

        frame = _Frame(peer, content)
        self._latest_of[peer] = frame
        if (dropped := self._lanes.put(address, frame)) is not None:
            self._forget(dropped)
        self._count()

    async def serve(self, process: Callable[[bytes, bytes], Awaitable[None]]) -> None:
        """Call `process` with each frame's connection and content, until none is left."""
        while self._lanes:
            frame = self._lanes.take()
            self._forget(frame)
            self._count()
            await process(frame.peer, frame.content)
            await pass_turns(1)  # Running sales go on between any two frames.

    def _count(self) -> None:
        self.is_empty = not self._lanes
        self.is_crowded = len(self._lanes) > CROWD

    def _forget(self, frame: _Frame) -> None:
        if self._latest_of.get(frame.peer) is frame:
            del self._latest_of[frame.peer]


class Admission:
    """Decides who gets an agreement with a busy seller.

    Args:
        sales: The seller's open sales; a view that follows their changes.
    """

    def __init__(
        self, sales: Collection[SellerSession], reservations: ReservationBook, journal: Journal
    ) -> None:
        self._sales = sales
        self._reservations = reservations
        self._journal = journal

    async def why_not_in_crowd(self, offered: DialogueState) -> AnyReason:
        """Return why a buyer must wait for the end of a crowd; empty if it can pay, or need not."""
        terms = offered.terms
        if terms is None or not terms.service.on_hold:
            return ""
        if await is_inside(offered.call, self._journal):
            return ""
        if await self._reservations.is_funded(terms, permit=offered.permit):
            return ""
        return Explanation(
            "too many buyers are waiting: ask again when your account can pay", Cause.ASK_AGAIN
        )

    def spared_peers(self) -> list[bytes]:
        """Return the connections that a full socket keeps: those of sales with money on hold."""
        return [sale.memory.peer for sale in self._sales if sale.memory.hold_until_us]

    def make_room_or_refuse(self, buyer: bytes, peer: bytes) -> AnyReason:
        """Make room for a buyer's next agreement; return why that is impossible, or else empty.

        Keys cost nothing, but a connection costs its handshake: several keys on one connection
        count as one buyer.
        """
        memories = (sale.memory for sale in self._sales)
        undelivered = [each for each in memories if not (each.bill.chunks or each.opened)]
        of_key = sum(memory.partner == buyer for memory in undelivered)
        of_connection = sum(memory.peer == peer for memory in undelivered)
        if max(of_key, of_connection) >= BUYER_DIALOGUES_MAX:
            return "this buyer has too many agreements: use or cancel one"
        if len(self._sales) >= DIALOGUES_MAX and not self._make_room():
            return Explanation("too many buyers are waiting: ask again", Cause.ASK_AGAIN)
        return ""

    def _make_room(self) -> bool:
        """Drop agreements without reserved money; return whether there is room for another.

        Those of buyers that are known to have money go last. Among the others, the busiest
        connection loses its oldest one: honest buyers use a connection for each dialogue.
        """
        staying = [sale for sale in self._sales if not sale.is_dropped]
        unsecured = [sale for sale in staying if sale.is_unsecured]
        of_peer = Tally(sale.memory.peer for sale in unsecured)

        def dispensability(sale: SellerSession) -> tuple[bool, int]:
            has_money = self._reservations.is_expected(sale.memory.dialogue)
            return not has_money, of_peer[sale.memory.peer]

        excess = len(staying) + 1 - DIALOGUES_MAX
        for sale in nlargest(excess, unsecured, key=dispensability):
            sale.drop()
        return len(unsecured) >= excess and len(self._sales) < DIALOGUES_MAX + DROPPED_MAX
