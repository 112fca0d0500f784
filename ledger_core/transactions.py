"""Functions that create signed records of each kind.

A hold pays for a session: `hold` opens it, the payer sends one `settle` after another, each for
everything delivered so far, and the payee submits the highest one. `release` and `reclaim` return
everything to the payer.

The functions only refuse values that do not fit into their fields. The ledger decides whether a
record is valid, so that tests and developers can also create records that will be refused.
"""

import struct

import numpy as np

from ledger_core.errors import RecordFieldError
from ledger_core.keys import KeyPair
from ledger_core.record_form import as_id, as_integer
from ledger_core.records import ID_SIZE, RECORD, SIGNED_SIZE, VERSION, ZERO, Kind, Records

_SIGNED = struct.Struct("<BBHI32s32s32s32sQQQ32s")
"""The signed part of a record, in the order of RECORD's fields."""

assert _SIGNED.size == SIGNED_SIZE


def _create_signed(
    key_pair: KeyPair,
    kind: Kind,
    *,
    network: int,
    issued_at: int,
    valid_for: int = 0,
    parents: tuple[bytes, bytes] = (ZERO, ZERO),
    target: bytes = ZERO,
    amount: int = 0,
    sequence: int = 0,
    digest: bytes = ZERO,
) -> Records:
    """Create and sign a record; fields that its kind does not use stay zero.

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    if not hasattr(key_pair, "sign"):
        raise RecordFieldError(f"The signer must be a KeyPair, not {type(key_pair).__name__}.")
    for name, value, bits in (
        ("network", network, 16),
        ("valid_for", valid_for, 32),
        ("amount", amount, 64),
        ("sequence", sequence, 64),
        ("issued_at", issued_at, 64),
    ):
        number = value if type(value) is int else as_integer(value, name, RecordFieldError)
        if not 0 <= number < 1 << bits:
            raise RecordFieldError(f"{name} is {value}, but must be from 0 to {(1 << bits) - 1}.")

    try:
        first, second = parents
    except (TypeError, ValueError):
        raise RecordFieldError(
            "parents must be two ids: the same one may be given twice."
        ) from None

    signed = _SIGNED.pack(
        VERSION,
        kind,
        network,
        valid_for,
        _id_field(first, "first parent"),
        _id_field(second, "second parent"),
        key_pair.public_key,
        _id_field(target, "target"),
        amount,
        sequence,
        issued_at,
        _id_field(digest, "digest"),
    )

    # A bytearray, so that the caller gets a writable array.
    buffer = bytearray(signed + key_pair.sign(signed))
    return np.frombuffer(buffer, dtype=RECORD).reshape(())


def _id_field(value: object, name: str) -> bytes:
    content = value if isinstance(value, bytes) else as_id(value, name, RecordFieldError)
    if len(content) != ID_SIZE:
        raise RecordFieldError(
            f"The {name} has {len(content)} bytes, but must have {ID_SIZE}: copy all of them."
        )
    return content


def genesis(
    network_key: KeyPair, *, network: int, target: bytes, amount: int, issued_at: int
) -> Records:
    """Create the genesis transaction of a ledger, which creates all tokens.

    Args:
        network_key: Key of the network, which signs only this record.
        network: Number of the network.
        target: The account that gets all tokens, 32 bytes.
        amount: The total number of tokens. [base units]
        issued_at: When the network starts. [µs]

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.

    >>> pair = KeyPair.from_seed(bytes(32))
    >>> int(genesis(pair, network=1, target=pair.public_key, amount=5, issued_at=0)["amount"])
    5
    """
    return _create_signed(
        network_key,
        Kind.GENESIS,
        network=network,
        target=target,
        amount=amount,
        issued_at=issued_at,
    )


def transfer(
    key_pair: KeyPair,
    *,
    network: int,
    parents: tuple[bytes, bytes],
    target: bytes,
    amount: int,
    sequence: int,
    issued_at: int,
    valid_for: int,
    digest: bytes = ZERO,
) -> Records:
    """Create a payment to another account.

    Args:
        key_pair: The payer's keys.
        network: Number of the network.
        parents: Ids of two accepted records, 32 bytes each.
        target: The payee's account, 32 bytes.
        amount: The amount. [base units]
        sequence: The payer's next sequence number.
        issued_at: Time of issue. [µs]
        valid_for: How long after its issue the record may be applied. [s]
        digest: SHA-256 of the purpose, for example a bill, 32 bytes, or zeros.

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    return _create_signed(
        key_pair,
        Kind.TRANSFER,
        network=network,
        parents=parents,
        target=target,
        amount=amount,
        sequence=sequence,
        issued_at=issued_at,
        valid_for=valid_for,
        digest=digest,
    )


