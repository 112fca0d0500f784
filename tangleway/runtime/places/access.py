"""Which car is at each place, and which buyer may have that place.

Usually a buyer names its place or is offered an empty one (`PlaceAccess.choices`), and starts there
(`occupy`). The rules exist because a cable or a sensor shows that a car has come, but not whose car
it is. For a buyer, a place is in one of these states (`_Car`):

| the car there | sold if the buyer names the place | offered if it names none |
|---|---|---|
| OWN | yes | first |
| NONE | yes | next |
| UNPAID | yes | last, if it is probably the buyer's late car, or the site has no other place |
| OTHERS | yes | if the site has no other place |
| CLAIMED | no | no |

Only car parks give a payer a lasting *claim*. An outlet is free again as soon as its sale ends.

Each car has a record (`Occupancy`), which is saved for restarts. Only the place's device begins and
ends it. So a record may outlast several sales, and lets each bill begin where the last has ended.
A simulated device learns about a car from the sale itself, so its place has no record.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

import msgspec

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.negotiation import (
    AnyReason,
    Cause,
    Explanation,
    Refusal,
    Tariff,
    Usage,
    cause_of,
)
from tangleway.runtime.clock import Clock, monotonic_s
from tangleway.runtime.errors import PlaceTakenError
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName
from tangleway.runtime.journal.notes import JournalNotes, NoteStore
from tangleway.runtime.places.places import PlaceState, PlaceT, ServicePlace

PRESENT_KEPT_S = 30
"""How long a place with a car is reserved for a buyer. The buyer must already be there, so a short
time is enough, and somebody without a car cannot keep the real driver from buying for long. If the
buyer does not start, later reservations of this place are not binding: the first buyer that starts
gets it. [real s]"""

LEFT_S = 600.0
"""How long a buyer's requests are restricted after its car has left. In this time, the buyer is
only offered places where a car is present, unless it names a place. The reason: its agent may still
send requests for some minutes. It could reserve an empty place, and then pay for the next car that
comes there. [real s]"""


ACCOUNTS_MAX = 8
"""Number of accounts whose purchases a record keeps, because accounts cost nothing. A further one
replaces the account that has bought least."""


class _Car(Enum):
    """Whose car is at a place, as one buyer sees it."""

    NONE = auto()
    """The place's device shows no car."""
    OWN = auto()
    """The buyer has paid for the car."""
    UNPAID = auto()
    """Nobody has paid for the car."""
    OTHERS = auto()
    """Another account has paid for the car, and its claim has ended."""
    CLAIMED = auto()
    """Another account has paid for the car, and the place is only sold to that account."""


@dataclass(frozen=True, slots=True)
class RefusalTexts:
    """Explanations for buyers that get no place."""

    served: AnyReason
    """The advice for a buyer whose car was served for another account."""
    left: AnyReason
    """The message to a buyer whose request is refused because its car has left."""


@dataclass(frozen=True, slots=True)
class _AbsentBuyer:
    """A buyer whose car has left, or did not come in time."""

    at_s: float
    """When its session ended. [real s]"""
    awaited_from_s: float
    """Since when its place had waited for the car; infinite if the car had come. [real s]"""


