"""The cars inside a car park: their bays, paid time, debts, and whether they may leave.

A stay begins when the entry has opened and ends when the car has left. It is paid in one or more
dialogues: if one ends while the car stays, the stay continues without an agreement, as a debt. A
car inside can always pay and leave: the next dialogue contains the debt as a fee, and time that is
already paid, such as the rest of a started hour, is not charged again.

Everything is saved in the agent's journal, so a restart forgets no car. Times are real times that
advance steadily (see `SteadyTime`): setting a clock creates no debt.

A car is known by the account that pays for it, so a buyer with a new account for each trip is a new
car each time. Anti-passback is hard or soft, as in access control: hard refuses, soft lets the car
pass and reports it. Neither ever changes a price.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from enum import StrEnum

import msgspec

from ledger_core.units import US_PER_S
from parking_agent.car_parks.whereabouts import StayWhereabouts
from parking_agent.errors import PassbackError
from parking_agent.plates import Plate
from parking_agent.policy import FREE, LATE_S
from tangleway.negotiation import (
    AnyReason,
    Cause,
    DialogueEnd,
    ElementKind,
    Explanation,
    Tariff,
    Terms,
    Usage,
    beyond,
)
from tangleway.negotiation.long_tariffs import LongTariff, for_agreement, joined, with_credit
from tangleway.negotiation.messages import NO_BAY as NO_BAY
from tangleway.runtime import Journal, JournalNotes
from tangleway.runtime.journal.note_kinds import NoteKind, forget_damaged

# --- cars inside

NOT_ENTERED = Explanation(
    "this car has not entered: check which car is at the exit", Cause.NOT_ENTERED
)
"""The refusal of an unrecorded car under hard anti-passback."""


class Passback(StrEnum):
    """The rule for cars that enter twice, or leave without having entered."""

    SOFT = "soft"
    """The car passes, and is reported."""
    HARD = "hard"
    """The car does not pass, and is reported."""


LEAVES_FREELY = frozenset({DialogueEnd.SETTLED, DialogueEnd.RELEASED})
"""Ends after which the exit opens: paid, or nothing due."""

FAILED_BY_US = frozenset({DialogueEnd.RECLAIMED})
"""Ends that are the car park's own fault: it did not collect the money on hold."""


def may_leave(end: DialogueEnd | None, *, lost_registers: bool, opens_on_fault: bool) -> bool:
    """Return whether a car that is inside may leave.

    Args:
        end: How its dialogue has ended.
        lost_registers: Whether the car park has lost its record of the car's time.
        opens_on_fault: Whether the exit opens if the car park itself is at fault.
    """
    is_our_fault = lost_registers or end in FAILED_BY_US
    return end in LEAVES_FREELY or (opens_on_fault and is_our_fault)


class AntiPassback:
    """The cars inside, and the rule for cars that enter twice or leave without having entered."""

    def __init__(self, rule: Passback, *, is_lenient: Callable[[], bool] = lambda: False) -> None:
        self._rule = rule
        self._is_lenient = is_lenient
        self._cars: dict[bytes, bytes] = {}
        self.double_entries = 0
        """Cars that entered, or wanted to, while they were inside."""
        self.exits_without_entry = 0
        """Number of cars that have left, or wanted to leave, without a recorded entry."""

    @property
    def is_hard(self) -> bool:
        """Whether cars are refused. They are not while the records are known to lack some."""
        return self._rule is Passback.HARD and not self._is_lenient()

    def check_entry(self, car: bytes, dialogue: bytes) -> str:
        """Return the problem with a car that wants to enter, or an empty text.

        Raises:
            PassbackError: The car is inside already, and the rule is `Passback.HARD`.
        """
        if self._cars.get(car, dialogue) == dialogue:
            return ""
        self.double_entries += 1
        return self._raise_if_passback_is_hard(
            "this car is already inside: let it leave before it enters again"
        )

    def enter(self, car: bytes, dialogue: bytes) -> None:
        """Record that a car is inside; the latest stay counts."""
        self._cars[car] = dialogue

    def check_exit(self, car: bytes, dialogue: bytes) -> str:
        """Return the problem with a car that wants to leave, or an empty text.

        Raises:
            PassbackError: The car never entered, and the site's rule is `hard`.
        """
        if car in self._cars:
            return ""
        self.exits_without_entry += 1
        return self._raise_if_passback_is_hard(NOT_ENTERED)

    def leave(self, car: bytes, dialogue: bytes) -> None:
        """Record that a stay is over; a newer stay of the same car continues."""
        if self._cars.get(car) == dialogue:
            del self._cars[car]

    @property
    def report(self) -> dict[str, object]:
        """Return the telemetry, ready for JSON."""
        return {
            "inside": len(self._cars),
            "double_entries": self.double_entries,
            "exits_without_entry": self.exits_without_entry,
        }

    def _raise_if_passback_is_hard(self, complaint: AnyReason) -> str:
        if self.is_hard:
            raise PassbackError(complaint)
        return str(complaint)


