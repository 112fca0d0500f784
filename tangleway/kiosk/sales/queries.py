"""Questions to the kiosk's sales: who uses an outlet, which cars are parked, what ids spend.

Each answer is computed from the sales, so a restart changes none. Open sales and cars inside are in
memory; the others are found with an index, so that no answer gets slower with their number.
The kiosk pays for all visitors from one account, so a site cannot answer these questions.

An *id* names an RFID card or a car that is linked to a prepaid card.
"""

import datetime as dt
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import NamedTuple, TypeVar

import msgspec
from msgspec.structs import replace
from sqlalchemy import ColumnElement, bindparam, func, or_, select

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.basics.limits import KIOSK_SHARED_FOR_EXITS, KIOSK_UNPAID_OUTLET_S
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason, reason_of
from tangleway.kiosk.sales.running import HIDE_CABLE, LiveSale
from tangleway.kiosk.sales.sale_store import IS_ENDED, SaleQuery, among
from tangleway.kiosk.sales.sale_tables import (
    CHARGES,
    HAS_ID,
    HAS_SHORTFALL,
    PARTS,
    SALES,
    WAS_UNUSED,
)
from tangleway.kiosk.sales.saved_sales import (
    CABLE_US,
    MEMBER_PAYER,
    OWN_OUTLET_ID,
    PLUG_SLACK_US,
    ChargeSale,
    SaleStage,
    StaySale,
    VisitorSale,
    has_car_inside,
    id_hash_of,
    stay_after,
)
from tangleway.kiosk.sales.second_drivers import (
    admits_second_driver,
    has_claim,
    is_second_driver,
    overtakes,
)
from tangleway.negotiation import Service
from tangleway.runtime import Runtime

UNUSED_MAX_US = KIOSK_UNPAID_OUTLET_S.most * US_PER_S
"""How long visitors can keep an outlet without charging. After that, it is only bought for a car
that is already plugged in. This is less than a site waits for a cable. [simulated µs]"""

PLUG_IN_FIRST_US = 10 * S_PER_MINUTE * US_PER_S
"""How long such a purchase counts. [simulated µs]"""

RECENT_CHARGES_MAX = 1_000
"""Maximum number of ended charges that `recent_charges` returns."""

_SaleT = TypeVar("_SaleT", bound=VisitorSale)


def _is_listed(column: ColumnElement[str], parameter: str) -> ColumnElement[bool]:
    """Return the condition that a column has one of the values in a JSON list."""
    return column.in_(select(func.json_each(bindparam(parameter)).table_valued("value")))


_IS_OWN = or_(_is_listed(SALES.c.payer, "payers"), _is_listed(SALES.c.number, "numbers"))
_OWN_VISITS = select(SALES.c.visit).where(_IS_OWN).correlate(None)
_OF_OWN_VISITS = SaleQuery(
    VisitorSale, IS_ENDED, or_(SALES.c.visit.in_(_OWN_VISITS), _is_listed(SALES.c.visit, "visits"))
)
_OF_VISIT = SaleQuery(StaySale, IS_ENDED, SALES.c.visit == bindparam("visit"))

_IS_PAYERS = SALES.c.payer == bindparam("payer")
_PARKING_OF = SaleQuery(StaySale, IS_ENDED, _IS_PAYERS, SALES.c.service == Service.PARK)
_WITH_GAP = SaleQuery(
    ChargeSale,
    IS_ENDED,
    _IS_PAYERS,
    func.json_extract(CHARGES.c.gap, "$.until_us") >= bindparam("since_us"),
)
_OF_ID = SaleQuery(
    ChargeSale, IS_ENDED, among(CHARGES, HAS_ID, CHARGES.c.id_hash == bindparam("id_hash"))
)

