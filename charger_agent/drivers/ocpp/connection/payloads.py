"""The payload of a message, and how all versions of OCPP write times and connectors' states."""

from datetime import UTC, datetime
from typing import Any, TypeAlias

from ledger_core.units import US_PER_S

Payload: TypeAlias = dict[str, Any]


CLOCK_UNTIL_US = 4_102_444_800_000_000
"""The year 2100. If a clock shows a later time, it is wrong. [µs since 1970]"""


def parse_time(text: str) -> int | None:
    """Return a time in µs since 1970, or None if it is invalid.

    A time without a zone counts as UTC. The time may be wrong, for example if the station's clock
    was never set.
    """
    try:
        read = datetime.fromisoformat(text)
        zoned = read if read.tzinfo else read.replace(tzinfo=UTC)
        # A date without a time of day is invalid.
        return round(zoned.timestamp() * US_PER_S) if "T" in text.upper() else None
    except (ValueError, OverflowError):
        return None


def format_time(at_us: int) -> str:
    """Return a time in OCPP's format, in UTC with milliseconds."""
    at = datetime.fromtimestamp(at_us / US_PER_S, tz=UTC)
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def connector_states(action: str, request: Payload) -> list[Payload]:
    """Return the connectors' states in a valid request, each as a StatusNotification.

    A station with OCPP 2.1 may report them only in a NotifyEvent.
    """
    if action != "NotifyEvent":
        return [request] if action == "StatusNotification" else []
    return [
        {
            "timestamp": request["generatedAt"],
            "connectorStatus": event["actualValue"],
            "evseId": evse["id"],
            "connectorId": evse.get("connectorId", 1),
        }
        for event in request["eventData"]
        if event["component"]["name"].casefold() == "connector"
        and event["variable"]["name"].casefold() == "availabilitystate"
        and (evse := event["component"].get("evse"))
    ]
