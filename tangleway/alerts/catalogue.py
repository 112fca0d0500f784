"""All kinds of alerts, by subject and by code."""

from types import ModuleType

from tangleway.alerts.kind import AlertKind
from tangleway.alerts.kinds import (
    bank,
    barriers,
    edits,
    grid,
    kiosk,
    network,
    operations,
    outcomes,
    outlets,
    prices,
    service,
    vehicles,
)

SUBJECTS = (
    outcomes,
    outlets,
    grid,
    barriers,
    prices,
    kiosk,
    bank,
    edits,
    operations,
    service,
    network,
    vehicles,
)
"""The modules with declarations, in the manual's order. Their docstrings are its headings."""


def kinds_in(subject: ModuleType) -> list[AlertKind]:
    """Return the kinds that a module declares, without their other wordings."""
    declared = (each for each in vars(subject).values() if isinstance(each, AlertKind))
    return [each for each in declared if not any(each is other for other in each.wordings)]


KINDS = {kind.code: kind for subject in SUBJECTS for kind in kinds_in(subject)}


def impersonal(code: str) -> str:
    """Return the sentence that replaces a kind's alerts where no person may be named, if any."""
    return KINDS[code].impersonal if code in KINDS else ""
