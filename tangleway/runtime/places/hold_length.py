"""Warns a seller whose settings make its holds longer than buyers accept."""

from collections.abc import Iterator

from ledger_core.units import S_PER_HOUR
from tangleway.negotiation.buyer import HOLD_SPARE_S, OUTAGE_S
from tangleway.runtime.places.places import CLOSE_S, START_SLACK_S
from tangleway.runtime.settings import AgentSettings


def hold_warnings(settings: AgentSettings, *, extra_s: float, setting: str) -> Iterator[str]:
    """Yield a sentence if a buyer with default settings would refuse the seller's holds.

    Args:
        extra_s: How much longer than requested a service may keep its place. [simulated s]
        setting: The setting that most of this time comes from.
    """
    spare_s = (HOLD_SPARE_S - extra_s) / settings.clock.speed - START_SLACK_S - CLOSE_S
    if settings.ledger.outage_s > OUTAGE_S + spare_s:
        hours = int((OUTAGE_S + spare_s) // S_PER_HOUR)
        yield (
            f"ledger.outage_s and {setting} make holds so long that buyers with default settings,"
            f' and kiosks, may refuse the offers: set ledger.outage_s to "{hours} h" or less'
        )