# --- payments and debts of each car


BEGAN_NOTE = NoteKind("parking_began", int, if_damaged=forget_damaged)
"""Name of the journal entry that contains when this car park began to record its cars. [µs since
1970]"""


ONLINE_EVERY_S = 30
"""Interval at which a car park with cars inside saves that it is online. [real s]"""

OUTAGE_BILLED_S = 600
"""How much booked time is billed during an outage of the car park. A restart gives no free time,
but after a longer outage nobody knows since when a driver has waited at the exit. [simulated s]"""

AHEAD_S = 86_400
"""How much future time a payment may cover. Without this limit, a payment that has reached a
tariff's maximum would cover all future time; a car that stays for days makes a new agreement each
day. [simulated s]"""

LEFT_MAX = 1_000
"""Maximum number of cars that are remembered after they have left. Otherwise, their last dialogues
could be mistaken for dialogues of cars inside. This number is enough, since a car park never has
more open dialogues."""

NAMES_MAX = 8
"""Maximum number of dialogues that are remembered for a car's stay. The car can name any of them to
identify its stay."""


class LostTicket(msgspec.Struct, kw_only=True):
    """What a lost ticket has beyond the record of a stay; see `lost_tickets`."""

    pays_for: bytes | None = None
    """The stay of the only car for which it opens the exit; None if it opens for any car."""
    has_cost_money: bool = False
    """Whether its buyer has paid anything. If not, it is void once it has no dialogue or pass."""


