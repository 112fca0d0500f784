"""The metric `tangleway_alert`, whose labels stay the same as long as an alert lasts."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from tangleway.alerts.alert import Alert

if TYPE_CHECKING:
    from prometheus_client.core import Metric


def alert_metric(alerts: Iterable[Alert], *, has_subjects: bool = False) -> "Metric":
    """Return a sample for each alert; with `has_subjects`, the label `who` names its subject."""
    from prometheus_client.core import GaugeMetricFamily

    names = ["about", "kind", "severity", *(["who"] if has_subjects else [])]
    metric = GaugeMetricFamily(
        "tangleway_alert", "Open alerts and warnings, by their code in the manual.", labels=names
    )
    samples = {
        (each.about or each.code, each.kind, each.severity, each.subject)[: len(names)]
        for each in alerts
    }
    for labels in sorted(samples):
        metric.add_metric([str(each) for each in labels], 1)
    return metric
