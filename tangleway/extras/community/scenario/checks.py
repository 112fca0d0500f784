"""Checks for a scenario's energy community: its bills, their correction, and the cars that wait.

The *garage* is the charging site that is a member; its readings come from the bills of its sales.
All readings pass through the same files, bills and checks as those of a real street. One home's
readings from noon on are *late*: the first bills lack them, and a correction adds them.

Checks:

- `nobody_gets_too_much`: no share in a community is above a reading, and no surplus is left while
  somebody draws.
- `no_money_appears`: members pay at least what owners get.
- `every_bill_is_recomputed`: each member's own check of the bill agrees.
- `corrections_are_local`: late readings change only their own quarter hours.
- `cars_are_ready`: no car that could wait for the sun still charged within `reserve_s` of its
  departure.
"""

import datetime as dt
from collections.abc import Iterable, Iterator, Mapping

import msgspec
import numpy as np

from ledger_core import Currency
from ledger_core.units import S_PER_HOUR, US_PER_S
from scenarios.checks.evidence import RunEvidence, Side
from scenarios.checks.invariants import Finding, counted, finding_of
from scenarios.schema.actor_settings import StreetTable
from scenarios.schema.document import Scenario
from tangleway.extras.community.bills import MemberBill, MonthBills, month_bills
from tangleway.extras.community.checks import bill_fault, meters_of, parse_bill
from tangleway.extras.community.meter_files import KnownMeters, read_meter_file
from tangleway.extras.community.months import QUARTER_S, QUARTERS_A_DAY, BillingMonth
from tangleway.extras.community.readings import MonthReadings
from tangleway.extras.community.scenario.street import DAY, net_use_wh
from tangleway.extras.community.settings import (
    CommunityMember,
    CommunitySettings,
    Direction,
    MeterFileOptions,
)
from tangleway.extras.community.shares import Quarters, kwh_text
from tangleway.negotiation import Role

NOON = QUARTERS_A_DAY // 2
"""The first quarter hour whose readings are late."""

MONTH = BillingMonth(f"{DAY:%Y-%m}", "UTC")


def quarter_energies_wh(
    flows: Iterable[tuple[int, int, int]], *, story_us: int, speed: float
) -> Quarters:
    """Return the energy in each quarter hour of a scenario's first day.

    Args:
        flows: Start, end and energy between two meter readings. [µs, µs, Wh]
        story_us: The scenario's first midnight. [µs since the Unix epoch]
    """
    bounds_us = story_us + np.arange(QUARTERS_A_DAY + 1) * QUARTER_S / speed * US_PER_S
    register_wh = np.zeros(QUARTERS_A_DAY + 1)
    for from_us, until_us, energy_wh in flows:
        register_wh += np.interp(bounds_us, (from_us, max(until_us, from_us + 1)), (0, energy_wh))
    return np.diff(np.rint(register_wh)).astype(np.int64)


def check_neighbours(scenario: Scenario, evidence: RunEvidence) -> Iterator[Finding]:
    """Yield the findings on a scenario's community, if it has one."""
    if (street := scenario.community) is None:
        return
    sales = [s for s in evidence.sides if s.agent == street.garage and s.role is Role.SELLER]
    flows = (flow for sale in sales for flow in sale.flows)
    homes_wh = net_use_wh(street, scenario.seed)
    use_wh = {f"home-{number}": own for number, own in enumerate(homes_wh, 1)}
    use_wh["garage"] = quarter_energies_wh(flows, story_us=evidence.story_us, speed=scenario.speed)

    yield from _Billing(street, use_wh).findings()
    [site] = (table for table in scenario.charger if table.name == street.garage)
    if (sun := getattr(site, "sun", None)) is not None:
        yield _cars_ready(sales, reserve_s=sun.reserve_s, speed=scenario.speed)