class ParkedCar(StayWhereabouts, kw_only=True):
    """A car's stay, from the entry until some time after the exit, with its open agreement.

    Each dialogue that pays for time changes `paid`, `paid_until_us` and `booked_until_us`. After
    the exit, the record is kept for a while (`LEFT_MAX`), and at least until `promised` is paid.
    """

    stay: bytes
    """The dialogue in which the car entered, which identifies the stay, 16 bytes."""
    car: bytes
    """The account that has paid for the car last. The payment of a promise counts only once the car
    has left."""
    bay: str
    """The car's bay; empty if unknown."""
    tariff: Tariff
    """The tariff of the stay."""
    since_us: int
    """When the car entered. [µs since 1970]"""
    paid_until_us: int
    """The end of the paid time. [µs since 1970]"""
    booked_until_us: int
    """The end of the booked time; after that, the car overstays. [µs since 1970]"""
    is_open_ended: bool = False
    """Whether its driver has booked no time, and pays at the exit; see `open_ended_tariff`."""
    seen_inside_us: int = 0
    """When the car has last booked more time or entered again; 0 if never. [µs since 1970]"""
    priced_s: int = LATE_S
    """How long after the entry `tariff` contains the price of each hour. [simulated s]"""
    rates_from_us: int = 0
    """The arrival for which `tariff` was computed, by the clock that prices follow; 0 if that is
    `since_us`. Later prices must continue from the same moment. [µs since 1970]"""
    entry_account: bytes = b""
    """The account that has paid for the entry; empty if unknown."""
    card: str = ""
    """For staff: the `CarDetails.card` that has paid for the entry."""
    plate: Plate | None = None
    """The plate that the entry has read; None if it has read none, or the car has been gone for
    some time."""
    paid: int = 0
    """The amount that the car has paid or signed a voucher for. [base units]"""
    names: tuple[bytes, ...] = ()
    """The latest dialogues about the stay."""
    credited: tuple[bytes, ...] = ()
    """The latest dialogues whose payments are in `paid`, even if they have not ended yet."""
    billed_in: bytes = b""
    """The dialogue that bills the stay, until its payment is recorded here; otherwise empty."""
    counts_from_us: int = 0
    """When the latest dialogue began to count the car's time. [µs since 1970]"""
    unbilled_us: int = 0
    """Parking time that is not in any bill yet: how long the car took to accept the latest offer
    and to start paying. The car owes this time. [µs]"""
    recorded_until_us: int = 0
    """The end of the time that the stay's sales have in the accounts; 0 if there is no such sale,
    or a release before 0.9.0 has made it. [µs since 1970]"""
    excused_us: int = 0
    """Parking time that costs nothing, because the car could not have left. [µs]"""
    queued_us: int = 0
    """The part of `excused_us` during which a queue has blocked the exit. [µs]"""
    pass_paid_in: bytes = b""
    """The latest dialogue whose payment has given the car a pass; empty if none has."""
    promised: int = 0
    """What the car owed when it left or may have left, and has yet to pay: the node was offline, or
    it has left on another's payment. [base units]"""
    promised_us: int = 0
    """How much parking time a promise pays for, if the stay continues. [µs]"""
    ticket: LostTicket | None = None
    """Set if this record is no car, but a lost ticket."""
    restore_discount: int = 0
    """How much less than usual its lost ticket costs after a restore; 0 once that is listed for
    staff. [base units]"""

    @property
    def pays_for(self) -> bytes | None:
        """The other stay whose car this record lets out; see `LostTicket.pays_for`."""
        return None if self.ticket is None else self.ticket.pays_for

    @property
    def is_void(self) -> bool:
        """Whether the record ends with its dialogue: no car has entered, or a ticket is unpaid."""
        is_unpaid_ticket = self.ticket is not None and not self.ticket.has_cost_money
        return not (self.is_out or self.exit_by_us) and (is_unpaid_ticket or not self.is_in)

    @property
    def bill_ends_us(self) -> int | None:
        """Until when the dialogue in `billed_in` may count; None for no end. [µs since 1970]

        A car that was seen leaving has no running bill. If it is inside after all, it pays the rest
        at the exit.
        """
        if self.seen_leaving_us is not None:
            return self.seen_leaving_us
        return self.may_have_left_us if self.is_presumed_gone else None

    def unrecorded_from_us(self, now_us: int) -> int:
        """Return from when the stay's time is in no sale of the accounts. [µs since 1970]"""
        if self.recorded_until_us or not self.paid:
            return self.recorded_until_us or self.since_us
        return min(now_us, self.paid_until_us)

    @property
    def priced_from_us(self) -> int:
        """When the car would have entered if all of its time were billed. [µs since 1970]"""
        return self.since_us + self.excused_us

    def note(self, dialogue: bytes) -> None:
        """Add a dialogue about this stay."""
        if dialogue not in self.names:
            self.names = (*self.names, dialogue)[-NAMES_MAX:]


PARKED_NOTE = NoteKind("parked/", ParkedCar, encoding="msgpack")
"""Prefix of the name of the journal entry for a car that is inside. The stay's id follows."""


def usage_of(elapsed_s: float, booked_s: float) -> Usage:
    """Return the usage of a stay, divided into booked time and overstay. [simulated s]"""
    elapsed = max(0, math.floor(elapsed_s))
    booked = max(0, math.floor(booked_s))
    return Usage(time_s=min(elapsed, booked), idle_s=max(0, elapsed - booked))


def covered_s(tariff: Tariff, amount: int, *, booked_s: float, elapsed_s: float) -> int:
    """Return how much of a stay is paid, counted from its start. [simulated s]

    A started hour that was paid is covered completely, even if less time was booked. So a car that
    makes a new agreement during this hour does not pay for the hour again.

    For example, each started hour costs 1 token, and a car has booked 30 minutes and paid 1 token.
    After 20 minutes, 60 minutes are covered, although minute 31 would have been overstay.

    Args:
        amount: The amount paid. [base units]
        booked_s: The booked length of the stay; later time may have another price. [simulated s]
        elapsed_s: The length of the stay so far. [simulated s]
    """
    longest_s = max(0, math.floor(elapsed_s)) + AHEAD_S
    paid_s = _paid_s(tariff, amount, booked_s=booked_s, longest_s=longest_s)
    if elapsed_s > booked_s or paid_s < math.floor(booked_s):
        return paid_s
    # The booked time is paid and not over. Its price may buy more time at the rate for booked time.
    booked_amount = tariff.cost(usage_of(booked_s, booked_s))
    return max(paid_s, _paid_s(tariff, booked_amount, booked_s=longest_s, longest_s=longest_s))


