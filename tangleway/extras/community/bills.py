"""The bills of a month: what each member has bought and sold, and what it pays or earns.

A bill always describes the whole month, and contains the public sums, so that its member can check
it. An issued bill never changes. After a correction, a member gets another bill, on which only the
difference to the earlier ones is *due*.

What a member pays is rounded up to a cent, and what it earns is rounded down. So the community
never pays out more than it receives.

Four energies occur throughout. A member's meters measure what it has *drawn* from the grid and
*fed* into it. *Bought* is the part of drawn that came from neighbours, and *sold* the part of fed
that went to them; only these two are billed. They are also called the member's *shares*, whereas a
*fixed share* is a fraction of all that is fed in. Where the grid operator has computed the shares
itself, its values replace ours.
"""

import datetime as dt
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Literal

import msgspec
import numpy as np

from ledger_core import Currency
from ledger_core.units import ceil_div
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.meter_files import Source
from tangleway.extras.community.months import BillingMonth, Flags
from tangleway.extras.community.readings import (
    ROUNDING_MILLI_WH,
    DirectedReadings,
    MonthReadings,
    listed,
)
from tangleway.extras.community.settings import (
    CommunitySettings,
    DatedMeter,
    Direction,
    Division,
    Price,
)
from tangleway.extras.community.shares import (
    MILLI_WH_PER_KWH,
    QUARTER_ENERGY_MAX,
    WHOLE_SHARE,
    Quarters,
    QuarterSums,
    bought,
    kwh_text,
    quarter_sums,
    sold,
)

PRIVATE_FROM = 5
"""With fewer members than this, the sums reveal much about a neighbour's day."""

IMBALANCE_MILLI_WH_MAX = MILLI_WH_PER_KWH // 10
"""A smaller difference between all that is bought and sold in a month is about a cent. [mWh]"""

_Energy = Annotated[int, msgspec.Meta(ge=0, le=QUARTER_ENERGY_MAX * 100)]
_QuarterEnergy = Annotated[int, msgspec.Meta(ge=0, le=QUARTER_ENERGY_MAX)]
_Share = Annotated[int, msgspec.Meta(ge=0, le=WHOLE_SHARE)]