_IS_HERE = CHARGES.c.outlet == bindparam("outlet")
_FOR_CABLE = SaleQuery(
    ChargeSale, IS_ENDED, among(CHARGES, _IS_HERE, CHARGES.c.cable_us >= bindparam("since_us"))
)
_HAS_CHARGED = CHARGES.c.charged_until_us.between(1, bindparam("now_us"))
_LAST_ENERGY = select(func.max(CHARGES.c.charged_until_us)).where(_IS_HERE, _HAS_CHARGED)
_LAST_CHARGE = SaleQuery(
    ChargeSale,
    among(
        CHARGES,
        _IS_HERE,
        CHARGES.c.charged_until_us == _LAST_ENERGY.correlate(None).scalar_subquery(),
    ),
)
_WITH_UNUSED = SaleQuery(
    ChargeSale, IS_ENDED, among(PARTS, WAS_UNUSED, PARTS.c.ended_us > bindparam("since_us"))
)

_IS_RECENT = SALES.c.ended_us >= bindparam("since_us")
_RECENT_NUMBERS = (
    select(SALES.c.number)
    .where(SALES.c.seller == bindparam("seller"), SALES.c.service == Service.CHARGE, _IS_RECENT)
    .order_by(SALES.c.ended_us.desc())
    .limit(RECENT_CHARGES_MAX)
)
_RECENT = SaleQuery(ChargeSale, IS_ENDED, SALES.c.number.in_(_RECENT_NUMBERS.correlate(None)))
_OWN_RECENT = SaleQuery(VisitorSale, IS_ENDED, _IS_OWN, _IS_RECENT)
_WITH_SHORTFALL = SaleQuery(ChargeSale, IS_ENDED, _IS_RECENT, among(CHARGES, HAS_SHORTFALL))


class ListedPurchase(NamedTuple):
    """A charge, a toll or a whole stay, as a list shows it. Sums are in base units."""

    first: VisitorSale
    """The sale that has begun it."""
    paid: int
    """What all its sales have cost, before refunds."""
    refunded: int
    paid_by_others: int
    """The share of `paid` that other payers than the listed ones have paid."""
    refunded_to_others: int
    """The same share of `refunded`."""
    running: str
    """The number of the sale whose page shows it until it is over; empty after that."""
    receipt: str
    """The number of the sale that has its receipt; empty if nothing is paid yet."""
    credit_note: str
    """The number of the sale that has its credit notes; empty without a refund."""


class Spending(NamedTuple):
    """What one sale of an id costs."""

    number: str
    """The sale's number."""
    began_us: int
    amount: int
    """Its cost; the most that it can cost while it runs. [base units]"""
    zone: dt.tzinfo | None = None
    """Its site's time zone, if the site has named one."""


