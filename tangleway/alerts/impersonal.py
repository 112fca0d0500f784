"""Alerts for readers outside a seller's own commands and dashboard."""

import re

from msgspec.structs import replace

from tangleway.alerts.alert import Alert
from tangleway.alerts.catalogue import impersonal

WITH_SUMS = ("bank-payment-", "bank-refund-", "bank-dispute-", "debts-overdue", "kiosk-money-low")
"""The starts of the codes of alerts that have a payment, an account or a driver's sum."""

SHORT_KEY = re.compile(r"\b[0-9a-f]{4,}…")
"""Matches an account as dashboards abbreviate it."""

FOR_STAFF = "a payment needs attention: staff see it in tangleway status"


def impersonal_text(alert: Alert) -> str:
    """Return an alert's problem without members' names, and without what staff have typed."""
    return impersonal(alert.kind) or alert.problem


def without_people(alert: Alert) -> Alert:
    """Return an alert with its `impersonal_text` and without accounts, for notifications."""
    return _with_text(alert, SHORT_KEY.sub("an account", impersonal_text(alert)))


def for_strangers(alert: Alert) -> Alert:
    """Return an alert without people and without their sums, for a broker and for metrics."""
    has_sums = alert.kind.startswith(WITH_SUMS)
    return _with_text(alert, FOR_STAFF) if has_sums else without_people(alert)


def _with_text(alert: Alert, text: str) -> Alert:
    return alert if text == alert.problem else replace(alert, problem=text, action="")
