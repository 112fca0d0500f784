"""Reads the alerts in an agent's telemetry, which anybody on the broker may have sent."""

from collections.abc import Mapping
from contextlib import suppress

import msgspec

from tangleway.alerts.alert import OPEN_ALERTS, Alert
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain

ALERTS_KEPT = 128
"""Maximum number of alerts that are read from one message."""


class KioskNews(msgspec.Struct, frozen=True, kw_only=True):
    """The latest alerts of a kiosk, which is not listed as an agent."""

    heard_us: int
    """When they arrived. [µs]"""
    alerts: tuple[Alert, ...]


def alerts_in(fields: Mapping[str, object]) -> tuple[Alert, ...]:
    """Return the valid alerts in a message; a recorded one may list none."""
    listed = fields.get(OPEN_ALERTS)
    alerts = []
    for each in listed[:ALERTS_KEPT] if isinstance(listed, list) else ():
        with suppress(msgspec.ValidationError):
            alerts.append(printable(msgspec.convert(each, Alert)))
    return tuple(alerts)


def printable(alert: Alert) -> Alert:
    """Return another program's alert with texts that are safe to show."""
    problem = plain(alert.problem)
    return msgspec.structs.replace(
        alert,
        about=plain(alert.about, NAME_LENGTH_MAX),
        problem=problem,
        kind=plain(alert.kind, NAME_LENGTH_MAX),
        action=alert.action if problem.endswith(f": {alert.action}") else "",
    )