class SharingTerms(msgspec.Struct, frozen=True, kw_only=True):
    """The rules of a month. Corrections keep them, even if the settings have changed since."""

    currency: str
    price: Price
    """What a member pays for a kWh that it has bought. [base units]"""
    earns: Price
    """What a member gets for a kWh that it has sold. [base units]"""
    divided: Division

    def amounts(self, *, bought_milli_wh: int, sold_milli_wh: int) -> tuple[int, int]:
        """Return what a member pays and what it earns, in whole cents. [base units]"""
        currency = Currency(self.currency)
        return (
            currency.round_up(ceil_div(bought_milli_wh * self.price, MILLI_WH_PER_KWH)),
            currency.round_down(sold_milli_wh * self.earns // MILLI_WH_PER_KWH),
        )


class BillDay(msgspec.Struct, frozen=True, gc=False):
    """A member's energies on one day."""

    day: dt.date
    drawn_milli_wh: _Energy
    bought_milli_wh: _Energy
    fed_milli_wh: _Energy
    sold_milli_wh: _Energy
    share_millionths: _Share
    """The member's fixed share; 0 if the surplus is divided by need."""


class PublicSums(msgspec.Struct, frozen=True, kw_only=True):
    """The sums of all members for each quarter hour, see `QuarterSums`."""

    drawn_milli_wh: tuple[_QuarterEnergy, ...]
    fed_milli_wh: tuple[_QuarterEnergy, ...]
    shared_milli_wh: tuple[_QuarterEnergy, ...]
    by_operator: tuple[Literal[0, 1], ...]
    """1 where the grid operator's shares are billed."""


class MemberBill(msgspec.Struct, frozen=True, kw_only=True):
    """A member's bill for a month, as it is stored and sent. Amounts are base units."""

    version: Literal[1] = 1
    community: str
    month: str
    time_zone: str
    member: str
    number: int
    """1 for the member's first bill of the month, 2 for its first correction."""
    draws: tuple[DatedMeter, ...]
    feeds: tuple[DatedMeter, ...]
    terms: SharingTerms
    agreed_share: _Share | None
    """The member's fixed share in the settings, in millionths."""
    bought_milli_wh: int
    sold_milli_wh: int
    cost: int
    """What the member pays for the energy bought in the whole month."""
    credit: int
    """What it earns for the energy sold in the whole month."""
    billed_before: int
    """What was due on the member's earlier bills of the month."""
    due: int
    """What the member has to pay now; below 0 if it gets money."""
    missing_quarters: int
    estimated_quarters: int
    provisional_quarters: int
    days: tuple[BillDay, ...]
    sums: PublicSums

    @property
    def total(self) -> int:
        """What the whole month costs the member."""
        return self.cost - self.credit

    @property
    def drawn_milli_wh(self) -> int:
        return sum(day.drawn_milli_wh for day in self.days)

    @property
    def fed_milli_wh(self) -> int:
        return sum(day.fed_milli_wh for day in self.days)

    @property
    def own_readings(self) -> object:
        """Everything on the bill that depends only on the member's own readings."""
        gaps = (self.missing_quarters, self.estimated_quarters, self.provisional_quarters)
        return gaps, [(day.drawn_milli_wh, day.fed_milli_wh) for day in self.days]


@dataclass(kw_only=True)
class MonthBills:
    """The result of a month."""

    month: BillingMonth
    terms: SharingTerms
    bills: list[MemberBill]
    """A bill for each member, also for those for whom nothing has changed."""
    new_bills: list[MemberBill]
    """The bills that need to be issued."""
    sums: QuarterSums
    drawn: dict[str, Quarters]
    """What each member has drawn in each quarter hour. [mWh]"""
    bought: dict[str, Quarters]
    """The part of `drawn` that came from neighbours. [mWh]"""
    sold: dict[str, Quarters]
    """What each member has sold to neighbours in each quarter hour. [mWh]"""
    sources: list[tuple[str, list[Source]]]
    """The name of each file, and how it was read."""
    gaps: list[str]
    """Sentences on why the bills are only provisional."""
    notes: list[str]
    """Other sentences for the manager; they do not make the bills provisional."""


def month_bills(
    settings: CommunitySettings,
    readings: MonthReadings,
    earlier: Mapping[str, MemberBill],
    *,
    reprice: bool = False,
) -> MonthBills:
    """Compute the bills of a month.

    Args:
        earlier: The latest issued bill of each member for this month.
        reprice: Whether prices and shares in the settings replace those of the earlier bills.

    Raises:
        CommunityError: The readings are impossible, or the settings do not fit the month.
    """
    if gone := [name for name in earlier if name not in settings.members]:
        raise CommunityError(
            f"{listed(gone)} got a bill for this month, but is no longer in the settings: add the"
            " member again, with until"
        )
    return _Billing(settings, readings, earlier, reprice=reprice).result()


class _Billing:
    """The computation of one month. Its arrays have a row for each member that takes part."""

    def __init__(
        self,
        settings: CommunitySettings,
        readings: MonthReadings,
        earlier: Mapping[str, MemberBill],
        *,
        reprice: bool,
    ) -> None:
        self._settings = settings
        self._earlier = earlier
        month = readings.month
        self._month = month
        self._notes = list(readings.notes)
        self._sources = readings.sources
        self._members = {
            name: member
            for name, member in settings.members.items()
            if name in earlier
            or (member.first_day <= month.days[-1] and member.last_day >= month.days[0])
        }
        if not self._members:
            raise CommunityError(f"nobody is a member in {month.name}: check from and until")

        self._draws, self._feeds = (
            [
                readings.of_member(each.meters(direction), direction)
                for each in self._members.values()
            ]
            for direction in Direction
        )
        self._drawn = np.array([each.energy for each in self._draws])
        self._fed = np.array([each.energy for each in self._feeds])
        if max(self._drawn.sum(axis=0).max(), self._fed.sum(axis=0).max()) > QUARTER_ENERGY_MAX:
            raise CommunityError("more than 3 MWh in a quarter hour: check the readings' unit")

        self._terms, self._agreed_shares = self._chosen_terms(reprice=reprice)
        self._day_shares = self._fixed_shares()
        shares = None if self._terms.divided == "by need" else month.spread(self._day_shares)
        self._sums = quarter_sums(self._drawn, self._fed, shares)
        self._bought = bought(self._drawn, self._sums, shares)
        self._sold = sold(self._fed, self._sums)
        self._by_operator = self._adopt_operator_shares()

    def result(self) -> MonthBills:
        public = PublicSums(
            drawn_milli_wh=tuple(self._sums.drawn.tolist()),
            fed_milli_wh=tuple(self._sums.fed.tolist()),
            shared_milli_wh=tuple(self._sums.shared.tolist()),
            by_operator=tuple(self._by_operator.astype(int).tolist()),
        )
        bills = [self._bill(row, name, public) for row, name in enumerate(self._members)]
        gaps = [gap for row, name in enumerate(self._members) for gap in self._gaps(row, name)]
        if sum(bill.total for bill in bills) < 0:
            gaps.append(
                "by the grid operator's shares, owners get more than members pay: add the metering"
                " points that are left out, or correct from and until"
            )
        self._note_imbalance()
        self._note_empty_days()
        if len(bills) < PRIVATE_FROM:
            self._notes.append("with so few members, the sums on a bill show the neighbours' days")

        return MonthBills(
            month=self._month,
            terms=self._terms,
            bills=bills,
            new_bills=[bill for bill in bills if self._is_new(bill)],
            sums=self._sums,
            drawn=dict(zip(self._members, self._drawn, strict=True)),
            bought=dict(zip(self._members, self._bought, strict=True)),
            sold=dict(zip(self._members, self._sold, strict=True)),
            sources=self._sources,
            gaps=gaps,
            notes=self._notes,
        )

    def _chosen_terms(self, *, reprice: bool) -> tuple[SharingTerms, list[int | None]]:
        """Return the terms and each member's agreed share: those of earlier bills, if any."""
        settings = self._settings
        terms = SharingTerms(
            currency=settings.currency,
            price=settings.price,
            earns=settings.price if settings.earns is None else settings.earns,
            divided=settings.divided,
        )
        shares = [member.share_millionths for member in self._members.values()]
        if not self._earlier:
            return terms, shares

        # `earlier` is in the order of issue; only its last bill is sure to have the latest terms.
        kept_terms = list(self._earlier.values())[-1].terms
        if kept_terms.currency != terms.currency:
            raise CommunityError(
                f"this month was billed in {kept_terms.currency}: set that currency"
            )
        kept_shares = [
            self._earlier[name].agreed_share if name in self._earlier else share
            for name, share in zip(self._members, shares, strict=True)
        ]
        if reprice or (kept_terms, kept_shares) == (terms, shares):
            return terms, shares
        self._notes.append(
            "prices or shares have changed since this month was billed; it keeps the old ones,"
            " unless you add --reprice"
        )
        return kept_terms, kept_shares

    def _fixed_shares(self) -> Quarters:
        """Return each member's fixed share on each day. [millionths]"""
        takes_part = (
            self._month.day_totals(np.array([each.is_expected for each in self._draws])) > 0
        )
        if self._terms.divided == "by need":
            return np.zeros(takes_part.shape, np.int64)
        if all(share is None for share in self._agreed_shares):
            equal: Quarters = takes_part * (WHOLE_SHARE // np.maximum(takes_part.sum(axis=0), 1))
            return equal

        shares: Quarters = takes_part * np.array([[each or 0] for each in self._agreed_shares])
        if (highest := shares.sum(axis=0).max()) > WHOLE_SHARE:
            day = self._month.days[shares.sum(axis=0).argmax()]
            raise CommunityError(
                f"the members' shares add up to {highest * 100 / WHOLE_SHARE:g} % on {day}: lower"
                " them to 100 %"
            )
        return shares

    def _adopt_operator_shares(self) -> Flags:
        """Replace our shares by the grid operator's, wherever it has given them for all members.

        The members' suppliers bill the rest by the operator's shares, so those count. This changes
        `_bought` and `_sold` in place, but not the sums. Return the quarter hours concerned.
        """
        readings = (*self._draws, *self._feeds)
        has_some = np.any([each.has_operator_share for each in readings], axis=0)
        lacks_some = np.any([each.lacks_operator_share for each in readings], axis=0)
        by_operator: Flags = has_some & ~lacks_some
        if not has_some.any():
            return by_operator

        differs = np.zeros_like(by_operator)
        for ours, members in ((self._bought, self._draws), (self._sold, self._feeds)):
            theirs = np.array([each.operator_share for each in members])
            differs |= by_operator & (np.abs(theirs - ours) > ROUNDING_MILLI_WH).any(axis=0)
            ours[:, by_operator] = theirs[:, by_operator]

        if (undivided := lacks_some & (self._sums.shared > 0)).any():
            self._notes.append(
                f"the grid operator has not divided {self._quarters_text(undivided)}; our own"
                " shares are billed there"
            )
        if differs.any():
            self._notes.append(
                f"the grid operator's shares differ from ours in {self._quarters_text(differs)};"
                " the operator's are billed"
            )
        elif not undivided.any():
            self._notes.append("the shares are those of the grid operator")
        return by_operator

    def _quarters_text(self, quarters: Flags) -> str:
        times = [
            f"{self._month.local_time(int(at)):%d %b %H:%M}" for at in np.flatnonzero(quarters)
        ]
        return f"{quarters_text(len(times))} ({listed(times)})"

    def _bill(self, row: int, name: str, sums: PublicSums) -> MemberBill:
        member = self._members[name]
        draws = self._draws[row]
        feeds = self._feeds[row]
        energies = (self._drawn[row], self._bought[row], self._fed[row], self._sold[row])
        by_day = (*self._month.day_totals(np.array(energies)), self._day_shares[row])
        bought_milli_wh = int(self._bought[row].sum())
        sold_milli_wh = int(self._sold[row].sum())
        cost, credit = self._terms.amounts(
            bought_milli_wh=bought_milli_wh, sold_milli_wh=sold_milli_wh
        )
        earlier = self._earlier.get(name)
        billed_before = earlier.total if earlier else 0

        return MemberBill(
            community=self._settings.name,
            month=self._month.name,
            time_zone=self._settings.time_zone,
            member=name,
            number=earlier.number + 1 if earlier else 1,
            draws=member.meters(Direction.DRAWS),
            feeds=member.meters(Direction.FEEDS),
            terms=self._terms,
            agreed_share=self._agreed_shares[row],
            bought_milli_wh=bought_milli_wh,
            sold_milli_wh=sold_milli_wh,
            cost=cost,
            credit=credit,
            billed_before=billed_before,
            due=cost - credit - billed_before,
            missing_quarters=int((draws.is_missing | feeds.is_missing).sum()),
            estimated_quarters=int((draws.is_estimated | feeds.is_estimated).sum()),
            provisional_quarters=int((draws.is_provisional | feeds.is_provisional).sum()),
            days=tuple(map(BillDay, self._month.days, *(each.tolist() for each in by_day))),
            sums=sums,
        )

    def _is_new(self, bill: MemberBill) -> bool:
        """Return whether a bill must be issued; a change of only the public sums is no reason."""
        earlier = self._earlier.get(bill.member)
        return (
            earlier is None
            or bill.due != 0
            or bill.own_readings != earlier.own_readings
            or (bill.terms, bill.agreed_share) != (earlier.terms, earlier.agreed_share)
        )

    def _gaps(self, row: int, name: str) -> list[str]:
        """Return a sentence for each kind of reading that a member's bill still waits for."""
        both: Sequence[DirectedReadings] = (self._draws[row], self._feeds[row])
        kinds = {
            "no reading": both[0].is_missing | both[1].is_missing,
            "only a provisional value (L3)": both[0].is_provisional | both[1].is_provisional,
        }
        gaps = [
            f"{name} has {kind} for {quarters_text(int(quarters.sum()))} on"
            f" {self._month.days_text(quarters)}"
            for kind, quarters in kinds.items()
            if quarters.any()
        ]
        return gaps + [
            f"{name}'s meter {meter} has no readings; if it was exchanged, list it as"
            f' {{ meter = "{meter}", until = LAST-DAY }}'
            for each in both
            for meter in each.silent_meters
        ]

    def _note_imbalance(self) -> None:
        """Explain why members pay for more or less energy than owners are paid for."""
        paid = self._bought.sum(axis=0)
        credited = self._sold.sum(axis=0)
        differs = np.abs(paid - credited) > ROUNDING_MILLI_WH + len(self._members)
        if abs(int(paid.sum() - credited.sum())) > IMBALANCE_MILLI_WH_MAX and differs.any():
            self._notes.append(
                f"members pay for {kwh_text(int(paid.sum()))}, but owners are paid for"
                f" {kwh_text(int(credited.sum()))}, because the grid operator's shares on"
                f" {self._month.days_text(differs)} include meters of no member, or do not add up:"
                " add those meters, or correct from and until"
            )

    def _note_empty_days(self) -> None:
        """Point out days on which most members have drawn nothing: exports fill gaps with 0."""
        is_read = np.array([each.is_expected & ~each.is_missing for each in self._draws])
        has_readings = self._month.day_totals(is_read) > 0
        is_zero = has_readings & (self._month.day_totals(self._drawn) == 0)
        if (days := is_zero.sum(axis=0) * 2 > has_readings.sum(axis=0)).any():
            when = self._month.days_text(self._month.spread(days))
            self._notes.append(
                f"most members have drawn nothing on {when}: ask whether these readings are real"
            )


def quarters_text(number: int) -> str:
    return "1 quarter hour" if number == 1 else f"{number:,} quarter hours"