def _paid_s(tariff: Tariff, amount: int, *, booked_s: float, longest_s: int) -> int:
    """Return the longest stay that costs at most an amount. [simulated s]"""
    low_s = 0
    high_s = longest_s
    while low_s < high_s:  # More time never costs less, so the last paid second can be searched.
        middle_s = (low_s + high_s + 1) // 2
        if tariff.cost(usage_of(middle_s, booked_s)) <= amount:
            low_s = middle_s
        else:
            high_s = middle_s - 1
    return low_s


def tariff_for_more_time(tariff: Tariff, *, paid: int) -> Tariff:
    """Return a tariff for more time, without the fees that the stay has already paid.

    Args:
        tariff: The tariff of the stay.
        paid: The amount paid so far. [base units]
    """
    kinds = {ElementKind.TIME, ElementKind.PARKING_TIME}
    elements = tuple(each for each in tariff.elements if each.kind in kinds)
    maximum = None if tariff.maximum is None else max(0, tariff.maximum - paid)
    return Tariff(elements=elements or (FREE,), maximum=maximum)


class Debt(msgspec.Struct, frozen=True, kw_only=True):
    """The amount that a car inside the car park owes now."""

    amount: int
    """The amount. [base units]"""
    paid_until_us: int
    """The time until which the stay is paid once the car has paid this debt. [µs since 1970]"""
    tariff: Tariff
    """The price of the time after `paid_until_us`."""
    paid: int = 0
    """`ParkedCar.paid` at that time: a later payment includes this debt. [base units]"""


class UsualPrices(msgspec.Struct, frozen=True, kw_only=True):
    """The car park's prices for a stay that has outlasted its agreed tariff."""

    tariff: Tariff
    """The prices, counted from the entry."""
    from_s: int
    """The length of stay from which they apply. Up to there, the agreed tariff does.
    [simulated s]"""
    until_s: float
    """The length of stay up to which the next agreement needs them. [simulated s]"""


def debt_of(
    parked: ParkedCar, now_us: int, *, speed: float, usual: UsualPrices | None = None
) -> Debt:
    """Return a car's current debt: the price of its complete stay, minus what it has paid.

    There are three cases:

    - A car that has left owes only what it has promised.
    - If prices change during the stay (bands, a minimum, or `usual`), the whole stay is priced from
      the entry, and the payments are subtracted: see `_debt_by_length`.
    - If prices are constant, only the time after `paid_until_us` is priced, without the fees that
      are already paid. Paying this debt also covers the rest of a started hour.

    Args:
        now_us: The current time. [µs since 1970]
        speed: Simulated seconds in a real second.
        usual: The prices that follow the agreed tariff, if they depend on the time of day.
    """
    story_s_per_us = speed / US_PER_S
    if parked.has_left:
        return promised_debt(parked, now_us)

    if usual is not None or _depends_on_length(parked.tariff):
        return _debt_by_length(parked, now_us, story_s_per_us=story_s_per_us, usual=usual)

    tariff = tariff_for_more_time(parked.tariff, paid=parked.paid) if parked.paid else parked.tariff
    owed_s = (now_us - parked.paid_until_us) * story_s_per_us
    if owed_s <= 0 and parked.paid:
        return Debt(amount=0, paid_until_us=parked.paid_until_us, tariff=tariff, paid=parked.paid)

    booked_s = (parked.booked_until_us - parked.paid_until_us) * story_s_per_us
    amount = tariff.cost(usage_of(owed_s, booked_s))
    bought_s = covered_s(tariff, amount, booked_s=booked_s, elapsed_s=owed_s)
    until_us = parked.paid_until_us + round(bought_s / story_s_per_us)
    return Debt(
        amount=amount,
        paid_until_us=max(now_us, until_us),
        tariff=tariff_for_more_time(parked.tariff, paid=parked.paid + amount),
        paid=parked.paid,
    )


def _depends_on_length(tariff: Tariff) -> bool:
    """Return whether the price of further time depends on how long the car has stayed."""
    if any(not element.is_always for element in tariff.elements):
        return True
    # A minimum can end within a step. But earlier overstay must not be priced as booked time.
    return tariff.minimum > 0 and not tariff.price(ElementKind.PARKING_TIME)


def promised_debt(parked: ParkedCar, now_us: int) -> Debt:
    """Return what a car has promised, without any further time."""
    free = Tariff(elements=(FREE,))
    return Debt(amount=parked.promised, paid_until_us=now_us, tariff=free, paid=parked.paid)


