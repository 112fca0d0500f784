"""Converts the counters of the node and the validator to Prometheus metrics.

This module is only loaded if metrics are requested. The counters are read in the event loop of the
process that owns them, so that they are consistent. `Exporter` writes them as text. The name of
each metric ends with its unit. Counters that only grow, and restart at 0 with the process, end with
`_total`.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    InfoMetricFamily,
    Metric,
)

from ledger_core import Verdict, engine_in_use
from tangleway.node.cosigning import LogEvidence, Notary
from tangleway.node.process.metrics import Counts, Histogram, ValidatorCounts
from tangleway.node.server import AdmissionQueue
from tangleway.node.store import OpenedLedger

_SECOND_US = 1e6
_NO_REFUSALS = (Verdict.ACCEPTED, Verdict.ALREADY_ACCEPTED)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeExposition:
    """Collects the metrics of a node."""

    state: OpenedLedger
    """The node's ledger."""
    admission: AdmissionQueue
    """The queue of submissions."""
    notary: Notary
    """Has the signed checkpoints."""
    evidence: LogEvidence
    """Counts the validators' signatures that were refused."""
    counts: Counts
    """The counters."""
    clock: Callable[[], int]
    """Returns the time. [µs]"""

    def gather(self) -> list[Metric]:
        """Return all metrics.

        Raises:
            DamagedError: The log cannot be read.
        """
        return [
            *self._record_metrics(),
            *self._duration_metrics(),
            *self._queue_metrics(),
            *self._ledger_metrics(),
            *self._checkpoint_metrics(),
        ]

    def _record_metrics(self) -> Iterable[Metric]:
        counts = self.counts
        named = {verdict: int(counts.verdicts[verdict]) for verdict in Verdict}
        yield _counter("records_accepted", "Accepted transactions.", named[Verdict.ACCEPTED])
        yield _counter(
            "records_repeated",
            "Transactions accepted before.",
            named[Verdict.ALREADY_ACCEPTED],
        )

        refused = CounterMetricFamily(
            "tangleway_records_refused", "Refused transactions, by verdict.", labels=["verdict"]
        )
        for verdict in Verdict:
            if verdict not in _NO_REFUSALS:
                refused.add_metric([verdict.name], named[verdict])
        yield refused

        yield _counter("questions", "Answered queries.", counts.questions)
        yield _counter(
            "requests_refused",
            "Refused requests.",
            counts.refused_requests,
        )
        yield _counter("events_dropped", "Events lost by slow subscribers.", counts.events_dropped)

    def _duration_metrics(self) -> Iterable[Metric]:
        counts = self.counts
        yield _histogram("batch_records", "Transactions in a batch.", counts.batch_records)
        for name, text, histogram in (
            (
                "submission_seconds",
                "Time from a transaction's arrival to its durable answer.",
                counts.submission_us,
            ),
            (
                "validation_seconds",
                "Time to check signatures and rules of a batch.",
                counts.validation_us,
            ),
            ("log_write_seconds", "Time to write and sync a batch.", counts.log_write_us),
        ):
            yield _histogram(name, text, histogram, scale=_SECOND_US)

    def _queue_metrics(self) -> Iterable[Metric]:
        admission = self.admission
        yield _gauge(
            "queue_cost_records",
            "Waiting transactions; payloads also count, by their size.",
            admission.cost,
        )
        yield _gauge("queue_lanes", "Queues with waiting transactions.", admission.lanes)
        yield _gauge(
            "queue_issuers",
            "Issuers with waiting transactions; all unknown ones count as one.",
            admission.issuers,
        )

    def _ledger_metrics(self) -> Iterable[Metric]:
        ledger = self.state.ledger
        for name, text, value in (
            ("log_records", "Transactions in the log.", self.state.log.size),
            ("supply_units", "Base units minted.", ledger.supply),
            ("balances_units", "Base units in accounts.", ledger.balances_total),
            ("holds_units", "Base units in open holds.", ledger.holds_total),
        ):
            yield _gauge(name, text, value)
        yield _engine_metric()

    def _checkpoint_metrics(self) -> Iterable[Metric]:
        now_us = self.clock()
        size = self.state.log.size
        latest = self.notary.latest
        final = self.notary.final
        final_size = 0 if final is None else final.size
        for name, text, value in (
            (
                "checkpoint_lag_records",
                "Transactions after the latest checkpoint.",
                size - latest.size,
            ),
            (
                "checkpoint_age_seconds",
                "Age of the latest checkpoint.",
                (now_us - latest.signed_at_us) / _SECOND_US,
            ),
            ("final_lag_records", "Transactions that are not final.", size - final_size),
            (
                "final_lag_seconds",
                "Age of the oldest transaction that is not final, or 0.",
                self._waiting_s(final_size, now_us),
            ),
        ):
            yield _gauge(name, text, value)

        sizes = GaugeMetricFamily(
            "tangleway_validator_size_records",
            "Size of the last checkpoint signed, by validator.",
            labels=["validator"],
        )
        for name, signed in sorted(self.notary.sizes.items()):
            sizes.add_metric([name], signed)
        yield sizes

        refused = self.counts.refused_cosignatures
        yield _counter("cosignatures_refused", "Refused cosignatures.", refused)
        alarms = CounterMetricFamily(
            "tangleway_alarms",
            "Cosignatures of another tree, by validator.",
            labels=["validator"],
        )
        for name, count in sorted(self.evidence.refused_cosignatures.items()):
            alarms.add_metric([name], count)
        yield alarms

    def _waiting_s(self, final_size: int, now_us: int) -> float:
        """Return how long the oldest record that is not final has been waiting. [s]"""
        oldest = self.state.lookups.stored(final_size)
        return 0.0 if oldest is None else max(now_us - oldest.at_us, 0) / _SECOND_US


