"""The announcer: events are numbered without gaps, topic by topic."""

import numpy as np

from ledger_core import Ledger, Verdict, record_ids
from tangleway.node.log import LogEntry
from tangleway.node.process import Counts
from tangleway.node.protocol import AcceptedHeader, MetricsHeader, RefusedHeader
from tangleway.node.server.admission import AdmissionQueue
from tangleway.node.server.announcer import Announcer
from tests.support.node.street import GENESIS, SUPPLY, event_header, joined, payments

ENTRY = LogEntry(first=3, at_us=9, records=joined(payments(2)).tobytes())


def test_accepted_event_has_the_position_time_and_record_bytes() -> None:
    event = Announcer(boot=5).accepted(ENTRY)
    assert event_header(event) == AcceptedHeader(boot=5, number=0, first=3, at_us=9)
    assert event[2] == ENTRY.records


def test_refused_records_are_announced_with_issuer_id_and_verdict() -> None:
    """Only the refused ones, column by column; a repeated record is none."""
    records = joined(payments(3))
    codes = np.array([Verdict.EXPIRED, Verdict.ALREADY_ACCEPTED, Verdict.SEQUENCE_GAP], np.uint8)
    event = Announcer(boot=5).refused(records, codes, at_us=9)
    assert event_header(event) == RefusedHeader(boot=5, number=0, at_us=9)
    chosen = records[[0, 2]]
    issuers, ids = chosen["issuer"].tobytes(), record_ids(chosen).tobytes()
    assert event[2] == issuers + ids + bytes([Verdict.EXPIRED, Verdict.SEQUENCE_GAP])


def test_metrics_event_has_size_supply_balances_queues_and_verdicts() -> None:
    admission, counts = AdmissionQueue(), Counts()
    counts.count(bytes([Verdict.EXPIRED]))
    header = event_header(
        Announcer(boot=5).metrics(Ledger(GENESIS), admission, counts, at_us=1_000_005)
    )
    assert isinstance(header, MetricsHeader)
    assert (header.size, header.supply, header.balances, header.holds) == (1, SUPPLY, SUPPLY, 0)
    assert (header.refused_per_s, header.queue_records, header.queue_lanes) == (1.0, 0, 0)
    assert header.verdicts["EXPIRED"] == 1


def test_each_event_topic_has_its_own_sequence_numbers() -> None:
    """A subscriber of one topic must not see false gaps."""
    announcer = Announcer(boot=5)
    ledger, admission, counts = Ledger(GENESIS), AdmissionQueue(), Counts()
    events = [
        announcer.accepted(ENTRY),
        announcer.metrics(ledger, admission, counts, at_us=6),
        announcer.accepted(ENTRY),
        announcer.metrics(ledger, admission, counts, at_us=7),
    ]
    assert [event_header(event).number for event in events] == [0, 0, 1, 1]
