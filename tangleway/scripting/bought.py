"""The result of a purchase, as programs get it."""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from ledger_core import TOKEN
from tangleway.buying import PurchaseResult, Visit
from tangleway.runtime import Runtime

RECEIPT_TIMEOUT_S = 6.0
"""How long a result waits for its receipt. A later one is still saved. [real s]"""

RECEIPT_POLL_S = 0.05


@dataclass(frozen=True, kw_only=True)
class Bought:
    """The result of a purchase."""

    service: str
    """`charge`, `park`, `toll` or `item`."""
    seller: str
    """The seller's name."""
    place: str
    """The outlet, bay, gate or item."""
    energy_wh: int
    """The delivered energy. [Wh]"""
    time_s: int
    """The time that the service has lasted. [s]"""
    paid: float
    """In tokens or in the network's currency."""
    reason: str
    """Why the purchase has ended; it may be empty."""
    receipt: Path | None
    """The receipt's file; None if there is none."""
    is_inside: bool
    """Whether the car is still in its car park; the same call then pays for its way out."""


async def bought_in(visit: Visit, runtime: Runtime) -> Bought:
    """Return what a visit has bought so far, with the receipt of its latest agreement."""
    latest = visit.agreements[-1]
    result = PurchaseResult.of(latest)
    receipt = Path(runtime.settings.receipts) / f"{result.dialogue}.json"
    with suppress(TimeoutError):
        async with runtime.clock.timeout(RECEIPT_TIMEOUT_S):
            while latest.paid and not receipt.exists():
                await runtime.clock.sleep(RECEIPT_POLL_S)

    return Bought(
        service=result.service,
        seller=result.seller,
        place=result.place,
        energy_wh=visit.energy_wh,
        time_s=sum(each.bill.usage.stay_s for each in visit.agreements),
        paid=visit.cost / TOKEN,
        reason=result.reason,
        receipt=receipt if receipt.exists() else None,
        is_inside=result.is_inside and visit.stay is not None,
    )
