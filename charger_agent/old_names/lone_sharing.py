"""What a `PowerSharing` does about stuck outlets if a program uses it without a `SitePower`."""

from collections.abc import Mapping

from charger_agent.power.wiring import SiteLimits


def shares_around_w(
    asked_w: Mapping[str, int], stuck_w: Mapping[str, int], limits: SiteLimits
) -> dict[str, int]:
    """Return the shares of a program's plan, lowered to what the stuck outlets leave. [W]"""
    shares_w = limits.shares_w({**asked_w, **stuck_w}, booked_w=stuck_w)
    return {name: shares_w.get(name, 0) for name in asked_w if name not in stuck_w}