def _debt_by_length(
    parked: ParkedCar, now_us: int, *, story_s_per_us: float, usual: UsualPrices | None
) -> Debt:
    """Return a car's current debt if its price depends on the length of the complete stay.

    Bands, maximums and free minutes continue from where they were, however often the car makes a
    new agreement.
    """
    # At least a second, so that the fees that are due at once are not in the rest again.
    stayed_s = max(1.0, (now_us - parked.priced_from_us) * story_s_per_us)
    booked_s = (parked.booked_until_us - parked.priced_from_us) * story_s_per_us
    if usual is None:
        tariff = LongTariff.of(parked.tariff)
        cost = tariff.cost(usage_of(stayed_s, booked_s))
    else:
        tariff = LongTariff.of(usual.tariff)
        if stayed_s < usual.from_s:
            tariff = joined(parked.tariff, tariff, at_s=usual.from_s)
        cost = _cost_with_usual_prices(usual, parked.tariff, stayed_s=stayed_s, booked_s=booked_s)

    amount = max(0, cost - parked.paid)
    until_s = math.inf if usual is None else usual.until_s
    rest = beyond(_without_late_prices(tariff, until_s), math.floor(stayed_s))
    if tariff.minimum:  # It may pay for more time than has passed.
        used = msgspec.structs.replace(tariff, minimum=0).cost(usage_of(stayed_s, booked_s))
        rest = with_credit(rest, tariff.minimum - used) if used < tariff.minimum else rest
    rest = for_agreement(rest)
    if rest.maximum is not None:
        rest = msgspec.structs.replace(rest, maximum=max(0, rest.maximum - parked.paid - amount))
    # The rest counts from now, even if more time is paid: that time is free in it.
    return Debt(amount=amount, paid_until_us=now_us, tariff=rest, paid=parked.paid)


def _without_late_prices(tariff: Tariff, until_s: float) -> Tariff:
    """Return a tariff without the prices that begin after the next agreement. [simulated s]"""
    elements = tuple(each for each in tariff.elements if each.begins_s < until_s)
    return msgspec.structs.replace(tariff, elements=elements or (FREE,))


def _cost_with_usual_prices(
    usual: UsualPrices, agreed: Tariff, *, stayed_s: float, booked_s: float
) -> int:
    """Return the cost of a stay at the agreed prices, and then at the usual ones. [base units]"""
    agreed_s = min(stayed_s, usual.from_s)
    usual_until_then = usual.tariff.cost(usage_of(agreed_s, booked_s))
    usual_until_now = usual.tariff.cost(usage_of(stayed_s, booked_s))
    cost = agreed.cost(usage_of(agreed_s, booked_s)) + usual_until_now - usual_until_then
    return cost if agreed.maximum is None else min(cost, agreed.maximum)


def excuse_outage(parked: ParkedCar, *, from_us: int, until_us: int, speed: float) -> None:
    """Take an outage of the car park out of a stay, because nobody could let the car out.

    Args:
        from_us: The start of the outage. [µs since 1970]
        until_us: Its end. [µs since 1970]
        speed: Simulated seconds in a real second.
    """
    outage_us = max(0, until_us - from_us)
    booked_us = max(0, parked.booked_until_us - from_us)
    excused_us = outage_us - min(outage_us, booked_us, round(OUTAGE_BILLED_S / speed * US_PER_S))
    excuse_time(parked, excused_us, pass_us=outage_us)


def excuse_time(parked: ParkedCar, excused_us: int, *, pass_us: int) -> None:
    """Make some time of a stay free.

    Args:
        pass_us: How much longer the car's pass lasts, if it has one. [µs]
    """
    parked.excused_us += excused_us
    parked.paid_until_us += excused_us
    parked.booked_until_us += excused_us
    parked.counts_from_us += excused_us
    parked.note_delay(pass_us=pass_us)


class UnknownExit(msgspec.Struct, kw_only=True):
    """A vehicle that has left without ending a stay."""

    at_us: int
    """When it has left. [µs since 1970]"""
    is_paid: bool = False
    """Whether it had a lost ticket, which has paid the debt of whichever car it was."""
    stay: bytes = b""
    """The stay whose car it probably was; empty if it may have been any."""
    is_by_hand: bool = False
    """Whether staff have opened the exit for it."""
    named: bytes = b""
    """The stay that staff have ended for it, perhaps wrongly; empty if it was surely another."""


