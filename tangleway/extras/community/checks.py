"""Lets a member recompute a bill from its own readings and the public sums on the bill.

The terms are those of `tangleway.extras.community.bills`.
"""

from collections.abc import Iterator

import msgspec
import numpy as np

from ledger_core import AmountError, Currency
from tangleway.extras.community.bills import MemberBill, quarters_text
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.meter_files import KnownMeters
from tangleway.extras.community.months import BillingMonth, Flags
from tangleway.extras.community.readings import ROUNDING_MILLI_WH, DirectedReadings, MonthReadings
from tangleway.extras.community.settings import MEMBERS_MAX, Direction
from tangleway.extras.community.shares import MILLI_WH_PER_KWH, Quarters, QuarterSums, bought, sold
from tangleway.settings import text_of


def parse_bill(content: bytes) -> MemberBill:
    """Return the bill in a JSON file, even if mail has changed the file's encoding.

    Raises:
        CommunityError: The content is not a complete bill.
    """
    try:
        bill = msgspec.json.decode(text_of(content), type=MemberBill)
        Currency(bill.terms.currency)
    except (msgspec.DecodeError, UnicodeError, RecursionError, AmountError) as error:
        raise CommunityError(f"this is not a bill's JSON file ({error})") from error

    month = BillingMonth(bill.month, bill.time_zone)
    lengths = {len(column) for column in msgspec.structs.astuple(bill.sums)}
    if lengths != {month.quarters} or [each.day for each in bill.days] != month.days:
        raise CommunityError(f"this bill does not have all days and sums of {bill.month}")
    return bill


def meters_of(bill: MemberBill) -> KnownMeters:
    """Return the meters whose readings are needed to check a bill."""
    draws = [(each.meter, Direction.DRAWS) for each in bill.draws]
    feeds = [(each.meter, Direction.FEEDS) for each in bill.feeds]
    return KnownMeters(draws + feeds, are_all_own=True)


def bill_fault(bill: MemberBill, readings: MonthReadings) -> str:
    """Return the first difference between a bill and the member's readings; empty if none."""
    return next(_BillCheck(bill, readings).faults(), "")


class _BillCheck:
    """Compares one bill with its member's readings: energies, then sums, shares and money."""

    def __init__(self, bill: MemberBill, readings: MonthReadings) -> None:
        self._bill = bill
        self._month = readings.month
        self._draws = readings.of_member(bill.draws, Direction.DRAWS)
        self._feeds = readings.of_member(bill.feeds, Direction.FEEDS)
        *energies, by_operator = (np.array(each) for each in msgspec.structs.astuple(bill.sums))
        self._sums = QuarterSums(*energies)
        self._by_operator: Flags = by_operator > 0

    def faults(self) -> Iterator[str]:
        """Yield the differences; each kind is only meaningful if there is none before it."""
        bill = self._bill
        draws = self._draws
        feeds = self._feeds
        yield from self._reading_faults("drawn", draws, [d.drawn_milli_wh for d in bill.days])
        yield from self._reading_faults("fed in", feeds, [d.fed_milli_wh for d in bill.days])

        shares = self._month.spread(np.array([day.share_millionths for day in bill.days]))
        own = bought(draws.energy, self._sums, None if bill.terms.divided == "by need" else shares)
        yield from self._faults_in_sums(own_bought=own)
        billed = [day.bought_milli_wh for day in bill.days]
        yield from self._share_faults("from neighbours", draws, computed=own, billed=billed)
        own = sold(feeds.energy, self._sums)
        billed = [day.sold_milli_wh for day in bill.days]
        yield from self._share_faults("to neighbours", feeds, computed=own, billed=billed)

        yield from self._amount_faults()

    def _reading_faults(self, what: str, own: DirectedReadings, billed: list[int]) -> Iterator[str]:
        totals = self._month.day_totals(own.energy)
        missing = self._month.day_totals(own.is_missing)
        for at in np.flatnonzero(totals != billed):
            cause = ""
            if missing[at]:
                cause = f"; your files lack {quarters_text(int(missing[at]))} of that day"
            elif self._bill.missing_quarters or self._bill.provisional_quarters:
                cause = "; the bill is provisional, so ask for a correction"
            yield self._difference(int(at), what, billed=billed[at], own=int(totals[at])) + cause

    def _faults_in_sums(self, *, own_bought: Quarters) -> Iterator[str]:
        """Yield the quarter hours whose public sums cannot be true."""
        sums = self._sums
        possible = np.minimum(sums.drawn, sums.fed)
        is_wrong = (self._draws.energy > sums.drawn) | (self._feeds.energy > sums.fed)
        is_wrong |= sums.shared > possible
        if self._bill.terms.divided == "by need":  # Rounding leaves under 1 mWh for each member.
            is_wrong |= sums.shared < possible - MEMBERS_MAX
        else:  # Owners are paid for what is shared, so that must include what this member pays for.
            is_wrong |= sums.shared < own_bought
        for at in np.flatnonzero(is_wrong):
            yield (
                f"on {self._month.local_time(int(at)):%Y-%m-%d at %H:%M}, the sums of all members"
                " do not fit each other or your readings"
            )

    def _share_faults(
        self, what: str, own: DirectedReadings, *, computed: Quarters, billed: list[int]
    ) -> Iterator[str]:
        """Compare the shares of each day.

        Where the grid operator's shares are billed, they are taken from the member's own file. If
        that has none, they must equal `computed`, within `ROUNDING_MILLI_WH` for each quarter hour.
        """
        is_known = self._by_operator & own.has_operator_share & ~own.lacks_operator_share
        totals = self._month.day_totals(np.where(is_known, own.operator_share, computed))
        unknown = self._month.day_totals(self._by_operator & ~is_known & (own.energy > 0))
        for at in np.flatnonzero(np.abs(totals - billed) > unknown * ROUNDING_MILLI_WH):
            cause = "; the bill names the grid operator's shares: check it with the operator's file"
            text = self._difference(int(at), what, billed=billed[at], own=int(totals[at]))
            yield text + (cause if unknown[at] else "")

    def _amount_faults(self) -> Iterator[str]:
        bill = self._bill
        money = Currency(self._bill.terms.currency).format_sum
        bought_milli_wh = sum(day.bought_milli_wh for day in bill.days)
        sold_milli_wh = sum(day.sold_milli_wh for day in bill.days)
        if (bought_milli_wh, sold_milli_wh) != (bill.bought_milli_wh, bill.sold_milli_wh):
            yield "the energies of the month are not the sums of its days"
        if bill.agreed_share is not None and any(
            day.drawn_milli_wh and day.share_millionths != bill.agreed_share for day in bill.days
        ):
            yield "the share of a day is not the agreed one"

        cost, credit = bill.terms.amounts(
            bought_milli_wh=bought_milli_wh, sold_milli_wh=sold_milli_wh
        )
        billed_before = bill.billed_before if bill.number > 1 else 0
        for what, billed, own in (
            ("cost", bill.cost, cost),
            ("credit", bill.credit, credit),
            ("amount due", bill.due, cost - credit - billed_before),
        ):
            if billed != own:
                yield f"the {what} is {money(billed)} on the bill, but should be {money(own)}"

    def _difference(self, day: int, what: str, *, billed: int, own: int) -> str:
        digits = 3 if abs(billed - own) >= MILLI_WH_PER_KWH // 1000 else 6
        billed_kwh, own_kwh = (f"{each / MILLI_WH_PER_KWH:.{digits}f}" for each in (billed, own))
        return (
            f"on {self._month.days[day]}, the bill has {billed_kwh} kWh {what}, but your readings"
            f" give {own_kwh} kWh"
        )
