"""Requests to link an id to a prepaid card.

An *id* names an RFID card, or a car that identifies itself. A visitor asks for a link at an outlet,
*shows* the id there (holds up the card, or plugs in the car), and confirms that it is theirs.

A request can come from anywhere, so a stranger's request gets the next id, too. Therefore the
visitor's page *calls* for the id at random moments, and only a visitor who has it can answer: see
`PresenceCheck`. No visitor may take another driver's id for their own, either: a request ends if
two ids are read for it.
"""

from collections.abc import Collection
from secrets import SystemRandom

import msgspec

from ledger_core.units import US_PER_S
from tangleway.runtime import Clock

LINK_S = 60.0
"""How long a visitor may take to show the id for the first time, and to confirm it. [real s]"""

ANSWERS_NEEDED = 2
"""Number of calls that a visitor must answer. To pay, nobody has to show an id three times."""

CARD_CALL_US = 12 * US_PER_S
"""How long a call for a card lasts. [µs]"""

CAR_CALL_US = 40 * US_PER_S
"""How long a call for a car lasts: its cable is pulled and plugged in. [µs]"""

CAR_ID_DELAY_US = 30 * US_PER_S
"""How long after the end of a call a car may send its id, if its cable has come in time. [µs]"""

PAUSE_MAX_CALLS = 2
"""The longest random pause before a call, in lengths of a call. So a showing by chance misses at
least half of the calls."""

SAME_SHOWING_US = 5 * US_PER_S
"""Readings within this time are one showing. It is also the shortest pause before a call. [µs]"""


class PresenceCheck:
    """Finds the one request whose visitor can show an id when told to, if there is one.

    Each call goes to a random half of the remaining requests. If the id is shown, only these
    remain; otherwise only the others. A showing between two calls ends all of them. So a visitor
    who follows the page is soon the only one, however many strangers have asked, and only answers
    from then on count.

    Args:
        payers: The prepaid cards of the requests.
        shown_us: When the id was first shown. [µs since the Unix epoch]
        pause_max_calls: See `PAUSE_MAX_CALLS`.
    """

    def __init__(
        self,
        payers: Collection[str],
        *,
        is_car: bool,
        shown_us: int,
        now_us: int,
        pause_max_calls: int = PAUSE_MAX_CALLS,
    ) -> None:
        self._remaining = set(payers)
        self._call_us = CAR_CALL_US if is_car else CARD_CALL_US
        self._pause_max_us = pause_max_calls * self._call_us
        self._delay_us = CAR_ID_DELAY_US if is_car else 0
        self._shown_us = shown_us
        self._answers = 0
        self._plan_call(after_us=now_us)

    @property
    def is_passed(self) -> bool:
        """Whether the only remaining request has answered enough calls."""
        return self._answers >= ANSWERS_NEEDED

    def remaining(self, now_us: int) -> Collection[str]:
        """Return the prepaid cards of the requests that have missed no call until now."""
        while self._remaining and now_us >= self._until_us + self._delay_us:
            self._remaining -= self._called
            self._plan_call(after_us=self._until_us + self._delay_us)
        return self._remaining

    def call_left_s(self, payer: str, now_us: int) -> int | None:
        """Return how long a request's call still lasts; None if its visitor has to wait. [s]"""
        is_called = payer in self.remaining(now_us) and payer in self._called
        if not is_called or not self._from_us <= now_us < self._until_us:
            return None
        return (self._until_us - now_us) // US_PER_S

    def record_showing(self, shown_us: int, *, now_us: int) -> None:
        """Record that the id was shown. [µs since the Unix epoch]"""
        if not self.remaining(now_us) or shown_us < self._shown_us + SAME_SHOWING_US:
            return
        self._remaining = self._called if self._from_us <= shown_us < self._until_us else set()
        self._answers += len(self._remaining) == 1
        self._shown_us = shown_us
        self._plan_call(after_us=now_us)

    def _plan_call(self, *, after_us: int) -> None:
        chance, half = SystemRandom(), (len(self._remaining) + 1) // 2
        self._called = set(chance.sample(list(self._remaining), half))
        pause_us = SAME_SHOWING_US + chance.randint(0, self._pause_max_us)
        self._from_us = after_us + pause_us
        self._until_us = self._from_us + self._call_us


