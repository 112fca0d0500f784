"""Splits a signed record into the fields that a viewer shows and a remainder, and joins them again.

Recordings so keep each byte of a record only once.
"""

from struct import Struct, error as StructError  # noqa: N812 (it is a class)
from sys import intern

from ledger_core import RECORD_SIZE, Kind, id_of_record
from tangleway.dashboard.model import Tx
from tangleway.dashboard.observed import Record

KINDS = {int(kind): kind.name.lower() for kind in Kind}
"""The name of each kind of record, by its number."""

_RECORD = Struct("<s B 6s 32s 32s 32s 32s Q Q Q 96s")
"""Version, kind, network and validity, both parents, issuer, target, amount, sequence, time, and
digest and signature."""

assert _RECORD.size == RECORD_SIZE


def read_record(record: bytes, position: int) -> Record:
    """Return a record as an observation."""
    version, kind, scope, *keys, amount, sequence, at_us, tail = _RECORD.unpack(record)
    # Interned, because the same few accounts and parents are repeated.
    parent_a, parent_b, issuer, target = (intern(each.hex()) for each in keys)
    return Record(
        id=intern(id_of_record(record).hex()),
        position=position,
        kind=KINDS.get(kind, str(kind)),
        issuer=issuer,
        target=target,
        amount=amount,
        sequence=sequence,
        issued_at_us=at_us,
        parents=(parent_a, parent_b),
        remainder=version + scope + tail,
    )


def signed_record(tx: Tx) -> bytes | None:
    """Return a transaction's record as it was signed; None if the viewer lacks some of it."""
    rest = tx.remainder
    try:
        keys = map(bytes.fromhex, (tx.parents[0], tx.parents[-1], tx.issuer, tx.target))
        numbers = (tx.amount, tx.sequence, tx.issued_at_us)
        record = _RECORD.pack(rest[:1], Kind[tx.kind.upper()], rest[1:7], *keys, *numbers, rest[7:])
    except (LookupError, ValueError, StructError):
        return None
    return record if rest else None