class PlaceAccess:
    """The records of a site's places, with the rules for who may reserve and use them.

    Args:
        words: The explanations for buyers that get no place.
        accounts: For places that are only sold to certain accounts: these accounts, by the place's
            name.
        notes: The journal; None to save nothing.
    """

    def __init__(
        self,
        words: RefusalTexts,
        *,
        clock: Clock,
        accounts: Mapping[str, frozenset[bytes]] | None = None,
        notes: NoteStore | None = None,
    ) -> None:
        self._texts = words
        self._clock = clock
        self._accounts = accounts or {}
        self._notes = None if notes is None else JournalNotes(notes, OCCUPANCY_NOTE)

        self._cars: dict[str, Occupancy] = {}
        self._cars_at_start: dict[str, Occupancy] = {}
        self._unsaved: set[str] = set()
        self._detected_at_s: dict[str, float] = {}
        """When each place's latest car came, on the clock of `monotonic_s`; not saved. [real s]"""
        self._absent_buyers: dict[bytes, _AbsentBuyer] = {}

    # A sale: a car comes, its buyer is offered a place, starts there, and is served.

    async def see(self, place: ServicePlace, *, has_car: bool) -> None:
        """Begin or end a place's record, as its device reports."""
        if has_car and not self.has_car(place.name):
            self._detected_at_s[place.name] = monotonic_s(self._clock)
            await self._save(place.name, Occupancy(since_us=self._clock.now_us()))
            if self.was_kept_in_vain(place.name):
                self.note_missed(place.name)
        elif not has_car and self.has_car(place.name):
            await self._save(place.name, None)

    def choose_or_refuse(
        self, buyer: bytes, name: str, places: Iterable[PlaceT]
    ) -> tuple[Sequence[PlaceT], ...] | Refusal:
        """Return the places that may be sold to a buyer, or a refusal.

        Args:
            buyer: The account that asks.
            name: The place that it names, or empty.
            places: All places of the site, the best first.

        Returns:
            Groups of places. A place is offered only if all places in earlier groups are taken.
            A named place is the only group.
        """
        site_places = list(places)
        if not name:
            return self._choices_among(buyer, site_places)
        for place in site_places:
            if place.name == name:
                return self._why_for_others(place, buyer) or self._why_not_free(place) or ([place],)
        kind = site_places[0].kind if site_places else "place"
        return Refusal(f"there is no {kind} {name!r} here", Cause.NO_SUCH_PLACE)

    def _choices_among(
        self, buyer: bytes, places: Sequence[PlaceT]
    ) -> tuple[Sequence[PlaceT], ...] | Refusal:
        """Return the choices for a buyer that names no place."""
        is_absent = self._is_absent(buyer)
        is_only_place = len(places) == 1
        allowed = [place for place in places if self.is_open_to(place, buyer)]
        if is_absent:  # See `LEFT_S`.
            allowed = [place for place in allowed if self.has_car(place.name)]

        set_aside = [place for place in allowed if place.name in self._accounts]
        with_car = [place for place in allowed if place.name in self._cars]
        with_own_car = [place for place in with_car if self._car_at(place.name, buyer) is _Car.OWN]
        empty = [place for place in allowed if place.name not in self._cars]
        with_likely_car = allowed if is_only_place else self._places_of_late_car(buyer, allowed)
        if any(groups := (set_aside, with_own_car, empty, with_likely_car)):
            return groups

        if is_absent:
            return Refusal.of(self._texts.left)
        if is_only_place and (refusal := self._why_for_others(places[0], buyer)):
            return refusal
        return Refusal(
            f"every {places[0].kind} has a car: name the one where yours is", Cause.IN_USE
        )

    def occupy(self, place: ServicePlace, dialogue: bytes, *, buyer: bytes) -> None:
        """Let a buyer start at a place.

        Args:
            dialogue: The buyer's dialogue.
            buyer: The account that pays.

        Raises:
            PlaceTakenError: The place is faulty, or another buyer has reserved or occupied it. Or
                the car there was served for another account after this buyer's agreement.
        """
        # An agreement that has lost its reservation may be from before this car came.
        is_current = place.dialogue == dialogue or self.yields(place)
        is_outdated = self.has_other_payer(place.name, buyer) and not is_current
        if is_outdated or self._why_for_others(place, buyer):
            taken = f"{place.kind} {place.name!r} is taken by a car that another account pays for"
            raise PlaceTakenError(Explanation(taken, Cause.IN_USE, is_place_taken=True))
        if self.yields(place):
            place.release(place.dialogue)
        place.occupy(dialogue)

    async def note_served(self, name: str, buyer: bytes) -> None:
        """Record that a buyer was served at a place, with a claim until the car there has left."""
        self._absent_buyers.pop(buyer, None)  # It came late, or again.
        await self.update(name, payer=buyer.hex(), claimed_until_us=None)

    async def extend_claim(self, name: str, buyer: bytes, *, time_s: int) -> None:
        """Record that a buyer was served at a place, and add `time_s` to its claim. [real s]"""
        self._absent_buyers.pop(buyer, None)
        from_us = self._clock.now_us()
        if self.has_car_of(name, buyer):
            from_us = max(from_us, self._cars[name].claimed_until_us or 0)
        await self.update(name, payer=buyer.hex(), claimed_until_us=from_us + time_s * US_PER_S)

    async def limit_claim(self, name: str, *, time_s: float) -> None:
        """Let the claim on a place end after `time_s`, whatever was left of it. [real s]"""
        await self.update(name, claimed_until_us=self._clock.now_us() + round(time_s * US_PER_S))

    # Who may have a place.

    def _car_at(self, name: str, buyer: bytes) -> _Car:
        if (car := self._cars.get(name)) is None:
            return _Car.NONE
        if (account := buyer.hex()) == car.payer or account in car.purchases:
            return _Car.OWN
        if not car.payer:
            return _Car.UNPAID
        is_over = car.claimed_until_us is not None and car.claimed_until_us <= self._clock.now_us()
        return _Car.OTHERS if is_over else _Car.CLAIMED

    def is_open_to(self, place: ServicePlace, buyer: bytes) -> bool:
        """Return whether neither a claim nor a list of accounts excludes a buyer from a place."""
        name = place.name
        return self.admits(name, buyer) and self._car_at(name, buyer) is not _Car.CLAIMED

    def admits(self, name: str, buyer: bytes) -> bool:
        """Return whether a place is for all accounts, or for a list that includes this buyer."""
        return name not in self._accounts or buyer in self._accounts[name]

    def has_other_payer(self, name: str, buyer: bytes) -> bool:
        """Return whether a place has a car that was served, and does not count as a buyer's."""
        return name in self._cars and self._car_at(name, buyer) in {_Car.OTHERS, _Car.CLAIMED}

    def note_disowned(self, name: str, buyer: bytes) -> None:
        """Record that a place's car is not its buyer's; that is saved with the end of the bill."""
        if (car := self._cars.get(name)) is not None:
            accounts = (*car.disowned_by, buyer.hex())[-ACCOUNTS_MAX:]
            self._cars[name] = msgspec.structs.replace(car, disowned_by=accounts)

    def was_only_tried(self, name: str) -> bool:
        """Return whether a place's car was served, but each of its payers has disowned it."""
        car = self._cars.get(name)
        return car is not None and {car.payer, *car.purchases} <= set(car.disowned_by)

    def has_car_of(self, name: str, buyer: bytes) -> bool:
        """Return whether a buyer is the latest payer of the car at a place."""
        car = self._cars.get(name)
        return car is not None and car.payer == buyer.hex()

    def _why_not_free(self, place: ServicePlace) -> Refusal | None:
        """Return why a place is sold to nobody now; None if it is free."""
        if place.state is PlaceState.FREE or self.yields(place):
            return None
        return Refusal.of(place.refusal(place.fault and f": {place.fault}"))

    def _why_for_others(self, place: ServicePlace, buyer: bytes) -> Refusal | None:
        """Return why a place is only sold to other accounts; None if it is not."""
        title = f"{place.kind} {place.name!r}"
        if not self.admits(place.name, buyer):
            return Refusal(f"{title} is reserved for other accounts", Cause.RESERVED)
        if self._car_at(place.name, buyer) is not _Car.CLAIMED:
            return None

        served = f"the car at {title} was served for another account: {self._texts.served}"
        if (until_us := self._cars[place.name].claimed_until_us) is not None:
            minutes = math.ceil((until_us - self._clock.now_us()) / US_PER_S / S_PER_MINUTE)
            served += f", or wait {max(1, minutes)} min"
        return Refusal(served, cause_of(self._texts.served) or Cause.IN_USE, is_place_taken=True)

    # The records.

    def get(self, name: str) -> "Occupancy | None":
        """Return a place's record; None if no car is there."""
        return self._cars.get(name)

    def has_car(self, name: str) -> bool:
        """Return whether there is a car at a place."""
        return name in self._cars

    def present_s(self, name: str) -> int | None:
        """Return how long a car has been at a place; None if no car is there. [real s]"""
        car = self._cars.get(name)
        return None if car is None else max(0, self._clock.now_us() - car.since_us) // US_PER_S

    async def update(self, name: str, **changes: object) -> None:
        """Change fields of a place's record; without a car, do nothing."""
        car = self._cars.get(name)
        if car is not None and (changed := msgspec.structs.replace(car, **changes)) != car:
            await self._save(name, changed)

    async def record_register(self, name: str, register: "CarRegister") -> None:
        """Store a place's register. Only a sale's first is saved now; see `take_unsaved`."""
        if (car := self._cars.get(name)) is None or car.register == register:
            return
        before, car = car.register, msgspec.structs.replace(car, register=register)
        if (
            before
            and before.dialogue == register.dialogue
            and before.device_wh <= register.device_wh
        ):
            self._cars[name] = car
            self._unsaved.add(name)
        else:
            await self._save(name, car)

    def take_unsaved(self, name: str) -> dict[NoteName, bytes]:
        """Return the journal entry of a record with a newer register, to be saved with its bill."""
        if name not in self._unsaved or self._notes is None:
            return {}
        self._unsaved.remove(name)
        return {OCCUPANCY_NOTE + name: msgspec.json.encode(self._cars[name])}

    def saved_register(self, name: str, dialogue: bytes) -> "CarRegister | None":
        """Return the latest register of a sale, even if its car has left while the site was off."""
        for cars in (self._cars, self._cars_at_start):
            car = cars.get(name)
            if car is not None and car.register and car.register.dialogue == dialogue:
                return car.register
        return None

    async def load(self) -> None:
        """Load the records of the cars that were present when the site was stopped.

        Raises:
            JournalDamagedError: An entry is damaged.
        """
        if self._notes is not None:
            saved = await self._notes.all()
            self._cars_at_start = {name: _with_bills_buyer(car) for name, car in saved.items()}
            self._cars.update(self._cars_at_start)

    async def forget_counts(self, *, restored_at_us: int) -> None:
        """Keep only the cable of each car that was in a backup, once for each restore.

        Other cars may have been there since, and have paid for what the device has counted.
        """
        for name, car in list(self._cars_at_start.items()):
            if car.since_us < restored_at_us != car.restored_at_us:
                await self.update(
                    name,
                    restored_at_us=restored_at_us,
                    register=None,
                    last_bill=None,
                    carried_wh=0,
                    purchases={},
                    payer="",
                )
                self._cars_at_start[name] = self._cars[name]

    async def _save(self, name: str, car: "Occupancy | None") -> None:
        self._unsaved.discard(name)
        if car is None:
            del self._cars[name]
        else:
            self._cars[name] = car
        if self._notes is not None:
            await self._notes.set(name, car)

    # A buyer that reserves a place with a car, and does not start.

    def keep_briefly(self, place: ServicePlace) -> None:
        """Shorten a place's reservation if a car is there, because its buyer should start soon."""
        if place.state is PlaceState.RESERVED and place.name in self._cars:
            until_s = self._clock.story_s() + PRESENT_KEPT_S * self._clock.speed
            place.reserve(place.dialogue, until_s=min(place.until_s, until_s))

    def expire(self, places: Iterable[ServicePlace], at_s: float) -> None:
        """Free places whose reservations have expired by `at_s`, the current time. [simulated s]"""
        for place in places:
            if place.expire(at_s) is not None:
                self.note_missed(place.name)

    def note_missed(self, name: str) -> None:
        """Record that a buyer has kept a place in vain (`was_kept_in_vain`); nothing is saved."""
        if (car := self._cars.get(name)) is not None:
            self._cars[name] = msgspec.structs.replace(car, was_kept_in_vain=True)

    def was_kept_in_vain(self, name: str) -> bool:
        """Return whether a buyer has kept a place from its car, and has got nothing."""
        car = self._cars.get(name)
        return car is not None and car.was_kept_in_vain

    def yields(self, place: ServicePlace) -> bool:
        """Return whether a place is open to any buyer, although it is reserved.

        This is the case if a car is there, and an earlier buyer reserved the place and did not
        start in time. Otherwise, repeated reservations could keep that car's owner from buying.
        """
        return place.state is PlaceState.RESERVED and self.was_kept_in_vain(place.name)

    # A buyer whose car has left, or is late.

    def note_left(self, buyer: bytes, *, awaited_s: float | None = None) -> None:
        """Record that a buyer's car has left, or did not come in time.

        Args:
            buyer: The account that has paid, or would have.
            awaited_s: How long its place has waited for the car; None if the car had come. [real s]
        """
        now_s = monotonic_s(self._clock)
        recent = {
            key: absent
            for key, absent in self._absent_buyers.items()
            if now_s < absent.at_s + LEFT_S
        }
        awaited_from_s = math.inf if awaited_s is None else now_s - awaited_s
        self._absent_buyers = recent | {buyer: _AbsentBuyer(now_s, awaited_from_s)}

    def _is_absent(self, buyer: bytes) -> bool:
        """Return whether a buyer's car has recently left, or did not come in time."""
        absent = self._absent_buyers.get(buyer)
        return absent is not None and monotonic_s(self._clock) < absent.at_s + LEFT_S

    def _places_of_late_car(self, buyer: bytes, places: Iterable[PlaceT]) -> list[PlaceT]:
        """Return the place to which a buyer's car has probably come, although too late.

        This is the only place with a car that has come since the buyer was expected, and for which
        nobody has paid. If there are several, nobody knows which car is the buyer's. A buyer whose
        car has left gets none, because its agent may still ask: it would pay for the next car.
        """
        if not self._is_absent(buyer):
            return []
        # This is infinite if the car had come and left again, so no place is found below.
        awaited_from_s = self._absent_buyers[buyer].awaited_from_s
        late = [
            place
            for place in places
            if (car := self._cars.get(place.name)) is not None
            and not car.payer
            and self._detected_at_s.get(place.name, -math.inf) >= awaited_from_s
        ]
        return late if len(late) == 1 else []