class SiteRecord(msgspec.Struct, kw_only=True):
    """What a car park saves besides its cars."""

    online_us: int | None = None
    """When the car park has last saved that it is online; None if it never has. [µs since 1970]"""
    restored_at_us: int = 0
    """The latest restore from a backup that the stays allow for; 0 if none. [µs since 1970]"""
    restore_discounts: dict[int, int] = {}
    """The `ParkedCar.restore_discount` of each car that has left, by the time of its exit."""
    unknown_exits: list[UnknownExit] = msgspec.field(default_factory=list, name="exits")
    """Those that staff have yet to check, the earliest first."""
    strangers_us: list[int] = []
    """When each car was noticed that has entered on another's payment and has no stay yet, the
    earliest first. [µs since 1970]"""
    stranger_plates: dict[int, Plate] = {}
    """The plates that the entry has read of these cars, by the same times."""
    dismissed_us: set[int] = set()
    """The times of the unknown exits and strangers that staff need not check. [µs since 1970]"""
    emptied_us: dict[str, int] = {}
    """Since when each bay is empty whose car may only be moving, by name. [µs since 1970]"""
    paid_twice: dict[bytes, int] = {}
    """The agreements to refund, because a lost ticket has paid their time too, or their car has
    never entered: the highest refund by dialogue. [base units]"""


SITE_NOTE = NoteKind("parking_site", SiteRecord)
"""Name of the journal entry that contains the `SiteRecord`."""