class SaleQueries:
    """A view of all sales of a kiosk.

    Args:
        live: The sales that have not ended, by number.
        inside: The ended sales whose cars are inside, by number, the oldest first.
        runtime: The kiosk's journal and clock.
        up_to: The highest price of a purchase. [base units]
    """

    def __init__(
        self,
        live: Mapping[str, LiveSale],
        inside: Mapping[str, StaySale],
        runtime: Runtime,
        *,
        up_to: int,
    ) -> None:
        self._live = live
        self._inside = inside
        self._journal = runtime.journal
        self._clock = runtime.clock
        self._shared_for_exits = KIOSK_SHARED_FOR_EXITS.most * up_to

    def _find(self, query: SaleQuery[_SaleT], **values: object) -> list[_SaleT]:
        """Return ALL open sales of a query's type, and then its ended ones, the latest first."""
        running = {
            number: live.sale
            for number, live in self._live.items()
            if isinstance(live.sale, query.kind) and live.sale.stage is not SaleStage.ENDED
        }
        stored = query.read(self._journal, **values)
        return [*running.values(), *(each for each in stored if each.number not in running)]

    def purchases(
        self, payers: Collection[str], *, numbers: Collection[str] = ()
    ) -> list[ListedPurchase]:
        """Return the running or paid purchases of some payers, or with some sales' numbers.

        The latest comes first. A stay has one receipt, so it is listed once, whoever has paid.
        """
        if not (payers or numbers):
            return []
        # A sale that is not saved yet may pay for the way out of a stay that is.
        running = [
            it.sale
            for it in self._live.values()
            if it.sale.payer in payers or it.sale.number in numbers
        ]
        sales = self._find(
            _OF_OWN_VISITS,
            payers=_json_list(payers),
            numbers=_json_list(numbers),
            visits=_json_list(each.visit for each in running),
        )
        own = {it.number: it for it in sales if it.payer in payers or it.number in numbers}
        visits: dict[str, list[VisitorSale]] = {
            sale.visit: []
            for sale in own.values()
            if sale.paid or _is_open(sale) or (isinstance(sale, StaySale) and sale.time_s)
        }
        for sale in sales:
            if sale.visit in visits:
                visits[sale.visit].append(sale)
        found = (_purchase(parts, own) for parts in visits.values())
        listed = (each for each in found if each.paid or each.running)
        return sorted(listed, key=lambda each: (not each.running, -each.first.began_us))

    def latest_at(
        self, seller: str, *, payers: Collection[str], numbers: Collection[str], since_us: int
    ) -> list[VisitorSale]:
        """Return the sales of some payers, or with some numbers, that run or have ended lately.

        The latest comes first.
        """
        if not (payers or numbers):
            return []
        found = self._find(
            _OWN_RECENT, payers=_json_list(payers), numbers=_json_list(numbers), since_us=since_us
        )
        own = (each for each in found if each.payer in payers or each.number in numbers)
        here = (each for each in own if each.quote.seller == seller)
        return sorted(here, key=lambda each: -each.began_us)

    def of_visit(self, sale: VisitorSale) -> list[VisitorSale]:
        """Return a sale together with the others of its stay, the oldest first."""
        is_stay = isinstance(sale, StaySale)
        others = self._find(_OF_VISIT, visit=sale.visit) if is_stay else ()
        same = [each for each in others if each.visit == sale.visit and each.number != sale.number]
        return sorted([*same, sale], key=lambda each: each.began_us)

    def other_parts(self, sale: VisitorSale) -> list[VisitorSale]:
        """Return the other ended sales that have paid for a sale's stay, the oldest first."""
        others = (each for each in self.of_visit(sale) if each.number != sale.number)
        return [each for each in others if each.paid and each.stage is SaleStage.ENDED]

    def parking_of(self, payer: str) -> list[StaySale]:
        """Return a payer's parking sales: the open ones, and then the others, the latest first."""
        return [each for each in self._find(_PARKING_OF, payer=payer) if each.payer == payer]

    def recent_charges(self, seller: str, *, since_us: int) -> list[ChargeSale]:
        """Return a site's open charges, and then those that have ended since a time."""
        found = self._find(_RECENT, seller=seller, since_us=since_us)
        return [each for each in found if each.quote.seller == seller]

    def shortfalls(self, *, since_us: int) -> list[ChargeSale]:
        """Return the charges since a time whose shortfall staff have not dismissed."""
        return [
            each
            for each in self._find(_WITH_SHORTFALL, since_us=since_us)
            if each.ended_us >= since_us
            and each.rounded(each.shortfall)
            and not each.is_shortfall_dismissed
        ]

    def reserved_by(self, payer: str) -> int:
        """Return the money that a payer's running sales have reserved. [base units]"""
        return sum(live.sale.reserved or 0 for live in self.running_of({payer}))

    def running_of(self, payers: Collection[str]) -> list[LiveSale]:
        """Return the sales of some payers that have not ended."""
        own = (live for live in self._live.values() if live.sale.payer in payers)
        return [live for live in own if live.sale.stage is not SaleStage.ENDED]

    def running_by_member(self) -> dict[str, list[LiveSale]]:
        """Return the sales on account that have not ended, by payer."""
        found: dict[str, list[LiveSale]] = {}
        for live in self._live.values():
            if live.sale.payer.startswith(MEMBER_PAYER):
                found.setdefault(live.sale.payer, []).append(live)
        return found

    # Outlets and bays.

    def sales_at(self, seller: str, place: str) -> list[LiveSale]:
        """Return the sales that use an outlet or bay, or wait for a cable there."""
        if not place:
            return []
        return [
            live
            for live in self._live.values()
            if (live.sale.quote.seller, live.sale.quote.place) == (seller, place)
            and live.sale.stage is not SaleStage.OWING  # Its car has left.
            and not _only_lacks_capture(live.sale)
            and not live.is_stuck(self._clock.now_us())  # The seller knows if the place is free.
        ]

    def for_cable(self, seller: str, place: str, *, since_us: int) -> list[ChargeSale]:
        """Return all sales for the cable that has been in an outlet since a time."""
        since_us = max(0, since_us - PLUG_SLACK_US)
        return [
            sale
            for sale in self._find(_FOR_CABLE, outlet=f"{seller}/{place}", since_us=since_us)
            if sale.cable_us >= since_us
            and (sale.quote.seller, sale.quote.place) == (seller, place)
        ]

    def has_ended_marked(self, payer: str, seller: str, place: str, *, since_us: int) -> bool:
        """Return whether a payer's sale went on after a gap that ended when a cable was found."""
        since_us = max(0, since_us - PLUG_SLACK_US)
        return any(
            sale.gap is not None and sale.gap.until_us >= since_us
            for sale in self._find(_WITH_GAP, payer=payer, since_us=since_us)
            if (sale.payer, sale.quote.seller, sale.quote.place) == (payer, seller, place)
        )

    def user_of(self, seller: str, place: str) -> LiveSale | None:
        """Return the sale that uses an outlet or bay; see `LiveSale.uses_place`."""
        return next((each for each in self.sales_at(seller, place) if each.uses_place), None)

    def admits_second_driver(self, seller: str, place: str) -> bool:
        """Return whether an outlet can be bought although it has a charge, because of a gap."""
        now_us = self._clock.now_us()
        return any(admits_second_driver(each, now_us) for each in self._first_sales(seller, place))

    def cause_of_gap(self, seller: str, place: str) -> Reason | None:
        """Return the fault or outage that hides the cable of an outlet's charge now, if any."""
        sales = self._first_sales(seller, place)
        obstacles = (reason_of(each.obstacle) for each in sales if each.obstacle)
        return next((each for each in obstacles if each in HIDE_CABLE), None)

    def _first_sales(self, seller: str, place: str) -> list[LiveSale]:
        """Return the sale that uses an outlet, or else those that wait for it."""
        user = self.user_of(seller, place)
        return self.sales_at(seller, place) if user is None else [user]

    def ahead_of(self, live: LiveSale) -> LiveSale | None:
        """Return the sale for which a charge has to wait at its outlet, if any.

        That is the outlet's user, or a sale for the same cable that waits for its rest. Otherwise a
        stranger's waiting purchase could get between the two parts of an interrupted charge. A
        second driver waits for that sale, too, until it is suspended and waits in turn, and for a
        driver who has paid later in the same gap.
        """
        sale = live.charge
        others = [
            each for each in self.sales_at(sale.quote.seller, sale.quote.place) if each is not live
        ]
        users = [each for each in others if not each.is_waiting]
        interrupted = [
            each
            for each in others
            if isinstance(each.sale, ChargeSale)
            and each.sale.charged_until_us > (0 if sale.quote.takes_over_us else sale.cable_from_us)
            and not each.is_ending
            and not (each.sale.suspended_us and is_second_driver(live, each))
        ]
        seconds = [each for each in others if has_claim(each, live, self._clock.now_us())]
        ahead = users + seconds + ([] if sale.charged_until_us else interrupted)
        return next(iter(ahead + self.later_drivers(live)), None)

    def later_drivers(self, live: LiveSale) -> list[LiveSale]:
        """Return the sales that go before a second driver's, because they were paid after it."""
        quote = live.sale.quote
        return [each for each in self.sales_at(quote.seller, quote.place) if overtakes(each, live)]

    def charged_meanwhile(self, live: LiveSale) -> ChargeSale | None:
        """Return another payer's charge that has used a purchase's outlet since its payment.

        A purchase during or after a gap of that charge is a second driver's, so it does not count.
        """
        sale = live.charge
        last = self._last_charge(sale.quote)
        if last is None or last.payer == sale.payer or last.charged_until_us <= sale.began_us:
            return None
        running = self._live.get(last.number)
        gap = last.gap if running is None or not running.is_loaded else running.gap
        is_second_driver = gap is not None and not gap.is_proved and gap.from_us <= sale.began_us
        return None if is_second_driver else last

    def needs_cable(self, quote: ShownPrice) -> bool:
        """Return whether an outlet is only bought for a car that is already plugged in.

        Otherwise, visitors who are not there could keep it from others at no cost.
        """
        last = self._last_charge(quote)
        speed = self._clock.speed
        since_us = self._clock.now_us() - PLUG_IN_FIRST_US / speed
        since_us = max(since_us, last.charged_until_us if last else 0)
        unused_us = sum(
            part.unused_us
            for sale in self._find(_WITH_UNUSED, since_us=since_us)
            if sale.quote.seller == quote.seller
            for part in sale.parts.values()
            if part.place == quote.place and since_us < part.ended_us <= self._clock.now_us()
        )
        return unused_us * speed > UNUSED_MAX_US

    def is_others_car(self, quote: ShownPrice, payer: str, *, since_us: int) -> bool:
        """Return whether the connected car belongs to somebody else, who has paid for it before.

        A cable that was in before that purchase proves nothing about its payer. Neither does a
        charge that was bought on a page and has ended at once: its payer may be far away.

        Args:
            quote: The outlet's price.
            payer: The payer who may own the car.
            since_us: When the car was connected. [µs since the Unix epoch]
        """
        last = self._last_charge(quote)
        if last is None or (last.quote.by_cable and last.charged_until_us < since_us + CABLE_US):
            return False
        came_during_sale = last.began_us + PLUG_SLACK_US < since_us < last.charged_until_us
        return came_during_sale and last.payer != payer

    def _last_charge(self, quote: ShownPrice) -> ChargeSale | None:
        """Return the latest sale at an outlet that has charged a car."""
        now_us = self._clock.now_us()
        charges = (
            sale
            for sale in self._find(_LAST_CHARGE, outlet=quote.outlet, now_us=now_us)
            if (sale.quote.place, sale.quote.seller) == (quote.place, quote.seller)
            and 0 < sale.charged_until_us <= now_us  # Otherwise the machine's clock was wrong.
        )
        return max(charges, key=lambda sale: sale.charged_until_us, default=None)

    # Cars that are inside a car park after their sales.

    def inside(self) -> list[StaySale]:
        """Return the sales whose cars still have to pay their way out, the latest first."""
        return [*self._inside.values(), *filter(None, map(self.unsettled, self._live.values()))][
            ::-1
        ]

    def unsettled(self, live: LiveSale) -> StaySale | None:
        """Return a parking sale as one whose car is inside, if only its payment is long overdue.

        The way out does not wait for the ledger: the car may have missed its time at the exit.
        Return None for other sales, and once the car has left or a later sale pays for it.
        """
        if not (live.is_stuck(self._clock.now_us()) and live.may_need_exit):
            return None
        sale = live.parking
        of_stay = [each for each in self._live.values() if each.sale.visit == sale.visit]
        if of_stay[-1] is not live:
            return None
        return replace(sale, stage=SaleStage.BUYING, stay=sale.visit)

    def stuck_way_out(self, payer: str, stay: str) -> LiveSale | None:
        """Return a payer's latest way out of a stay that has money, and whose payment is stuck."""
        stuck = (
            each
            for each in reversed(list(self._live.values()))
            if (each.sale.payer, each.sale.quote.stay) == (payer, stay)
            and each.is_stuck(self._clock.now_us())
            and each.is_paying
            and isinstance(each.sale, StaySale)
            and not each.sale.is_taken_over
        )
        return next(stuck, None)

    def spare_for_exit(self, payer: str, stay: str) -> int:
        """Return what a payer's next way out takes over from a stuck one. [base units]"""
        stuck = self.stuck_way_out(payer, stay)
        return 0 if stuck is None else stuck.way_out_spare

    def promises(self, stay: str) -> list[LiveSale]:
        """Return the sales that have to pay a stay's promise, if the car park has one."""
        return [
            live
            for live in self._live.values()
            if isinstance(live.sale, StaySale)
            and live.sale.quote.stay == stay
            and live.sale.holds_promise
        ]

    def is_inside(self, sale: VisitorSale) -> bool:
        """Return whether the car of an ended sale still has to pay for its way out."""
        stay = stay_after(sale)
        return bool(stay) and any(each.stay == stay for each in self.inside())

    def kept_for_exits(self) -> int:
        """Return the money that the kiosk's account keeps for cars inside. [base units]

        A stranger can book stays and end them almost for free. So beyond what their payers have at
        stake, all stays share a small sum.
        """
        inside = self.inside()
        booked = _sum_by_stay(inside, lambda sale: sale.quote.at_most)
        return min(booked, _sum_by_stay(inside, _stake_in) + self._shared_for_exits)

    # Ids.

    def running_for(self, id_hash: str) -> list[LiveSale]:
        """Return the sales that an id has begun, unless only their payment is long overdue."""
        now_us = self._clock.now_us()
        return [
            live
            for live in self._live.values()
            if id_hash_of(live.sale) == id_hash and not live.is_stuck(now_us)
        ]

    def at_own_outlets(self, payers: Collection[str]) -> list[LiveSale]:
        """Return the running sales that cables at the own outlets of some payers have begun."""
        return [
            live
            for live in self._live.values()
            if id_hash_of(live.sale).startswith(OWN_OUTLET_ID) and live.sale.payer in payers
        ]

    def charges_of(self, id_hash: str) -> list[ChargeSale]:
        """Return the charges that an id has begun, as far as sales are kept."""
        return [each for each in self._find(_OF_ID, id_hash=id_hash) if each.id_hash == id_hash]

    def spending_of(self, id_hash: str, payer: str) -> list[Spending]:
        """Return what an id has spent from a prepaid card, as far as sales are kept."""
        return [
            Spending(sale.number, sale.began_us, self._cost_max(sale), sale.quote.zone)
            for sale in self.charges_of(id_hash)
            if sale.payer == payer
        ]

    def _cost_max(self, sale: VisitorSale) -> int:
        if sale.stage in {SaleStage.PAYING, SaleStage.ENDED}:
            return sale.paid - sale.refunded
        live = self._live[sale.number]
        if live.is_reduced.is_set():  # It was stopped, and has returned the rest of its money.
            return sale.reserved or 0
        # A site that is offline may need days to end a sale, so its known cost counts until then.
        if live.is_stuck(self._clock.now_us()) and live.progress is not None:
            return live.progress.cost
        return sale.quote.at_most


