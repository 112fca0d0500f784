"""The telemetry `choice`, which tells a dashboard why a car has preferred one offer."""

from vehicle_agent.simulated.market.policy import (
    BuyingPolicy,
    Offer,
    OfferConditions,
    is_acceptable,
    is_late,
)


def compared_offer(
    offer: Offer, policy: BuyingPolicy, conditions: OfferConditions, *, chosen: Offer
) -> dict[str, object]:
    """Return an offer's estimates, and what has ruled it out, ready for JSON."""
    objection = ""
    if not is_acceptable(offer, conditions):
        objection = "above the budget"
    elif is_late(offer, conditions) and not is_late(chosen, conditions):
        objection = "ready too late"

    is_built_in = type(policy) is BuyingPolicy  # A user's function is not called just for display.
    return {
        "seller": offer.seller,
        "cost": offer.price,
        "toll": offer.toll,
        "duration_s": round(offer.duration_s),
        "detour_m": round(offer.detour_m),
        "score": policy.score(offer, conditions) if is_built_in else None,
        "objection": objection,
    }
