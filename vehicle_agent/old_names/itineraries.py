"""A function on itineraries that earlier versions offered, and that cars no longer use."""

from collections.abc import Sequence

from vehicle_agent.simulated.needs import Drive, Step


def destination_after(itinerary: Sequence[Step], index: int, *, here: str) -> str:
    """Return the destination of the next drive after a step, or `here` if there is none."""
    return next((step.to for step in itinerary[index + 1 :] if isinstance(step, Drive)), here)
