"""The offers that a car has compared, and why it has not taken the others."""

from collections.abc import Iterator

import msgspec

from ledger_core.units import M_PER_KM, S_PER_MINUTE
from tangleway.dashboard.model.amounts import tokens
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain

OFFERS_KEPT = 16
"""Maximum number of offers in one comparison; a car asks no more sellers at once."""

# Smaller differences between two offers are not named.
DETOUR_MIN_M = 50
DELAY_MIN_S = 30


class ComparedOffer(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An offer as its buyer has estimated it; see the telemetry `choice`."""

    seller: str
    cost: int = 0
    """The expected cost, including tolls. [base units]"""
    toll: int = 0
    duration_s: float = 0.0
    detour_m: float = 0.0
    score: int | None = None
    """The cost plus the value of time and detour; None for a user's own policy. [base units]"""
    objection: str = ""
    """What has ruled the offer out, whatever its score."""


def compared_offers(reported: object) -> tuple[ComparedOffer, ...]:
    """Return the offers in a message, the chosen one first; none if the message is invalid."""
    try:
        offers = msgspec.convert(reported, list[ComparedOffer])[:OFFERS_KEPT]
    except msgspec.ValidationError:
        return ()
    return tuple(
        msgspec.structs.replace(
            each, seller=plain(each.seller, NAME_LENGTH_MAX), objection=plain(each.objection)
        )
        for each in offers
    )


def why_not(rival: ComparedOffer, chosen: ComparedOffer) -> str:
    """Return in what a rival's offer was worse than the chosen one."""
    if rival.objection:
        return rival.objection
    if drawbacks := ", ".join(_drawbacks(rival, chosen)):
        return drawbacks
    return "ranked lower by the car's policy" if rival.score is None else "about equal"


def _drawbacks(rival: ComparedOffer, chosen: ComparedOffer) -> Iterator[str]:
    if (detour_m := rival.detour_m - chosen.detour_m) >= DETOUR_MIN_M:
        yield f"+{detour_m / M_PER_KM:.1f} km detour"
    if (delay_s := rival.duration_s - chosen.duration_s) >= DELAY_MIN_S:
        yield f"+{max(1, round(delay_s / S_PER_MINUTE))} min"
    if rival.toll > chosen.toll:
        yield f"+{tokens(rival.toll - chosen.toll)} toll"
    if (dearer := rival.cost - rival.toll - chosen.cost + chosen.toll) > 0:
        yield f"+{tokens(dearer)} cost"
