"""The lines that tell a car's owner what it has bought, and what not."""

from collections.abc import Callable

from ledger_core import format_cost
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.basics.visible_text import visible
from tangleway.buying import Ending, Visit
from tangleway.negotiation import Service

WH_PER_KWH = 1_000

USUAL_ENDS = frozenset({Ending.CAR_GONE, Ending.STOPPED})
"""The ends of a charge that need no explanation."""

REMEMBERED_LINES_MAX = 100


class OwnerLines:
    """Words what a car does, and passes each line to `show`. No line has a position or a plate."""

    def __init__(self, show: Callable[[str], object]) -> None:
        self._show = show
        self._shown: list[str] = []

    def tell(self, line: str) -> None:
        """Show a line."""
        self._show(visible(line))  # It may contain a seller's words.

    def tell_once(self, line: str) -> None:
        """Show a line, unless it was shown since the latest `allow_repeats`."""
        if line not in self._shown:
            self._shown = [*self._shown[-REMEMBERED_LINES_MAX:], line]
            self.tell(line)

    def allow_repeats(self) -> None:
        """Forget what was shown, because the car has left a barrier or a cable."""
        self._shown.clear()

    def not_bought(self, seller: str, reason: object) -> None:
        """Show why a purchase was not made."""
        name = seller.partition("@")[0]
        self.tell_once(f"Nothing bought at {name}: {str(reason).removeprefix(f'{name}: ')}.")

    def paid(self, visit: Visit) -> None:
        """Show the bill of a visit."""
        latest = visit.agreements[-1]
        place = latest.terms.place if latest.terms else ""
        time_s = sum(each.bill.usage.stay_s for each in visit.agreements)
        if latest.service is Service.PARK:  # Time between two agreements is paid as a fee.
            time_s = max(time_s, (visit.delivered_us - visit.record.began_us) // US_PER_S)
        goods = {
            Service.CHARGE: f"{visit.energy_wh / WH_PER_KWH:.2f} kWh from outlet {place}",
            Service.PARK: f"{max(1, round(time_s / S_PER_MINUTE))} min of parking",
            Service.TOLL: "the toll",
        }.get(latest.service, place)

        line = f"Paid {format_cost(visit.cost)} for {goods} at {latest.partner_name}"
        if latest.issued is not None:
            line += f" (receipt {latest.issued.number})"
        if latest.service is Service.CHARGE and len(visit.agreements) > 1:
            line += ", in all"  # Each earlier agreement has had its line.
        if latest.service is Service.CHARGE and latest.reason and visit.ending not in USUAL_ENDS:
            line += f": {latest.reason}"
        self.tell(f"{line}.")