class LinkRequest(msgspec.Struct, kw_only=True):
    """A visitor's request to link an id at an outlet."""

    payer: str
    """The visitor's prepaid card."""
    seller: str
    place: str
    daily_limit: int
    until_us: int
    """When the request expires, unless its `check` runs. [µs since the Unix epoch]"""
    is_present: bool
    """Whether the visitor is known to be at the outlet."""

    id_hash: str = ""
    """The hash of the id that was read; empty before that."""
    is_car: bool = False
    """Whether it was read from a car, not from a card."""
    read_us: int = 0
    """When it was read with the visitor present; 0 before that. [µs since the Unix epoch]"""
    check: PresenceCheck | None = None
    """Set while the visitor has to answer calls."""

    def is_open(self, now_us: int) -> bool:
        if self.check is not None:
            return self.payer in self.check.remaining(now_us)
        return now_us < self.until_us


class LinkRequests:
    """The open requests. A prepaid card has at most one.

    Args:
        clock: Real time.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._pause_max_calls = PAUSE_MAX_CALLS
        self._by_payer: dict[str, LinkRequest] = {}

    def call_without_pauses(self) -> None:
        """Make the calls as early as possible. This is only safe if no stranger can ask."""
        self._pause_max_calls = 0

    def add(
        self, payer: str, *, seller: str, place: str, daily_limit: int, is_present: bool
    ) -> None:
        now_us = self._clock.now_us()
        self._by_payer = {key: each for key, each in self._by_payer.items() if each.is_open(now_us)}
        self._by_payer[payer] = LinkRequest(
            payer=payer,
            seller=seller,
            place=place,
            daily_limit=daily_limit,
            until_us=self._expiry_us(),
            is_present=is_present,
        )

    def remove(self, payer: str) -> None:
        del self._by_payer[payer]

    def at(self, seller: str, places: Collection[str]) -> list[LinkRequest]:
        """Return the open requests at some outlets of a site."""
        now_us = self._clock.now_us()
        return [
            each
            for each in self._by_payer.values()
            if each.seller == seller and each.place in places and each.is_open(now_us)
        ]

    def record_id(
        self, requests: Collection[LinkRequest], id_hash: str, *, is_car: bool, shown_us: int
    ) -> None:
        """Record that an id was shown for open requests; it ends those that have another id.

        Args:
            shown_us: When the card was held up, or the car plugged in. [µs since the Unix epoch]
        """
        now_us = self._clock.now_us()
        checks = {each.check for each in requests if each.check and each.id_hash == id_hash}
        for check in checks:
            check.record_showing(shown_us, now_us=now_us)

        newcomers = []
        for each in requests:
            if each.id_hash not in {"", id_hash}:
                self.remove(each.payer)
            elif each.check is not None:
                if each.check.is_passed and each.is_open(now_us):
                    self._offer_id(each, id_hash, is_car=is_car)
            elif not each.is_present:
                newcomers.append(each)
            elif not each.id_hash:
                self._offer_id(each, id_hash, is_car=is_car)

        # One check at a time, or the same showings could answer the calls of two.
        if not any(check.remaining(now_us) for check in checks):
            check = PresenceCheck(
                [each.payer for each in newcomers],
                is_car=is_car,
                shown_us=shown_us,
                now_us=now_us,
                pause_max_calls=self._pause_max_calls,
            )
            for each in newcomers:
                each.id_hash, each.is_car, each.check = id_hash, is_car, check

    def _offer_id(self, request: LinkRequest, id_hash: str, *, is_car: bool) -> None:
        """Let a visitor who is at the outlet confirm an id."""
        request.id_hash, request.is_car = id_hash, is_car
        request.is_present, request.check = True, None
        request.read_us, request.until_us = self._clock.now_us(), self._expiry_us()

    def _expiry_us(self) -> int:
        return self._clock.now_us() + int(LINK_S * US_PER_S)
