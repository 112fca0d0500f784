"""The page on the metrics that the programs tell Prometheus."""

import asyncio
import tempfile
from collections.abc import Iterable
from pathlib import Path

from prometheus_client.core import Metric

from tangleway.alerts.metric import alert_metric
from tangleway.basics.metrics_exporter import Exporter
from tangleway.node.process import ValidatorCounts, ValidatorExposition
from tangleway.runtime.sessions.seller.status import seller_metrics
from tests.documentation.reference.texts import code, page, table
from tests.support.node.street import HandClock, notary_of, opened
from tests.support.node.street_exposition import exposition_of

INTRODUCTION = """# Metrics

What the programs serve at `/metrics`, for Prometheus. A seller does so at the address of its
setting `prometheus`, a node or validator at `metrics.bind`.
[Monitoring](../operating/monitoring.md) says which of them deserve an alert.
"""

SUFFIXES = {"counter": "_total", "info": "_info"}


async def families() -> dict[str, list[Metric]]:
    """Return the metrics of each kind of program."""
    clock = HandClock()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        async with opened(folder, clock) as state:
            with notary_of(state, folder, clock=clock) as notary:
                of_node = exposition_of(state, notary, clock=clock).gather()
        with Exporter("127.0.0.1:0", gather=list, data=folder) as exporter:
            of_all = list(exporter.collect())
    return {
        "Charging site, car park and toll gate": [
            *seller_metrics({}, sales=0, earned=0),
            alert_metric(()),
        ],
        "Node": of_node,
        "Validator": ValidatorExposition(counts=ValidatorCounts()).gather(),
        "The process": of_all,
    }


def full_name(family: Metric) -> str:
    """Return the name by which a query asks for a metric."""
    return family.name + SUFFIXES.get(family.type, "")


def metrics() -> str:
    """Return the page."""
    sections = (
        page(f"## {title}", _table(each)) for title, each in asyncio.run(families()).items()
    )
    return page(INTRODUCTION, *sections)


def _table(reported: Iterable[Metric]) -> str:
    rows = (
        (f"`{full_name(each)}`", each.type, code(each._labelnames), each.documentation)
        for each in reported
    )
    return table(("metric", "type", "labels", "meaning"), rows)