@dataclass(frozen=True, slots=True, kw_only=True)
class ValidatorExposition:
    """Collects the metrics of a validator."""

    counts: ValidatorCounts
    """The counters."""

    def gather(self) -> list[Metric]:
        counts = self.counts
        return [
            _gauge("judged_size_records", "Checked transactions.", counts.size),
            _gauge(
                "cosigned_size_records",
                "Transactions in its latest signed checkpoint.",
                counts.cosigned_size,
            ),
            _gauge(
                "behind_records",
                "Transactions of the latest checkpoint still to check.",
                max(counts.seen_size - counts.size, 0),
            ),
            _counter("judged_records", "Transactions checked since the start.", counts.judged),
            _counter(
                "judging_seconds",
                "Time spent on checking transactions.",
                counts.judging_us / _SECOND_US,
            ),
            _counter("alarms", "Errors found in the log.", counts.alarms),
            _gauge(
                "alarm_position",
                "Position of the error, or -1.",
                counts.alarm_position,
            ),
            _engine_metric(),
        ]


def _gauge(name: str, text: str, value: float) -> Metric:
    return GaugeMetricFamily(f"tangleway_{name}", text, value=value)


def _counter(name: str, text: str, value: float) -> Metric:
    return CounterMetricFamily(f"tangleway_{name}", text, value=value)


def _engine_metric() -> Metric:
    engine = engine_in_use()
    facts = {"name": engine.name, "instructions": engine.instructions}
    return InfoMetricFamily(
        "tangleway_engine", "Signature engine and its vector instructions.", value=facts
    )


def _histogram(name: str, text: str, histogram: Histogram, *, scale: float = 1) -> Metric:
    buckets = []
    sum_so_far = 0
    names = [f"{bound / scale:g}" for bound in histogram.bounds] + ["+Inf"]
    for bound, count in zip(names, histogram.counts, strict=True):
        sum_so_far += count
        buckets.append((bound, sum_so_far))
    return HistogramMetricFamily(
        f"tangleway_{name}", text, buckets=buckets, sum_value=histogram.total / scale
    )
