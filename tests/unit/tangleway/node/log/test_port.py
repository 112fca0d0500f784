"""The log's port: entries and the chain of their digests."""

from hashlib import sha256

from ledger_core import RECORD_SIZE
from tangleway.node.log.port import FIRST_DIGEST, LogEntry, chain_digest


def test_chain_digest_matches_the_specification() -> None:
    """It is the hash of the previous digest, the time and the records."""
    entry = LogEntry(first=0, at_us=258, records=bytes(RECORD_SIZE))
    expected = sha256(bytes(32) + b"\x02\x01" + bytes(6) + bytes(RECORD_SIZE)).digest()
    assert chain_digest(FIRST_DIGEST, entry) == expected


def test_chain_digest_covers_predecessor_time_and_records_but_not_payloads() -> None:
    """Payloads may be pruned."""
    entry = LogEntry(first=0, at_us=1, records=bytes(RECORD_SIZE))
    others = [
        chain_digest(bytes([1]) * 32, entry),
        chain_digest(FIRST_DIGEST, LogEntry(first=0, at_us=2, records=entry.records)),
        chain_digest(FIRST_DIGEST, LogEntry(first=0, at_us=1, records=bytes(2 * RECORD_SIZE))),
    ]
    with_payload = LogEntry(first=0, at_us=1, records=entry.records, payloads=((0, b"x"),))
    digest = chain_digest(FIRST_DIGEST, entry)
    assert digest not in others
    assert chain_digest(FIRST_DIGEST, with_payload) == digest


def test_number_of_records_in_a_log_entry_follows_from_its_byte_length() -> None:
    assert LogEntry(first=0, at_us=1, records=bytes(3 * RECORD_SIZE)).count == 3
