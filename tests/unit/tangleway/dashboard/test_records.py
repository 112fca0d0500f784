"""What a viewer reads of records, without arrays, is what stands in them."""

from ledger_core import ID_SIZE, Verdict, record_ids
from tangleway.dashboard.feeds.records import ReceivedEvent, observe, read_records
from tangleway.dashboard.observed import RecordsAccepted, RecordsRefused
from tangleway.node import AcceptedHeader, RefusedHeader
from tests.support.node.street import joined, payments

RECORDS = joined(payments(3))


def test_parsed_fields_match_the_ledgers_record_layout() -> None:
    reported = read_records(RECORDS.tobytes(), 7)
    for place, (one, record) in enumerate(zip(reported, RECORDS, strict=True)):
        assert one.id == record_ids(record).tobytes().hex()
        assert (one.position, one.kind) == (7 + place, "transfer")
        assert one.issuer == record["issuer"].tobytes().hex()
        assert one.target == record["target"].tobytes().hex()
        assert one.parents == tuple(
            record[name].tobytes().hex() for name in ("parent_a", "parent_b")
        )
        numbers = (record["amount"], record["sequence"], record["issued_at"])
        assert (one.amount, one.sequence, one.issued_at_us) == numbers


def test_truncated_record_is_skipped_and_earlier_ones_are_reported() -> None:
    header = AcceptedHeader(boot=1, number=0, first=7, at_us=2)
    reported = observe(ReceivedEvent(header, RECORDS.tobytes()[:-1]), 3)
    assert isinstance(reported, RecordsAccepted)
    assert (reported.count, [one.position for one in reported.records]) == (2, [7, 8])


def test_refused_records_keep_their_verdicts() -> None:
    body = b"".join(bytes([one]) * ID_SIZE for one in (1, 2, 3, 4))
    codes = bytes([Verdict.SEQUENCE_GAP, Verdict.BAD_SIGNATURE])
    reported = observe(ReceivedEvent(RefusedHeader(boot=1, number=0, at_us=2), body + codes), 3)
    assert isinstance(reported, RecordsRefused)
    assert [(one.issuer[:2], one.id[:2], one.verdict) for one in reported.records] == [
        ("01", "03", "SEQUENCE_GAP"),
        ("02", "04", "BAD_SIGNATURE"),
    ]
