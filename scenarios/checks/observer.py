"""Measures privacy: a simulated observer tries to find out which car made each anonymous trip.

A *trip* is paid from a new account, which the car funds either directly or with tokens from a till.
A *day* is a chain of trips that the observer attributes to one car. A *clue* is the reason for a
guess; the result counts the correct guesses by clue.

The observer knows more than a real attacker: the whole ledger, all messages on the broker, every
seller's journal, and each car's own account. It tries three methods in turn:

1. Direct links: a payment between the trip's account and the car's, or a message of the car on the
   broker that names the trip's account or one of its dialogues. One link identifies a whole day.
2. Timing: a car may reveal itself by an event at a constant interval from its day, such as its last
   message two seconds after its last payment. The observer tries each kind of event with many
   intervals (*shifts*), and keeps the assignment with the smallest mean error (*misfit*).
3. If even that misfit exceeds `SURE`: a car that bought tokens at the moment when a trip exchanged
   some. Without such a car, the guess from step 2 remains.

Some event always fits best by chance, so compare a result with `Linked.by_guessing`, not with zero.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import median

import msgspec

from ledger_core import Kind
from scenarios.checks.evidence import LedgerRecord, RunEvidence
from tangleway.negotiation import Role

AT_ONCE_US = 500_000
"""A car may buy tokens while other tokens are exchanged for a trip. If at most this much time is
between the two events, they count as simultaneous. [µs]"""

JUST_BOUGHT = "a purchase of trip tokens at the same time"
"""The clue that the result names if an observer recognized a car by the time at which it bought
trip tokens."""

SURE = 0.1
"""An observer guesses which car made which trips, using only the times of the trips. It trusts its
guess if the mean error is at most this share of the mean time between two cars."""

SHIFTS_MAX = 200
"""Maximum number of time differences that are tried for each kind of event: enough for any
scenario, and still fast."""


class Linked(msgspec.Struct, frozen=True, kw_only=True):
    """How many trips an observer has assigned to the right car."""

    way: str
    """How the trips were paid for: `direct` from the car's account, or with tokens from a
    `till`."""
    trips: int
    """Number of trips with their own account."""
    linked: int
    """Number of trips that were assigned to the right car."""
    cars: int
    """Number of possible cars."""
    by: dict[str, int] = {}
    """Number of correct assignments by clue."""
    has_broker: bool = False
    """Whether the run has recorded the broker's messages, so that the observer could read them,
    too."""

    @property
    def way_in_words(self) -> str:
        """How the trips were paid for, as part of a sentence."""
        return "through a till" if self.way == "till" else "by the car itself"

    @property
    def by_guessing(self) -> float:
        """Expected number of correct assignments by chance."""
        return self.trips / max(1, self.cars)

    @property
    def sentence(self) -> str:
        """The result as a sentence."""
        clue = max(self.by, key=self.by.__getitem__, default="")
        known = "ledger, broker" if self.has_broker else "the ledger"
        return (
            f"{self.trips} trips were paid {self.way_in_words}. With {known} and all sellers'"
            f" journals, an observer can assign {self.linked} of them to one of the {self.cars}"
            f" cars{f', mostly by {clue}' if clue else ''}; guessing assigns"
            f" {self.by_guessing:.0f}"
        )


def together(found: Iterable[Linked]) -> tuple[Linked, ...]:
    """Return the combined results of several runs of a scenario, by kind of funding."""
    by_way: dict[str, list[Linked]] = defaultdict(list)
    for result in found:
        by_way[result.way].append(result)
    return tuple(
        Linked(
            way=way,
            trips=sum(result.trips for result in results),
            linked=sum(result.linked for result in results),
            cars=max(result.cars for result in results),
            by=dict(sum((Counter(result.by) for result in results), Counter())),
            has_broker=any(result.has_broker for result in results),
        )
        for way, results in by_way.items()
    )


@dataclass(slots=True)
class _Trip:
    """The visible data of a trip."""

    key: str
    """The account that paid for the trip."""
    from_us: int
    """Time of the trip's first payment. [µs]"""
    until_us: int
    """Time of the trip's last payment. [µs]"""
    exchanged_us: list[int] = field(default_factory=list)
    """Times at which the trip's account received money for tokens, or paid for tokens with the
    money left in it. [µs]"""
    sellers: tuple[str, ...] = ()
    """The sellers that were paid during the trip, in order."""
    dialogues: frozenset[str] = frozenset()
    """Ids of the purchases during the trip."""


