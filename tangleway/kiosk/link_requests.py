"""Requests to link an id to a prepaid card, and the proof that the visitor holds that id.

An *id* names an RFID card, or a car that identifies itself. A request can come from anywhere, so
the next id at its outlet may be any driver's. The visitor proves it with the cable: after the id
was read, the request gets a *turn*, a few seconds at a random time that only its page shows. The
visitor plugs in again within the turn, and shows the id again.

After two turns in a row, the id is *proved*. Another id, or a cable outside the turn, begins the
proof again. The turns of different requests never overlap, so no request disturbs another one, and
none gains from another visitor's proof. Requests of cards with more money draw their turns first,
because cards that are nearly empty cost next to nothing.
"""

import secrets
from collections.abc import Collection, Iterable, Mapping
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
    balance: int = 0
    """What the prepaid card held when the visitor asked. [base units]"""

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


class _FreeTurns:
    """The turns at one outlet that begin a whole number of turn lengths from now, and are free.

    Args:
        taken_us: The starts of the turns that other requests keep. [µs since the Unix epoch]
    """

    def __init__(self, now_us: int, taken_us: Iterable[int]) -> None:
        self._now_us = now_us
        overlapped: set[int] = set()
        for start_us in taken_us:
            turns, rest_us = divmod(start_us - now_us, TURN_US)
            overlapped.update((turns, turns + 1) if rest_us else (turns,))
        self._later_waits_us = (each * TURN_US for each in count(1) if each not in overlapped)
        # One more than the choices, because `draw` may leave one out.
        self._next_waits_us = list(islice(self._later_waits_us, TURN_CHOICES + 1))

    def draw(self, request: LinkRequest) -> int:
        """Take a request's next turn, and return its start. [µs since the Unix epoch]

        The wait differs from the one before, so that a steady rhythm of attempts proves nothing.
        """
        last_wait_us = request.turn_us - request.read_us
        waits_us = [each for each in self._next_waits_us if abs(each - last_wait_us) > TURN_US // 2]
        wait_us = secrets.choice(waits_us[:TURN_CHOICES])
        self._next_waits_us.remove(wait_us)
        self._next_waits_us.append(next(self._later_waits_us))
        return self._now_us + wait_us


class LinkRequests:
    """The open requests. A prepaid card has at most one.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._by_payer: dict[str, LinkRequest] = {}

    def add(
        self, payer: str, *, seller: str, place: str, daily_limit: int, by_cable: bool, balance: int
    ) -> None:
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
            balance=balance,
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
        turns_left_of: dict[str, int] = {}  # by payer, for the requests that advance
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
            turns_left_of[request.payer] = turns_left

        for place in cables:
            self._advance(self.at(seller, [place]), turns_left_of, id_hash=id_hash, is_car=is_car)
        return bool(requests)

    def _advance(
        self,
        at_outlet: list[LinkRequest],
        turns_left_of: Mapping[str, int],
        *,
        id_hash: str,
        is_car: bool,
    ) -> None:
        """Record an id in the requests that `turns_left_of` names, and draw their next turns."""
        now_us = self._clock.now_us()
        advancing = [each for each in at_outlet if each.payer in turns_left_of]
        kept_us = [each.turn_us for each in at_outlet if each.payer not in turns_left_of]
        free = _FreeTurns(now_us, kept_us)

        for request in sorted(advancing, key=lambda each: -each.balance):
            turns_left = turns_left_of[request.payer]
            turn_us = free.draw(request) if turns_left else 0
            self._by_payer[request.payer] = msgspec.structs.replace(
                request,
                id_hash=id_hash,
                is_car=is_car,
                read_us=now_us,
                turns_left=turns_left,
                turn_us=turn_us,
                until_us=_expiry_us(max(now_us, turn_us + TURN_US)),
            )


def _expiry_us(since_us: int) -> int:
    return since_us + int(LINK_S * US_PER_S)