class StayBook:
    """The cars that are inside the car park, saved in the journal.

    Args:
        journal: The journal. With None, nothing is saved, and a restart forgets the cars.
    """

    def __init__(self, journal: Journal | None) -> None:
        self._journal = journal
        self._cars: dict[bytes, ParkedCar] = {}
        self.site = SiteRecord()
        """Saved by `save_all`."""
        self.began_us = 0
        """When the car park began to save stays. Every car that has entered since then has a saved
        stay. [µs since 1970]"""

    async def load(self, now_us: int) -> None:
        """Load the cars from the journal.

        Args:
            now_us: The current time. [µs since 1970]

        Raises:
            DamagedError: A journal entry is damaged.
        """
        self.began_us = now_us
        if self._journal is None:
            return
        began = await self._journal.notes(BEGAN_NOTE)
        if not began:
            await JournalNotes(self._journal, BEGAN_NOTE).set("", now_us)
        self.began_us = BEGAN_NOTE.among(began).get("", self.began_us)

        self.site = await JournalNotes(self._journal, SITE_NOTE).get() or self.site
        for parked in (await JournalNotes(self._journal, PARKED_NOTE).all()).values():
            self._cars[parked.stay] = parked

    def __iter__(self) -> Iterator[ParkedCar]:
        """Return the cars that are inside or wait at the entry."""
        return iter([each for each in self._cars.values() if not each.is_out])

    @property
    def records(self) -> list[ParkedCar]:
        """All stays that are remembered, even if their cars have left."""
        return list(self._cars.values())

    def find(self, dialogue: bytes) -> ParkedCar | None:
        """Return the car of a dialogue, even if it has just left."""
        cars = (each for each in self._cars.values() if dialogue in {each.stay, *each.names})
        return next(cars, None)

    def of_dialogue(self, dialogue: bytes) -> ParkedCar | None:
        """Return the record whose time a dialogue has counted; None for a new dialogue.

        Unlike `find`, this ignores the number of a lost ticket, which its buyer chooses freely.
        """
        parked = self.find(dialogue)
        is_number = parked is not None and parked.ticket and dialogue not in parked.names
        return None if is_number else parked

    def with_plate(self, plate: Plate | None) -> list[ParkedCar]:
        """Return the cars with a plate, even if they have just left; or else with a similar one."""
        if plate is None:
            return []
        same = [each for each in self._cars.values() if each.plate == plate]
        return same or [each for each in self._cars.values() if plate.resembles(each.plate)]

    @property
    def departed_with_traces(self) -> list[ParkedCar]:
        """The cars that have left, but whose plates are still known or whose stays may resume."""
        return [
            each
            for each in self._cars.values()
            if each.has_left and (each.plate or each.is_word_unconfirmed or each.is_marked_gone)
        ]

    def latest_of(self, account: bytes) -> ParkedCar | None:
        """Return an account's latest stay, if its car may still be inside."""
        cars = (each for each in self._cars.values() if each.car == account and each.is_in)
        latest = max(cars, key=lambda each: each.since_us, default=None)
        return latest if latest is not None and latest.may_be_inside else None

    def last_left(self, car: bytes) -> ParkedCar | None:
        """Return the latest stay of a car that has left.

        This is None if the car's account still has a car inside, or if no car of the account has
        ever left.
        """
        cars = [each for each in self._cars.values() if car in {each.car, each.entry_account}]
        if not all(each.is_out for each in cars):
            return None
        return max(cars, key=lambda each: each.left_us, default=None)

    @property
    def last_exit_us(self) -> int:
        """When the exit has last opened for a car's pass; 0 if never. [µs since 1970]"""
        return max((each.left_us for each in self._cars.values()), default=0)

    @property
    def promises(self) -> list[ParkedCar]:
        """The cars that have left, or may leave, but still owe the amount that they have signed."""
        return [each for each in self._cars.values() if each.promised]

    @property
    def with_open_bill(self) -> list[ParkedCar]:
        """The cars whose latest payment is not recorded yet, even if they have left."""
        return [each for each in self._cars.values() if each.billed_in]

    @property
    def presumed_gone(self) -> list[ParkedCar]:
        """The cars whose stays have ended by a guess, and that may still be inside."""
        return [each for each in self._cars.values() if each.is_presumed_gone]

    @property
    def unconfirmed_departures(self) -> list[ParkedCar]:
        """The cars whose stays have ended, but that staff should look for."""
        return [each for each in self._cars.values() if each.needs_confirmation]

    @property
    def second_openings(self) -> list[ParkedCar]:
        """The cars whose stays have ended, and for which the exit opens once more."""
        ended = (each for each in self._cars.values() if each.is_out)
        return [each for each in ended if each.is_passing or each.exit_by_us]

    def add(self, parked: ParkedCar) -> None:
        """Add a car without saving it yet."""
        self._cars[parked.stay] = parked

    async def save(self, parked: ParkedCar) -> None:
        """Save a car's state; when this returns, it survives a crash."""
        self.add(parked)
        if self._journal is not None:
            name = PARKED_NOTE + parked.stay.hex()
            await self._journal.note(name, PARKED_NOTE.pack(parked))
        if len(self._cars) <= LEFT_MAX:
            return
        gone = (car for car in self._cars.values() if car.has_left and not car.is_marked_gone)
        departed = [car for car in gone if not (car.promised or car.needs_confirmation)]
        for car in departed[:-LEFT_MAX]:
            await self.forget(car)

    async def save_all(self, cars: Iterable[ParkedCar]) -> None:
        """Save `site` and the state of some cars, in one step."""
        if self._journal is None:
            return
        changes = SITE_NOTE.change("", self.site)
        changes |= {PARKED_NOTE + car.stay.hex(): PARKED_NOTE.pack(car) for car in cars}
        await self._journal.note_all(changes)

    async def forget(self, parked: ParkedCar) -> None:
        """Forget a car that never entered, or left long ago."""
        self._cars.pop(parked.stay, None)
        if self._journal is not None:
            await self._journal.note(PARKED_NOTE + parked.stay.hex(), None)


def record_paid_time(
    parked: ParkedCar, terms: Terms, *, amount: int, from_us: int, elapsed_s: float, speed: float
) -> None:
    """Record which part of a stay was paid in a dialogue that has ended.

    Args:
        amount: The amount paid. [base units]
        from_us: The start of the paid time. [µs since 1970]
        elapsed_s: The time since then. [simulated s]
        speed: Simulated seconds in a real second.
    """
    booked_s = terms.limits.time_s_max
    if amount < terms.tariff.cost(Usage()):
        # The fee that was due at once is not paid, so the debt is unchanged. Each voucher covers
        # that fee: a smaller amount comes from a buyer that has closed its hold itself.
        return

    bought_s = covered_s(terms.tariff, amount, booked_s=booked_s, elapsed_s=elapsed_s)
    parked.paid += amount
    parked.promised = 0  # The fee has included that debt.
    if amount and parked.ticket is not None:
        parked.ticket.has_cost_money = True
    parked.paid_until_us = from_us + round(bought_s / speed * US_PER_S) - parked.unbilled_us
    parked.booked_until_us = from_us + round(booked_s / speed * US_PER_S)
