"""What a page's script plays: the cars' ways, each purchase's steps, and the Tangle's entries.

Times are simulated seconds since the beginning of the animation, and positions are metres to the
east and to the south.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import accumulate
from typing import TypeVar

from ledger_core import TOKEN, currency_in_use
from ledger_core.units import US_PER_S
from scenarios.reporting.city import PlayedWay, way_along
from scenarios.reporting.picture import Picture, SessionPicture
from tangleway.dashboard import Streets
from tangleway.dashboard.headless import PurchaseFacts, entry_words, purchase_steps, quantity
from tangleway.negotiation import SERVICES, Service, describe

Moment = TypeVar("Moment")

# Maximum number of cars and sales in the animation: more would be confusing, and phones must draw
# them sixty times a second.
CARS_MAX = 300
SALES_MAX = 2_000

MOMENTS_MAX = 40
"""About how many of a sale's readings, and of its vouchers, are kept."""

LEAD_SHARE = 0.02
"""The part of the animation before the first movement or purchase."""


class StageTimeline:
    """The animated part of a run."""

    def __init__(self, picture: Picture) -> None:
        self._picture = picture
        self._sales = sorted(picture.sessions, key=lambda each: each.opened_us)[:SALES_MAX]
        streets = Streets(picture.city.places, picture.city.roads)
        seen = [way for way in picture.ways if way.points][:CARS_MAX]
        self._ways = [way_along(streets, way.name, way.all_points()) for way in seen]
        self._indexes = {entry.id: index for index, entry in enumerate(picture.entries)}
        self._steps: dict[object, int] = {}
        """The index of each step's words; most sales share them."""

        # A vehicle stands at its first point until about the time of the second one.
        moves_us = (way.points[1].at_us for way in self._ways if len(way.points) > 1)
        first_us = min([*moves_us, picture.from_us])
        finals_us = (point.at_us for point in picture.final_sizes)
        ends_us = (way.points[-1].at_us for way in self._ways)
        self._until_us = max([picture.until_us, *finals_us, *ends_us])
        lead_us = round(LEAD_SHARE * (self._until_us - first_us))
        self._from_us = max(picture.story_us, first_us - lead_us)

    def data(self) -> dict[str, object]:
        """Return everything for the script."""
        picture = self._picture
        currency = currency_in_use()
        sales = [self._sale(session) for session in self._sales]
        return {
            "ends": self._story_s(self._until_us),
            "clock": round((self._from_us - picture.story_us) / US_PER_S * picture.speed),
            "weekday": picture.first_day.weekday() if picture.first_day else 0,
            "currency": f" {currency.unit}" if currency else "",
            "cars": [self._car(way) for way in self._ways],
            "sales": sales,
            "steps": list(self._steps),
            "entries": self._entries(),
        }

    def _story_s(self, at_us: int) -> int:
        return round(max(0, at_us - self._from_us) / US_PER_S * self._picture.speed)

    def _car(self, way: PlayedWay) -> dict[str, object]:
        points = [(self._story_s(at.at_us), round(at.x_m), -round(at.y_m)) for at in way.points]
        return {"name": way.name, "points": points}

    def _sale(self, session: SessionPicture) -> dict[str, object]:
        row = session.row
        service = describe(session.row.service)
        ours = sorted(self._indexes[name] for name in row.transactions if name in self._indexes)
        first = self._picture.entries[ours[0]] if ours else None
        agreed = PurchaseFacts(
            service=row.service, price=session.price, asked=session.asked, fee=session.fee
        )
        held = replace(agreed, held=first.amount if first and first.kind == "hold" else 0)
        failure = "" if row.state in {"settled", "released"} else row.reason or row.state
        over = replace(held, paid=row.paid, is_over=True, failure=failure)
        vouchers = [
            (self._story_s(point.at_us), _money(int(point.value)), number)
            for number, point in enumerate(session.vouched, 1)
        ]
        return {
            "buyer": row.buyer,
            "seller": row.seller,
            "service": row.service,
            "goods": service.goods,
            "rank": list(SERVICES).index(Service(row.service)),
            "begins": self._story_s(session.opened_us),
            "held": self._story_s(first.at_us if first else session.closed_us),
            "ends": self._story_s(session.closed_us),
            "paid": _money(row.paid),
            "failed": bool(failure),
            "entries": ours,
            "words": [self._step_indexes(facts) for facts in (agreed, held, over)],
            "vouchers": _thinned(vouchers),
            "readings": self._readings(session),
        }

    def _step_indexes(self, facts: PurchaseFacts) -> list[int]:
        return [self._steps.setdefault(step, len(self._steps)) for step in purchase_steps(facts)]

    def _readings(self, session: SessionPicture) -> list[tuple[int, int, str]]:
        """Return when which percentage of a charge or a stay was delivered, and the quantity."""
        delivered = session.row.delivered
        pieces = session.pieces
        if session.row.service not in {Service.CHARGE, Service.PARK} or not pieces:
            return []
        sums = accumulate(at.energy_wh if delivered.unit == "Wh" else at.time_s for at in pieces)
        moments = _thinned([(at.until_us, got) for at, got in zip(pieces, sums, strict=True)])
        whole = max(1, delivered.quantity)
        return [
            (
                self._story_s(at_us),
                100 * got // whole,
                quantity(got, delivered.unit) if got else "",
            )
            for at_us, got in [(pieces[0].from_us, 0), *moments]
        ]

    def _entries(self) -> list[tuple[object, ...]]:
        """Return each entry's time, the time of its confirmation, its parents and its words."""
        entries = self._picture.entries
        confirmed_us = dict[int, int]()
        for point in self._picture.final_sizes:
            confirmed_us |= dict.fromkeys(range(len(confirmed_us), int(point.value)), point.at_us)
        if not self._picture.final_sizes:
            confirmed_us = {at: entry.at_us for entry in reversed(entries) for at in entry.parents}
        return [
            (
                self._story_s(entry.at_us),
                self._story_s(confirmed_us[index]) if index in confirmed_us else None,
                entry.parents,
                *entry_words(entry.kind, payer=entry.payer, payee=entry.payee, amount=entry.amount),
            )
            for index, entry in enumerate(entries)
        ]


def _money(amount: int) -> float:
    return round(currency_in_use().round(amount) / TOKEN, 4)


def _thinned(moments: Sequence[Moment]) -> Sequence[Moment]:
    """Return evenly spaced moments, which include the last one."""
    return moments[:: -(1 + len(moments) // MOMENTS_MAX)][::-1]
