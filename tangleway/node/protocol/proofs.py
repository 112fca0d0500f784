"""What entitles a client to read a part of a private ledger.

A *key proof* lets one connection read everything of the account. A *permit* lets one seller ask for
the account's balance until a given time. Both texts start with a letter, so neither can be confused
with a record or a message of a negotiation.
"""

from hashlib import sha256

from ledger_core import KeyPair, verify_signature

TIME_SIZE = 8
"""Size of the time at the start of a permit: unsigned, big-endian. [bytes]"""

PERMIT_SIZE = TIME_SIZE + 64
"""Size of a permit: its end, and a signature. [bytes]"""


def key_proof(account: KeyPair, *, connection: bytes) -> bytes:
    """Return the proof that a connection, named by its CURVE key, has an account's key."""
    return account.sign(_proof_text(connection))


def is_key_proof(proof: bytes, *, account: bytes, connection: bytes) -> bool:
    """Return whether `key_proof` has made a proof for this account and connection."""
    return verify_signature(account, _proof_text(connection), proof)


def balance_permit(buyer: KeyPair, *, seller: bytes, until_us: int) -> bytes:
    """Return the permit with which a seller may ask for a buyer's balance until a given time."""
    end = until_us.to_bytes(TIME_SIZE, "big")
    return end + buyer.sign(_permit_text(seller, end))


def is_valid_permit(permit: bytes, *, buyer: bytes, seller: bytes, now_us: int) -> bool:
    """Return whether a buyer has given a permit to this seller, and it has not expired."""
    end = permit[:TIME_SIZE]
    if len(permit) != PERMIT_SIZE or int.from_bytes(end, "big") < now_us:
        return False
    return verify_signature(buyer, _permit_text(seller, end), permit[TIME_SIZE:])


def successor_channel(key: bytes) -> bytes:
    """Return the target of the record in which a public key announces its successor.

    A client that knows the key may read the history of this address.
    """
    return sha256(b"tangleway successor 1\n" + key).digest()


def _proof_text(connection: bytes) -> bytes:
    return b"tangleway key proof 1\n" + connection


def _permit_text(seller: bytes, end: bytes) -> bytes:
    return b"tangleway balance permit 1\n" + seller + end
