"""Checks for visitors of a charging site: what they got, what they paid, and how long they waited.

They compare what visitors have seen (the outlet's display, their phone, receipts) with the site's
journal.

Checks:

- `visitors_got_what_they_paid`: the energy that visitors saw on the displays agrees with the site's
  sales.
- `one_payment_per_tap`: each order was paid at most once, and cards were charged what their
  receipts say.
- `nobody_kept_waiting`: no visitor waited longer than two minutes for power.
"""

from collections.abc import Iterator

import msgspec

from ledger_core import currency_in_use, format_amount
from scenarios.checks.evidence import RunEvidence, Side
from scenarios.checks.invariants import Finding, counted, finding_of
from scenarios.schema.visits import ROUNDING_WH, PaysWith, VisitResult
from tangleway.negotiation import Role, Tariff, Usage

WAIT_MAX_S = 120.0
"""How long a visitor may have to wait for power, even if a process is killed in this time. [real
s]"""


def check_visits(evidence: RunEvidence) -> Iterator[Finding]:
    """Yield the results of the checks on a scenario's visitors, if there are any."""
    if not evidence.visits:
        return
    visits = [(visit, sales_of(visit, evidence)) for visit in evidence.visits]
    visitors_text = counted(visits, "visitor")
    energy_wh = sum(visit.energy_wh for visit, _ in visits)
    paid = format_amount(sum(sale.paid for _, sales in visits for sale in sales))
    yield finding_of(
        "visitors_got_what_they_paid",
        [fault for visit, sales in visits for fault in energy_faults(visit, sales)],
        f"{visitors_text} got {energy_wh} Wh by the outlets' displays, and paid {paid}",
    )
    yield finding_of(
        "one_payment_per_tap",
        [fault for visit, sales in visits for fault in payment_faults(visit, sales)],
        f"{sum(visit.taps for visit, _ in visits)} orders, each paid at most once; cards were"
        " charged what their receipts say",
    )

    longest = max(evidence.visits, key=lambda visit: visit.waited_s)
    yield finding_of(
        "nobody_kept_waiting",
        [
            f"{visit.who} waited {visit.waited_s:g} s for power"
            for visit in evidence.visits
            if visit.waited_s > WAIT_MAX_S
        ],
        f"{longest.who} waited longest for power: {longest.waited_s:g} s",
    )


def sales_of(visit: VisitResult, evidence: RunEvidence) -> list[Side]:
    """Return the paid or reserved sales at a visitor's outlet that began during the visit."""
    return [
        side
        for side in evidence.sides
        if side.role is Role.SELLER
        and side.transactions
        and side.agreed["place"] == visit.outlet
        and visit.began_us <= side.opened_at_us <= visit.ended_us
    ]


def energy_faults(visit: VisitResult, sales: list[Side]) -> Iterator[str]:
    """Yield a sentence for each fault: too little energy, or a payment that does not match it."""
    if visit.energy_wh < visit.wanted_wh - ROUNDING_WH:
        yield f"{visit.who} left with {visit.energy_wh} of {visit.wanted_wh} Wh"
    if not sales:
        yield f"{visit.who} paid nothing for {visit.energy_wh} Wh"
        return

    # All sales of a visit have the same tariff, because the site's prices do not change.
    # The tariff's minimum only makes the buyer pay the first slice in advance: it is no extra cost.
    tariff = msgspec.convert(sales[0].agreed["tariff"], Tariff)
    cost = msgspec.structs.replace(tariff, minimum=0).cost(Usage(energy_wh=visit.energy_wh))
    paid = sum(side.paid for side in sales)
    if abs(paid - cost) > sum(sale.slice_amount for sale in sales):
        yield (
            f"{visit.who} paid {format_amount(paid)} for {visit.energy_wh} Wh, which cost"
            f" {format_amount(cost)}"
        )
    if any(side.paid and not side.quantity for side in sales):
        yield f"{visit.who} paid for nothing"


def payment_faults(visit: VisitResult, sales: list[Side]) -> Iterator[str]:
    """Yield a sentence if an order was paid twice, or if card, receipts and ledger differ."""
    if visit.pays_with is PaysWith.CHARGE_REQUEST:
        return  # The car's agent orders, and its own journal is checked.

    payments = sum(side.paid > 0 for side in sales)
    if payments > visit.taps:
        yield f"{visit.who} has ordered {visit.taps} times, but paid {payments} times"

    # Who orders on the phone gets the address of each sale, and so every receipt. A charge that was
    # ordered with a card or by a car is only found if the phone looks while it lasts.
    paid = sum(side.paid for side in sales)
    receipts = sum(visit.receipts)
    may_miss_receipts = visit.pays_with is not PaysWith.PHONE
    are_receipts_right = receipts == paid or (may_miss_receipts and receipts < paid)
    rounded = sum(currency_in_use().round(side.paid) for side in sales)  # as the kiosk does
    if visit.spent != rounded or not are_receipts_right:
        yield (
            f"{visit.who}'s card was charged {format_amount(visit.spent)}, the receipts are for"
            f" {format_amount(receipts)}, and the site got {format_amount(paid)}"
        )