# --- the record of a car; outlets and bays have the same, but a bay has no register of energy


class CarRegister(msgspec.Struct, frozen=True, kw_only=True):
    """Two energy counters (*registers*) at one moment: the device's for its car, and the bill's.

    A device goes on charging while the agent is down. After a restart, the saved pair shows how
    much energy the car got meanwhile.
    """

    dialogue: bytes
    """The dialogue in which the energy is billed."""
    device_wh: float
    """The device's own register. [Wh]"""
    energy_wh: int
    """The billed register, with the energy that is counted but not billed yet. [Wh]"""

    def flowed_wh(self, device_wh: float | None, billed_wh: int) -> int | None:
        """Return the energy that the car got and nobody was billed for. [Wh]

        Return None if the device counts for another car now, or cannot tell cars apart.

        Args:
            device_wh: The device's own register now. [Wh]
            billed_wh: The billed register now. [Wh]
        """
        if device_wh is None or device_wh < self.device_wh:
            return None
        since_wh = math.floor(device_wh - self.device_wh)
        return max(0, since_wh + self.energy_wh - billed_wh)


class LastBill(msgspec.Struct, frozen=True, kw_only=True):
    """The end of a car's latest bill. The energy values are those of that bill's register."""

    dialogue: bytes
    buyer: bytes = b""
    """Missing in earlier journals; `PlaceAccess.load` then takes the car's payer."""
    tariff: Tariff
    usage: Usage
    """What is on the bill."""
    billed_to_wh: int
    """Up to which value the car's energy is on a bill. [Wh]"""
    counted_to_wh: int
    """Up to which value the car has got energy. [Wh]"""
    ordered_to_wh: int
    """Up to which value energy can be the result of the buyer's order; no more is counted. [Wh]"""
    is_for_visitor: bool
    """Whether a kiosk has bought for the car, so that the account is not its user's."""

    @property
    def unbilled_wh(self) -> int:
        """The energy that the car has got beyond its bills. [Wh]"""
        return self.counted_to_wh - self.billed_to_wh


