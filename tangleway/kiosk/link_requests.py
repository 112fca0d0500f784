"""Requests to link an id to a prepaid card, and the proof that the visitor holds that id.

An *id* names an RFID card, or a car that identifies itself. A request can come from anywhere, so
the next id at its outlet may be any driver's. The visitor proves it with the cable: after the id
was read, the request gets a *turn*, a few seconds at a random time that only its page shows. The
visitor plugs in again within the turn, and shows the id again.

After two turns in a row, the id is *proved*. Another id, or a cable outside the turn, begins the
proof again. The turns of different requests never overlap, so no request disturbs another one, and
none gains from another visitor's proof.
"""

import secrets
from collections.abc import Collection, Mapping
from itertools import count, islice

import msgspec

from ledger_core.units import US_PER_S
from tangleway.kiosk.sales import PLUG_SLACK_US
from tangleway.runtime import Clock

LINK_S = 60.0
"""How long a visitor may take to show the id, and to confirm it once it is proved. [real s]"""

TURN_US = 15 * US_PER_S
"""The length of a turn, and the shortest wait for it: enough to plug in, or to pull out. [µs]"""

TURNS = 2
"""The number of turns that prove an id."""

TURN_CHOICES = 5
"""The number of free times from which a turn is drawn; with more, visitors would wait longer."""


class LinkRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A visitor's request to link an id at an outlet. Times are µs since the Unix epoch."""

    payer: str
    """The visitor's prepaid card."""
    seller: str
    place: str
    daily_limit: int
    until_us: int
    """When the request expires."""
    by_cable: bool
    """Whether the visitor could be anywhere. Otherwise the caller knows that they are there, and
    turns are only needed if it is unclear whose id was read."""

    id_hash: str = ""
    """The hash of the id that was read; empty before that."""
    is_car: bool = False
    """Whether it was read from a car, not from a card."""
    read_us: int = 0
    """When it was last read with a new cable."""
    turns_left: int = TURNS
    """The number of turns that the proof still needs."""
    turn_us: int = 0
    """When the next turn begins."""

    @property
    def is_proved(self) -> bool:
        return not self.turns_left


class LinkRequests:
    """The open requests. A prepaid card has at most one.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._by_payer: dict[str, LinkRequest] = {}

    def add(self, payer: str, *, seller: str, place: str, daily_limit: int, by_cable: bool) -> None:
        now_us = self._clock.now_us()
        self._by_payer = {
            key: each for key, each in self._by_payer.items() if now_us < each.until_us
        }
        self._by_payer[payer] = LinkRequest(
            payer=payer,
            seller=seller,
            place=place,
            daily_limit=daily_limit,
            until_us=_expiry_us(now_us),
            by_cable=by_cable,
        )

    def remove(self, payer: str) -> None:
        del self._by_payer[payer]

    def at(self, seller: str, places: Collection[str]) -> list[LinkRequest]:
        """Return the open requests at some outlets of a site."""
        now_us = self._clock.now_us()
        return [
            each
            for each in self._by_payer.values()
            if each.seller == seller and each.place in places and now_us < each.until_us
        ]

    def note_read(
        self,
        id_hash: str,
        *,
        seller: str,
        cables: Mapping[str, int],
        owner: str,
        is_car: bool,
    ) -> bool:
        """Advance the requests at the outlets to which an id may belong; return if there are any.

        Args:
            cables: For each such outlet, when its cable was plugged in; 0 if that is unknown.
            owner: The prepaid card that pays for the id; empty if there is none. Only this card
                can link the id again, to change its limit.
        """
        requests = [each for each in self.at(seller, cables) if owner in {"", each.payer}]
        is_clear = len(requests) == len(cables) == 1
        for request in requests:
            plugged_us = cables[request.place]
            if id_hash != request.id_hash:
                is_vouched_for = is_clear and not request.by_cable and not request.id_hash
                turns_left = 0 if owner or is_vouched_for else TURNS
            elif request.is_proved or plugged_us <= request.read_us + PLUG_SLACK_US:
                continue  # The same id with the same cable says nothing new.
            elif request.turn_us <= plugged_us < request.turn_us + TURN_US:
                turns_left = request.turns_left - 1
            else:
                turns_left = TURNS

            now_us = self._clock.now_us()
            turn_us = self._draw_turn(request) if turns_left else 0
            self._by_payer[request.payer] = msgspec.structs.replace(
                request,
                id_hash=id_hash,
                is_car=is_car,
                read_us=now_us,
                turns_left=turns_left,
                turn_us=turn_us,
                until_us=_expiry_us(max(now_us, turn_us + TURN_US)),
            )
        return bool(requests)

    def _draw_turn(self, request: LinkRequest) -> int:
        """Return the start of a request's next turn. [µs since the Unix epoch]

        The wait differs from the one before, so that a steady rhythm of attempts proves nothing.
        """
        now_us, last_wait_us = self._clock.now_us(), request.turn_us - request.read_us
        others = self.at(request.seller, [request.place])
        taken = [each.turn_us for each in others if each.payer != request.payer]
        free = (
            now_us + wait_us
            for wait_us in count(TURN_US, TURN_US)
            if abs(wait_us - last_wait_us) > TURN_US // 2
            and all(abs(now_us + wait_us - each) >= TURN_US for each in taken)
        )
        return secrets.choice(list(islice(free, TURN_CHOICES)))


def _expiry_us(since_us: int) -> int:
    return since_us + int(LINK_S * US_PER_S)