class _Billing:
    """A street's first bills, their correction, and the right bills: as if nothing were late."""

    def __init__(self, street: StreetTable, use_wh: Mapping[str, Quarters]) -> None:
        self._use_wh = use_wh
        self._late = f"home-{street.late_home}"
        members = {
            name: CommunityMember(draws=(name,), feeds=(name,), first_day=DAY, last_day=DAY)
            for name in use_wh
        }
        settings = CommunitySettings(
            name="street", time_zone="UTC", price=street.price, earns=street.earns, members=members
        )
        meters = KnownMeters([(n, each) for n in use_wh for each in Direction], are_all_own=False)

        early = _csv({**use_wh, self._late: use_wh[self._late][:NOON]})
        late = _csv({self._late: use_wh[self._late]})
        self._first = month_bills(settings, _readings(meters, early), {})
        issued = {bill.member: bill for bill in self._first.bills}
        self._second = month_bills(settings, _readings(meters, early, late), issued)
        self._right = month_bills(settings, _readings(meters, _csv(use_wh)), {})

    def findings(self) -> Iterator[Finding]:
        both = (self._first, self._second)
        money = Currency(self._first.terms.currency).format_sum
        shared = kwh_text(self._second.sums.shared.sum())
        to_cars = kwh_text(self._second.bought["garage"].sum())
        yield finding_of(
            "nobody_gets_too_much",
            [fault for result in both for fault in _share_faults(result)],
            f"neighbours used {shared}, the garage {to_cars} of them; no share is above a reading,"
            " and no surplus is left while somebody draws",
        )

        kept = [sum(bill.total for bill in result.bills) for result in both]
        yield finding_of(
            "no_money_appears",
            [f"owners get {money(-each)} more than members pay" for each in kept if each < 0],
            f"members pay what owners get, and {money(kept[-1])} for the community",
        )

        yield finding_of(
            "every_bill_is_recomputed",
            [
                f"{bill.member}: {fault}"
                for bill in self._second.bills
                if (fault := self._own_check(bill))
            ],
            f"{counted(self._second.bills, 'member')} recomputed their bills from their own files",
        )

        yield finding_of(
            "corrections_are_local",
            list(self._correction_faults()),
            f"the late readings of {self._late} changed only their own quarter hours;"
            f" {counted(self._second.new_bills, 'correction')} made all bills right",
        )

    def _own_check(self, bill: MemberBill) -> str:
        """Check a bill as its member would; return the first fault, or an empty string."""
        received = parse_bill(msgspec.json.encode(bill))
        own_file = _csv({bill.member: self._use_wh[bill.member]})
        return bill_fault(received, _readings(meters_of(received), own_file))

    def _correction_faults(self) -> Iterator[str]:
        first = self._first
        second = self._second
        is_late = MONTH.during(DAY, DAY) & (np.arange(MONTH.quarters) % QUARTERS_A_DAY >= NOON)
        if not first.gaps or second.gaps:
            yield "the first bills are not marked as provisional, or the corrections are"

        corrections = {bill.member: bill.due for bill in second.new_bills}
        for old, right in zip(first.bills, self._right.bills, strict=True):
            name = old.member
            changed = first.bought[name] != second.bought[name]
            changed |= first.sold[name] != second.sold[name]
            if (changed & ~is_late).any():
                yield f"{name}'s shares changed in a quarter hour whose readings were not late"
            if old.due + corrections.get(name, 0) != right.due:
                yield f"{name}'s two bills do not add up to the right one"


def _share_faults(result: MonthBills) -> Iterator[str]:
    for name, drawn in result.drawn.items():
        if (result.bought[name] > drawn).any():
            yield f"{name} got more than it drew"

    bought, sold = (np.sum([*each.values()], axis=0) for each in (result.bought, result.sold))
    if (bought > result.sums.fed).any() or (sold > bought).any():
        yield "more was shared than the roofs fed in, or than neighbours used"
    # Rounding down may leave up to 1 mWh for each member.
    if (np.minimum(result.sums.drawn, result.sums.fed) - bought > len(result.bills)).any():
        yield "surplus went to the grid while a neighbour drew power"


def _cars_ready(sales: Iterable[Side], *, reserve_s: float, speed: float) -> Finding:
    """Check that charges end at least `reserve_s` before cars leave; shorter stays are exempt."""
    spares_h = []
    for sale in sales:
        ends_us = [until_us for _, until_us, energy_wh in sale.flows if energy_wh]
        if ends_us and sale.stays_s > reserve_s:
            took_s = (max(ends_us) - sale.flows[0][0]) / US_PER_S * speed
            spares_h.append((sale.stays_s - took_s) / S_PER_HOUR)
    return finding_of(
        "cars_are_ready",
        [
            f"a car still charged {spare_h:.1f} h before it left"
            for spare_h in spares_h
            if spare_h * S_PER_HOUR < reserve_s
        ],
        f"{counted(spares_h, 'charge')} of cars that could wait ended at least"
        f" {min(spares_h, default=0):.1f} h before they left",
    )


def _csv(use_wh: Mapping[str, Quarters]) -> bytes:
    """Return a file with a row for each reading."""
    midnight = dt.datetime.combine(DAY, dt.time())
    rows = (
        f"{midnight + dt.timedelta(seconds=quarter * QUARTER_S)},{name},{energy_wh}\n"
        for name, own in use_wh.items()
        for quarter, energy_wh in enumerate(own)
    )
    return "".join(("start,meter,Wh\n", *rows)).encode()


def _readings(meters: KnownMeters, *contents: bytes) -> MonthReadings:
    options = MeterFileOptions(values="interval")
    files = (
        read_meter_file(content, "readings.csv", month=MONTH, meters=meters, options=options)
        for content in contents
    )
    return MonthReadings(MONTH, files)