class CarPurchases(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """All that one account has bought for a car."""

    dialogue: bytes
    """The latest sale."""
    usage: Usage
    """The sum of the bills."""
    blocking_tariff: Tariff | None
    """The tariff for the time until the car leaves; None if that is free for this account."""
    ready_by_us: int = 0
    """The accepted "ready by", before which that time is free. [µs since the Unix epoch]"""


class Occupancy(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The record of one car at one place."""

    since_us: int
    """Since when the car is known to be there. [µs since the Unix epoch]"""
    seen_us: int = 0
    """For an outlet: when the site last saw the car, at least; 0 if unknown. [µs since 1970]"""
    plug_in: int = 0
    """For an outlet: the number of its plug-in if a gap has moved `since_us`; otherwise 0."""
    gap_us: tuple[int, int] | None = None
    """For an outlet: from when to when cars may have changed unseen. [µs since 1970]"""
    payer: str = msgspec.field(default="", name="buyer")
    """The account that has last paid for the car, hexadecimal; empty if nobody has."""
    claimed_until_us: int | None = None
    """The end of that payer's claim; None if it lasts until the car leaves. [µs since 1970]"""
    purchases: dict[str, CarPurchases] = {}
    """The ended sales by account, hexadecimal; empty if another car may have come since."""
    disowned_by: tuple[str, ...] = ()
    """The accounts that have tried this car's cable in search of their own, hexadecimal."""
    register: CarRegister | None = None
    """What the device has counted for this car, if it can tell cars apart."""
    last_bill: LastBill | None = None
    """Between two sales: where the car's last bill has ended."""
    carried_wh: int = 0
    """During a sale: the energy from after the last bill, with which this one begins. [Wh]"""
    blocking_s: int = 0
    """How long the car has blocked the place outside of its bills. [simulated s]"""
    stalled_s: int = 0
    """How long buyers have kept the power from the car, where blocking has a fee. [real s]"""
    fee_left_permille: int = 1_000
    """The share of the start fee that is due for the rest of the payer's unfinished order. [‰]"""
    was_kept_in_vain: bool = msgspec.field(default=False, name="was_missed")
    """Whether a buyer has reserved or used the place for nothing while this car was there."""
    paused_s: int = 0
    """How long the buyers of ended sales have paused the car's power in all. [real s]"""
    is_paused_by_site: bool = False
    """Whether the site has paused the car while it charged, and it has taken no power since."""
    measured_w: int = 0
    """The power that the car has shown before it began to wait for cheaper hours. [W]"""
    is_before_start: bool = False
    """Whether the sale's energy so far only served to measure that power, so the car may wait."""
    restored_at_us: int = 0
    """The latest restore from a backup that had this car; 0 if none. [µs since the Unix epoch]"""

    @property
    def main_payer(self) -> str:
        """The account that has bought most, and owes the idle fee; empty if none has."""
        return max(self.purchases, key=lambda key: self.purchases[key].usage.energy_wh, default="")

    def purchases_with(self, account: str, sale: CarPurchases) -> dict[str, CarPurchases]:
        """Return `purchases` with a further sale; a sale that is in them already counts once."""
        if (before := self.purchases.get(account)) is None:
            largest = sorted(self.purchases.items(), key=lambda item: -item[1].usage.energy_wh)
            return dict(largest[: ACCOUNTS_MAX - 1]) | {account: sale}
        if before.dialogue == sale.dialogue:
            return self.purchases

        usage = Usage(
            energy_wh=before.usage.energy_wh + sale.usage.energy_wh,
            time_s=before.usage.time_s + sale.usage.time_s,
            idle_s=before.usage.idle_s + sale.usage.idle_s,
        )
        return self.purchases | {account: msgspec.structs.replace(sale, usage=usage)}


OCCUPANCY_NOTE = NoteKind("seen/", Occupancy)
"""Prefix of the journal key for a place's record. The place's name follows it."""


def _with_bills_buyer(car: Occupancy) -> Occupancy:
    """Return a saved record whose last bill names its buyer."""
    if car.last_bill is None or car.last_bill.buyer:
        return car
    bill = msgspec.structs.replace(car.last_bill, buyer=bytes.fromhex(car.payer))
    return msgspec.structs.replace(car, last_bill=bill)