def _json_list(values: Iterable[str]) -> str:
    return msgspec.json.encode(list(values)).decode()


def _only_lacks_capture(sale: VisitorSale) -> bool:
    """Return whether a charge's site is paid, and only its payer's bank has yet to answer."""
    return isinstance(sale, ChargeSale) and sale.is_by_bank and sale.stage is SaleStage.PAYING


def _is_open(sale: VisitorSale) -> bool:
    return has_car_inside(sale) or sale.stage is not SaleStage.ENDED


def _purchase(parts: list[VisitorSale], own: Collection[str]) -> ListedPurchase:
    """Sum up the sales of one visit, of which those with the numbers `own` are the visitor's."""
    parts = sorted(parts, key=lambda each: each.began_us)
    ended = [each for each in parts if each.stage is SaleStage.ENDED]
    running = sorted(filter(_is_open, parts), key=lambda each: each.number in own)
    return ListedPurchase(
        first=parts[0],
        paid=sum(each.paid for each in ended),
        refunded=sum(each.refunded for each in ended),
        paid_by_others=sum(each.paid for each in ended if each.number not in own),
        refunded_to_others=sum(each.refunded for each in ended if each.number not in own),
        running=running[-1].number if running else "",
        receipt=next((each.number for each in reversed(ended) if each.paid), ""),
        credit_note=next((each.number for each in reversed(ended) if each.refunded), ""),
    )


def _sum_by_stay(sales: Iterable[StaySale], amount_of: Callable[[StaySale], int]) -> int:
    """Add up the highest amount among the sales of each stay. [base units]"""
    return sum({sale.stay: amount_of(sale) for sale in sorted(sales, key=amount_of)}.values())


def _stake_in(sale: StaySale) -> int:
    """Return what a payer has paid, or the booked price if a failure has cut the sale short."""
    is_cut_short = sale.is_ended_by_restart or sale.stage is not SaleStage.ENDED
    return sale.quote.at_most if is_cut_short else sale.paid
