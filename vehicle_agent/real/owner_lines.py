"""The lines that tell a car's owner what it has bought, and what not."""

import re
from collections.abc import Callable

from ledger_core import format_cost
from ledger_core.units import S_PER_MINUTE, US_PER_S, WH_PER_KWH
from tangleway.basics.visible_text import visible
from tangleway.buying import Ending, Visit, cost_of
from tangleway.negotiation import Service
from tangleway.runtime import Clock
from vehicle_agent.real.troubles import CarTrouble, CarTroubleKind

USUAL_ENDS = frozenset({Ending.CAR_GONE, Ending.STOPPED})
"""The ends of a charge that need no explanation."""

REMEMBERED_LINES_MAX = 100


def seller_name(entry: str) -> str:
    """Return the name in `name@key`."""
    return entry.partition("@")[0]


class OwnerLines:
    """Words what a car does, and passes each line to `show`. No line has a position or a plate."""

    def __init__(self, show: Callable[[str], object], clock: Clock) -> None:
        self._show = show
        self._clock = clock
        self._shown: list[tuple[str, str]] = []  # Each line with its seller's name.
        self.trouble: CarTrouble | None = None
        """The latest failure, until that seller serves the car or the car leaves."""
        self.latest = ""
        """The line about the latest purchase or refusal."""
        self.latest_us = 0

    def tell(self, line: str) -> None:
        """Show a line."""
        self._show(visible(line))  # It may contain a seller's words.

    def tell_outcome(self, line: str) -> None:
        """Show the line about a purchase or a refusal, and keep it for the car's row."""
        self._keep(line)
        self.tell(line)

    def _keep(self, line: str) -> None:
        self.latest = visible(line)
        self.latest_us = self._clock.now_us()

    def show_once(self, line: str, seller: str = "") -> None:
        """Show a line, unless it was shown since the latest `allow_repeats` for its seller."""
        if self._is_new(line, seller):
            self.tell(line)

    def allow_repeats(self, seller: str = "") -> None:
        """Forget what was shown about a seller, or about all, because the car has left."""
        name = seller_name(seller)
        self._shown = [each for each in self._shown if name and each[1] != name]
        self.end_trouble(seller)

    def not_bought(
        self, seller: str, reason: object, kind: CarTroubleKind = CarTroubleKind.REFUSED
    ) -> None:
        """Show once why a purchase was not made; an error's own kind replaces `kind`."""
        name = seller_name(seller)
        line = f"Nothing bought at {name}: {str(reason).removeprefix(f'{name}: ')}."
        self.report_trouble(seller, line, CarTroubleKind.of(reason) or kind)

    def not_needed(self, seller: str, reason: str) -> None:
        """Show once why a purchase was not made, if the owner need not do anything."""
        line = f"Nothing bought at {seller_name(seller)}: {reason}."
        if self._is_new(line, ""):
            self.tell_outcome(line)

    def report_trouble(self, seller: str, line: str, kind: CarTroubleKind) -> None:
        """Show a failure once, even if the sums in its line change."""
        is_new = self._is_new(re.sub(r"[\d.,]+", "", line), seller)
        if is_new or self.trouble is None:
            name = seller_name(seller)
            now_us = self._clock.now_us()
            self.trouble = CarTrouble(kind=kind, seller=name, line=visible(line), since_us=now_us)
            self._keep(line)
        if is_new:
            self.tell(line)

    def end_trouble(self, seller: str = "") -> None:
        """Record that the trouble at a seller, or at any, is over."""
        if self.trouble and seller_name(seller) in {"", self.trouble.seller}:
            self.trouble = None

    def _is_new(self, text: str, seller: str) -> bool:
        if (key := (text, seller_name(seller))) in self._shown:
            return False
        self._shown = [*self._shown[-REMEMBERED_LINES_MAX:], key]
        return True

    def paid(self, visit: Visit, *, first: int = 0) -> None:
        """Show the bill of a visit.

        Args:
            first: The index of the first agreement that counts, if earlier ones were for another
                parking session.
        """
        latest = visit.agreements[-1]
        place = latest.terms.place if latest.terms else ""
        time_s = sum(each.bill.usage.stay_s for each in visit.agreements)
        if latest.service is Service.PARK:  # Time between two agreements is paid as a fee.
            time_s = max(time_s, (visit.delivered_us - visit.record.began_us) // US_PER_S)
        minutes = "" if first else f"{max(1, round(time_s / S_PER_MINUTE))} min of "
        goods = {
            Service.CHARGE: f"{visit.energy_wh / WH_PER_KWH:.2f} kWh from outlet {place}",
            Service.PARK: f"{minutes}parking",
            Service.TOLL: "the toll",
        }.get(latest.service, place)

        cost = sum(map(cost_of, visit.agreements[first:])) if first else visit.cost
        line = f"Paid {format_cost(cost)} for {goods} at {latest.partner_name}"
        if latest.issued is not None:
            line += f" (receipt {latest.issued.number})"
        if latest.service is Service.CHARGE and len(visit.agreements) > 1:
            line += ", in all"  # Each earlier agreement has had its line.
        if latest.service is Service.CHARGE and latest.reason and visit.ending not in USUAL_ENDS:
            line += f": {latest.reason}"
        self.end_trouble(latest.partner_name)
        self.tell_outcome(f"{line}.")
