"""The announcer: it reports the node's work as numbered events."""

import numpy as np
import numpy.typing as npt
from msgspec import UNSET

from ledger_core import Ledger, Records, Verdict, record_ids
from tangleway.node.cosigning import Pending
from tangleway.node.errors import OtherTreeError
from tangleway.node.log import LogEntry
from tangleway.node.process import Counts, RateMeter
from tangleway.node.protocol import (
    AcceptedHeader,
    AlarmHeader,
    CheckpointHeader,
    FinalHeader,
    MetricsHeader,
    RefusedHeader,
    Topic,
    encode_event,
)
from tangleway.node.server.admission import AdmissionQueue


class Announcer:
    """Creates events about the node's work, numbered without gaps for each topic.

    Args:
        boot: When the node was started. [µs]
    """

    def __init__(self, boot: int) -> None:
        self._boot = boot
        self._next = dict.fromkeys(Topic, 0)
        self._meter = RateMeter(boot)

    def accepted(self, entry: LogEntry) -> list[bytes]:
        """Announce the records of a log entry that is saved."""
        header = AcceptedHeader(
            **self._next_place(Topic.ACCEPTED), first=entry.first, at_us=entry.at_us
        )
        return encode_event(Topic.ACCEPTED, header, entry.records)

    def refused(self, records: Records, codes: npt.NDArray[np.uint8], *, at_us: int) -> list[bytes]:
        """Announce the refused records of a batch.

        Args:
            records: The records of a batch, shape (n,).
            codes: The records' verdicts, shape (n,).
            at_us: The ledger's time at which they were judged. [µs]
        """
        chosen = codes > Verdict.ALREADY_ACCEPTED
        header = RefusedHeader(**self._next_place(Topic.REFUSED), at_us=at_us)
        issuers = records["issuer"][chosen].tobytes()
        ids = record_ids(records[chosen]).tobytes()
        return encode_event(Topic.REFUSED, header, issuers + ids + codes[chosen].tobytes())

    def checkpoint(self, pending: Pending, *, at_us: int) -> list[bytes]:
        """Announce a checkpoint that the node has signed, now or earlier."""
        header = CheckpointHeader(
            **self._next_place(Topic.CHECKPOINT), size=pending.size, at_us=at_us
        )
        return encode_event(Topic.CHECKPOINT, header, pending.note.encode())

    def final(self, pending: Pending, *, at_us: int) -> list[bytes]:
        """Announce that a quorum has signed a checkpoint."""
        header = FinalHeader(
            **self._next_place(Topic.FINAL),
            size=pending.size,
            signatures=len(pending.names),
            at_us=at_us,
            signed_at_us=pending.signed_at_us,
        )
        return encode_event(Topic.FINAL, header, pending.note.encode())

    def alarm(self, error: OtherTreeError, note: bytes, *, at_us: int) -> list[bytes]:
        """Announce that validators have signed a different tree.

        Args:
            error: The validators and the checkpoint's size.
            note: The note that they have signed.
            at_us: The current time. [µs]
        """
        header = AlarmHeader(
            **self._next_place(Topic.ALARM),
            size=error.size,
            at_us=at_us,
            names=error.names,
            reason=str(error),
        )
        return encode_event(Topic.ALARM, header, note)

    def own_alarm(self, reason: str, *, size: int, at_us: int) -> list[bytes]:
        """Announce that the node's own signature engines disagree.

        Args:
            reason: What the engines disagree about.
            size: The number of records in the log.
            at_us: The current time. [µs]
        """
        header = AlarmHeader(
            **self._next_place(Topic.ALARM), size=size, at_us=at_us, names="", reason=reason
        )
        return encode_event(Topic.ALARM, header)

    def metrics(
        self,
        ledger: Ledger,
        admission: AdmissionQueue,
        counts: Counts,
        *,
        at_us: int,
        outdated_clients: int = 0,
    ) -> list[bytes]:
        """Announce the node's metrics, with the rates since the last such event.

        Args:
            ledger: The ledger's state.
            admission: The queue of submissions.
            counts: The node's counters.
            at_us: The current time. [µs]
        """
        rates = self._meter.measure(counts, at_us=at_us)
        published = {topic.value: count for topic, count in self._next.items()}
        header = MetricsHeader(
            **self._next_place(Topic.METRICS),
            at_us=at_us,
            size=ledger.size,
            supply=ledger.supply,
            balances=ledger.balances_total,
            holds=ledger.holds_total,
            **rates._asdict(),
            queue_records=admission.cost,
            queue_lanes=admission.lanes,
            verdicts=counts.by_name(),
            published=published,
            outdated_clients=outdated_clients or UNSET,
        )
        return encode_event(Topic.METRICS, header)

    def _next_place(self, topic: Topic) -> dict[str, int]:
        """Return an event's position in its topic: the node's start time, and the next number."""
        number = self._next[topic]
        self._next[topic] = number + 1
        return {"boot": self._boot, "number": number}