_Guess = tuple[str, str]
"""A car, and the clue that led to it."""


def linked_trips(evidence: RunEvidence) -> tuple[Linked, ...]:
    """Return how many anonymous trips an observer can assign to cars, by way of payment.

    Args:
        evidence: All data that the run has left behind.
    """
    observer = _Observer(evidence)
    guesses = observer.guesses()

    found = []
    for way in ("direct", "till"):
        trips = [
            key for key in observer.trips if (key in observer.funded_by_till) is (way == "till")
        ]
        if trips:
            correct = Counter(
                guesses[key][1] for key in trips if guesses[key][0] == observer.truth[key]
            )
            cars = len({observer.truth[key] for key in trips})
            found.append(
                Linked(
                    way=way,
                    trips=len(trips),
                    linked=correct.total(),
                    cars=cars,
                    by=dict(correct),
                    has_broker=bool(evidence.overheard),
                )
            )
    return tuple(found)


class _Observer:
    """An observer of a run that tries to find out which car has made which trip.

    Args:
        evidence: All data that the run has left behind.
    """

    def __init__(self, evidence: RunEvidence) -> None:
        # An agent's own account is listed first; any further ones belong to its trips.
        own_keys: dict[str, str] = {}
        for account in evidence.accounts:
            own_keys.setdefault(account.agent, account.key)
        self._owners = {key: agent for agent, key in own_keys.items()}
        self.truth = {
            account.key: account.agent
            for account in evidence.accounts
            if account.key not in self._owners
        }
        """The true car of each trip, to evaluate the guesses. The observer itself only uses which
        accounts are trips and which agents are cars."""

        self._tills = {key for key, agent in self._owners.items() if agent in evidence.tills}
        self._transfers = [record for record in evidence.records if record.kind is Kind.TRANSFER]
        self.trips = {trip.key: trip for trip in self._visible_trips(evidence)}
        """Trips by account, as the observer sees them."""
        self.funded_by_till = {key for key, trip in self.trips.items() if trip.exchanged_us}
        """Trips that were funded with tokens."""
        self._event_times_us = self._events_of_cars(evidence)
        self._directly_linked = dict(self._direct_links(evidence))

    def guesses(self) -> Mapping[str, _Guess]:
        """Return the observer's guess for each trip."""
        days = self._chain_into_days()
        found: dict[str, _Guess] = {}
        for day in days:
            # A car that is linked to one trip is assumed to have made all trips of the day.
            known = [
                self._directly_linked[trip.key] for trip in day if trip.key in self._directly_linked
            ]
            found |= {
                trip.key: self._directly_linked.get(trip.key, known[0]) for trip in day if known
            }

        # A day is identified by the account of its first trip.
        unknown = [day for day in days if day[0].key not in found]
        misfit, by_time = self._assign_by_time(unknown, {car for car, _ in found.values()})
        for day in unknown:
            guess = by_time.get(day[0].key, ("", ""))
            if misfit > SURE:
                buyers = (self._car_that_just_bought(trip) for trip in day)
                guess = next(((car, JUST_BOUGHT) for car in buyers if car), guess)
            found |= {trip.key: guess for trip in day}
        return found

    def _visible_trips(self, evidence: RunEvidence) -> Iterator[_Trip]:
        """Yield what the ledger and the sellers show about each trip."""
        funded = {record.target for record in self._transfers}
        records: dict[str, list[LedgerRecord]] = defaultdict(list)
        for record in evidence.records:
            if record.target not in self._tills:
                records[record.issuer].append(record)

        sales = defaultdict(list)
        for side in sorted(evidence.sides, key=lambda side: side.opened_at_us):
            if side.role is Role.SELLER:
                sales[side.partner].append(side)

        exchanged = defaultdict(list)
        for record in self._transfers:
            if record.issuer in self._tills:
                exchanged[record.target].append(record.at_us)
            elif record.target in self._tills:
                exchanged[record.issuer].append(record.at_us)

        for key in self.truth:
            if key in funded:
                # A trip that was only funded by its car, and bought nothing, has no visible time.
                times = [record.at_us for record in records[key]] or exchanged[key] or [0]
                yield _Trip(
                    key=key,
                    from_us=min(times),
                    until_us=max(times),
                    exchanged_us=exchanged[key],
                    sellers=tuple(side.agent for side in sales[key]),
                    dialogues=frozenset(side.dialogue for side in sales[key]),
                )

    def _events_of_cars(self, evidence: RunEvidence) -> Mapping[str, Mapping[str, list[int]]]:
        """Return the times of each car's visible events, by kind. [µs]"""
        events: dict[str, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
        cars = set(self.truth.values())
        for record in self._transfers:
            if record.target in self._tills and (car := self._owners.get(record.issuer)) in cars:
                events["a purchase of trip tokens"][car].append(record.at_us)
        for word in evidence.overheard:
            if word.agent in cars:
                events["messages on the broker"][word.agent].append(word.at_us)
        return events

    def _direct_links(self, evidence: RunEvidence) -> Iterator[tuple[str, _Guess]]:
        """Yield the trips with a direct link to their car."""
        cars = set(self.truth.values())
        trip_of = dict[str, str]()
        for trip in self.trips.values():
            trip_of |= dict.fromkeys((trip.key, *trip.dialogues), trip.key)
        for word in evidence.overheard:
            if word.agent in cars:
                for value in word.fields.values():
                    if isinstance(value, str) and value in trip_of:
                        yield trip_of[value], (word.agent, "a message on the broker")
        for record in self._transfers:
            for trip_key, other in ((record.issuer, record.target), (record.target, record.issuer)):
                if trip_key in self.trips and self._owners.get(other) in cars:
                    yield trip_key, (self._owners[other], "a payment between the two")

    def _car_that_just_bought(self, trip: _Trip) -> str:
        """Return the car that bought tokens when this trip exchanged some with a till.

        Return the closest in time if several cars did, and an empty text if none did.
        """
        bought = self._event_times_us.get("a purchase of trip tokens", {})
        gaps = [
            (abs(paid_us - bought_us), car)
            for car, times in bought.items()
            for bought_us in times
            for paid_us in trip.exchanged_us
            if abs(paid_us - bought_us) <= AT_ONCE_US
        ]
        return min(gaps, default=(0, ""))[1]

    def _chain_into_days(self) -> list[list[_Trip]]:
        """Return the trips in groups; each group was probably made by one car in one day.

        Trips are joined if the time between them is usual for known cars.
        """
        usual_gaps_us = self._usual_gaps()
        funded_by_till = [self.trips[key] for key in self.funded_by_till]
        candidates = sorted(
            (abs(after.from_us - before.until_us - usual_gaps_us[sellers]), before.key, after.key)
            for before in funded_by_till
            for after in funded_by_till
            if before.until_us < after.from_us and before.sellers and after.sellers
            if (sellers := (before.sellers[-1], after.sellers[0])) in usual_gaps_us
        )

        # The best pairs are joined first; a trip gets at most one successor and one predecessor.
        following: dict[str, str] = {}
        for _, before, after in candidates:
            if before not in following and after not in following.values():
                following[before] = after

        days = []
        for key in self.trips:
            if key not in following.values():
                day = [self.trips[key]]
                while key := following.get(key, ""):
                    day.append(self.trips[key])
                days.append(day)
        return days

    def _usual_gaps(self) -> dict[tuple[str, str], float]:
        """Return the median time between two trips of a directly linked car. [µs]

        The key is the last seller of the earlier trip, and the first seller of the later one.
        """
        by_car = defaultdict(list)
        for key, (car, _) in self._directly_linked.items():
            by_car[car].append(self.trips[key])
        gaps = defaultdict(list)
        for trips in by_car.values():
            for before, after in pairwise(sorted(trips, key=lambda trip: trip.from_us)):
                if before.sellers and after.sellers:
                    sellers = before.sellers[-1], after.sellers[0]
                    gaps[sellers].append(after.from_us - before.until_us)
        return {sellers: median(gap_us) for sellers, gap_us in gaps.items()}

    def _assign_by_time(
        self, days: Sequence[Sequence[_Trip]], taken: set[str]
    ) -> tuple[float, dict[str, _Guess]]:
        """Assign days to cars by each kind of event in turn; return the assignment that fits best.

        Args:
            days: Trips in groups, see `_chain_into_days`.
            taken: Cars that are assigned already.

        Returns:
            The misfit, see `_assign_at_best_shift`, and the guess for each day.
        """
        begins = {day[0].key: day[0].from_us for day in days}
        ends = {day[0].key: day[-1].until_us for day in days}
        best_misfit = float("inf")
        found = dict[str, _Guess]()

        for event, by_car in self._event_times_us.items():
            free = {car: times for car, times in by_car.items() if car not in taken}
            for first_or_last in (min, max):
                at_us = {car: first_or_last(times) for car, times in free.items()}
                for moments in (begins, ends):
                    misfit, pairs = _assign_at_best_shift(moments, at_us)
                    if misfit < best_misfit:
                        best_misfit = misfit
                        found = {key: (car, f"the time of {event}") for key, car in pairs.items()}
        return best_misfit, found


def _assign_at_best_shift(
    days: Mapping[str, int], cars: Mapping[str, int]
) -> tuple[float, dict[str, str]]:
    """Assign days to cars so that the time from day to event is nearly the same for all pairs.

    That time, the shift, is unknown. Some pair of a day and a car must be right, so the differences
    of such pairs are tried.

    Args:
        days: The time of each day's first or last payment. [µs]
        cars: The time of one event of each car. [µs]

    Returns:
        The misfit, and the car of each day. The misfit is the mean error divided by the mean time
        between two days; it is infinite if there is too little to compare.
    """
    if len(days) < 2 or not cars:
        return float("inf"), {}
    in_order = sorted(days, key=days.__getitem__)
    # `or 1` avoids a division by zero if all days have the same time.
    spacing_us = (days[in_order[-1]] - days[in_order[0]]) / (len(days) - 1) or 1
    shifts_us = [cars[car] - days[key] for key in in_order for car in cars][:SHIFTS_MAX]
    tried = (_assign_nearest(days, cars, shift_us) for shift_us in shifts_us)
    total_error_us, pairs = min(tried, key=lambda found: found[0])
    return total_error_us / len(days) / spacing_us, pairs


def _assign_nearest(
    days: Mapping[str, int], cars: Mapping[str, int], shift_us: int
) -> tuple[int, dict[str, str]]:
    """Assign each day to the car whose event is closest to the day's time plus `shift_us`.

    Returns:
        The sum of all errors [µs], and the car of each day.
    """
    total_error_us = 0
    pairs = dict[str, str]()
    closest_first = sorted(
        (abs(cars[car] - days[key] - shift_us), key, car) for key in days for car in cars
    )
    free = set(cars)
    for error_us, key, car in closest_first:
        # A car gets a second day only after every car has one.
        if key not in pairs and (car in free or not free):
            total_error_us += error_us
            pairs[key] = car
            free.discard(car)
    return total_error_us, pairs
