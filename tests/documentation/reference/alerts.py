"""The page on all kinds of alerts."""

import re

from tangleway.alerts.catalogue import SUBJECTS, kinds_in
from tangleway.alerts.kind import AlertKind
from tangleway.alerts.problem import Severity
from tests.documentation.reference.texts import page, prose

INTRODUCTION = """# Alerts

Look up an alert by its words, or by its code. The dashboard shows the same text: press `9`, and
select the alert. Programs find the code as `kind` in `status --json`, `site show --json` and the
metric `tangleway_alert`. Codes never change; sentences may.

| severity | act | level | fails `status --check`, and is sent |
|---|---|---|---|
| urgent | now | `ERR` | yes |
| soon | within days | `WARN` | yes |
| warning | when it suits you | `WARN` | no |

[Monitoring](../operating/monitoring.md) explains how alerts reach you.
"""

SEVERITIES = {
    Severity.URGENT: "Urgent.",
    Severity.SOON: "Act soon.",
    Severity.WARNING: "Warning.",
}

VALUE = re.compile(r"\{[^}]*\}")


def alerts() -> str:
    """Return the page."""
    sections = (
        page(f"## {subject.__doc__.splitlines()[0].rstrip('.')}", *map(_entry, kinds))
        for subject in SUBJECTS
        if (kinds := kinds_in(subject))
    )
    return page(INTRODUCTION, *sections)


def _entry(kind: AlertKind) -> str:
    causes = (VALUE.sub("…", each.cause) for each in (kind, *kind.wordings))
    quoted = "; ".join(f"“{each}”" for each in dict.fromkeys(causes) if each.strip("… :"))
    return page(
        f"### {kind.code}",
        prose(f"{SEVERITIES[kind.severity]} {kind.meaning} {kind.sales}"),
        *([prose(f"It says: {quoted}.")] if quoted else []),
        prose(f"What to do: {kind.station_advice}"),
    )