def data(
    key_pair: KeyPair,
    *,
    network: int,
    parents: tuple[bytes, bytes],
    sequence: int,
    issued_at: int,
    valid_for: int,
    digest: bytes,
    target: bytes = ZERO,
) -> Records:
    """Create a record with the hash of a payload, which is sent separately.

    Args:
        key_pair: The issuer's keys.
        network: Number of the network.
        parents: Ids of two accepted records, 32 bytes each.
        sequence: The issuer's next sequence number.
        issued_at: Time of issue. [µs]
        valid_for: How long after its issue the record may be applied. [s]
        digest: SHA-256 of the payload, 32 bytes.
        target: Name of a channel, 32 bytes, or zeros.

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    return _create_signed(
        key_pair,
        Kind.DATA,
        network=network,
        parents=parents,
        target=target,
        sequence=sequence,
        issued_at=issued_at,
        valid_for=valid_for,
        digest=digest,
    )


def hold(
    key_pair: KeyPair,
    *,
    network: int,
    parents: tuple[bytes, bytes],
    target: bytes,
    amount: int,
    sequence: int,
    issued_at: int,
    valid_for: int,
    digest: bytes = ZERO,
) -> Records:
    """Create a hold: an amount set aside for a payee until the hold expires.

    Args:
        key_pair: The payer's keys.
        network: Number of the network.
        parents: Ids of two accepted records, 32 bytes each.
        target: The payee's account, 32 bytes.
        amount: The amount to set aside. [base units]
        sequence: The payer's next sequence number.
        issued_at: Time of issue. [µs]
        valid_for: How long after `issued_at` the record may be applied, and how long the hold
            lasts. [s]
        digest: SHA-256 of the agreed terms, 32 bytes, or zeros.

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    return _create_signed(
        key_pair,
        Kind.HOLD,
        network=network,
        parents=parents,
        target=target,
        amount=amount,
        sequence=sequence,
        issued_at=issued_at,
        valid_for=valid_for,
        digest=digest,
    )


def settle(
    key_pair: KeyPair,
    *,
    network: int,
    parents: tuple[bytes, bytes],
    hold_id: bytes,
    amount: int,
    number: int,
    issued_at: int,
    valid_for: int,
    digest: bytes = ZERO,
) -> Records:
    """Create a voucher.

    It pays an amount from a hold (reserved money), and returns the rest to the payer.

    Args:
        key_pair: The payer's keys; the payee submits the record.
        network: Number of the network.
        parents: Ids of two accepted records, 32 bytes each.
        hold_id: Id of the hold, 32 bytes.
        amount: The payee's total amount for everything delivered so far; may be 0. [base units]
        number: The voucher's number.
        issued_at: Time of issue. [µs]
        valid_for: How long after its issue the record may be applied. [s]
        digest: SHA-256 of the bill, 32 bytes, or zeros.

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    return _create_signed(
        key_pair,
        Kind.SETTLE,
        network=network,
        parents=parents,
        target=_id_field(hold_id, "hold_id"),
        amount=amount,
        sequence=number,
        issued_at=issued_at,
        valid_for=valid_for,
        digest=digest,
    )


def release(
    key_pair: KeyPair,
    *,
    network: int,
    parents: tuple[bytes, bytes],
    hold_id: bytes,
    issued_at: int,
    valid_for: int,
) -> Records:
    """Create a transaction that returns a hold to its payer before it ends.

    Args:
        key_pair: The payee's keys.
        network: Number of the network.
        parents: Ids of two accepted records, 32 bytes each.
        hold_id: Id of the hold, 32 bytes.
        issued_at: Time of issue. [µs]
        valid_for: How long after its issue the record may be applied. [s]

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    return _create_signed(
        key_pair,
        Kind.RELEASE,
        network=network,
        parents=parents,
        target=_id_field(hold_id, "hold_id"),
        issued_at=issued_at,
        valid_for=valid_for,
    )


def reclaim(
    key_pair: KeyPair,
    *,
    network: int,
    parents: tuple[bytes, bytes],
    hold_id: bytes,
    issued_at: int,
    valid_for: int,
) -> Records:
    """Create a transaction that returns a hold to its payer after it has ended.

    Returns:
        The signed record, shape (), dtype RECORD.

    Raises:
        RecordFieldError: When a value does not fit into its field.
    """
    return _create_signed(
        key_pair,
        Kind.RECLAIM,
        network=network,
        parents=parents,
        target=_id_field(hold_id, "hold_id"),
        issued_at=issued_at,
        valid_for=valid_for,
    )
