"""Verdicts: the answer to each submitted record.

A record may break several rules at once; it gets the first matching verdict in the order of this
list, so that all nodes give the same answers.
"""

from enum import IntEnum


class Verdict(IntEnum):
    """The answer to a transaction, in order of precedence."""

    ACCEPTED = 0
    """The transaction was accepted and applied; it will not be undone."""
    ALREADY_ACCEPTED = 1
    """The transaction was accepted before: its position is returned, and nothing changes."""
    MALFORMED = 2
    """The transaction itself is invalid, whatever the ledger's state is."""
    WRONG_NETWORK = 3
    """The transaction is for another network: check the settings."""
    NOT_YET_VALID = 4
    """The transaction is dated more than 60 s ahead of the ledger's time: set the issuer's
    clock."""
    EXPIRED = 5
    """The transaction has expired, so it is safe to sign a new one."""
    BAD_SIGNATURE = 6
    """The signature is not the issuer's."""
    UNKNOWN_PARENT = 7
    """A parent is not an accepted transaction: ask the node for two tips, and sign again."""
    UNKNOWN_ISSUER = 8
    """The issuer has no account: pay it first."""
    SEQUENCE_USED = 9
    """The account has already used this sequence number: ask for the next one, and sign again."""
    SEQUENCE_GAP = 10
    """An earlier sequence number of this account is missing: submit that transaction first."""
    INSUFFICIENT_FUNDS = 11
    """The account's balance is lower than the amount."""
    UNKNOWN_HOLD = 12
    """The target is not a hold, or it was closed so long ago that it is forgotten."""
    WRONG_PARTY = 13
    """The wrong side closes this hold: the payer signs SETTLE and RECLAIM, the payee RELEASE."""
    HOLD_CLOSED = 14
    """The hold is already closed."""
    HOLD_EXPIRED = 15
    """The hold has ended; only its payer may reclaim it."""
    HOLD_NOT_EXPIRED = 16
    """The hold has not ended yet, so its payer cannot reclaim it."""
    EXCEEDS_HOLD = 17
    """The amount is larger than the amount of the hold."""
    INVALID_TARGET = 18
    """The target has no account, and its key is not of Ed25519's prime-order subgroup."""
    RATE_LIMITED = 19
    """Too many of the issuer's transactions are waiting at the node: retry after
    `retry_after_s`."""
    BUSY = 20
    """The node's queue is full, or the transaction lacks a stake or disk space: retry later."""
    PAYLOAD_MISMATCH = 21
    """The payload does not match the transaction's digest."""
    PAYLOAD_TOO_LARGE = 22
    """The payload is larger than 32 KiB."""


LOOKED_UP = (
    Verdict.EXPIRED,
    Verdict.UNKNOWN_PARENT,
    Verdict.SEQUENCE_USED,
    Verdict.UNKNOWN_HOLD,
    Verdict.HOLD_CLOSED,
)
"""Verdicts that a record may get because it was accepted before. Only then is its id looked up.

So records that are accepted at once never cost a look-up. `UNKNOWN_HOLD` is included because closed
holds are forgotten after a while, and if the record that closed one is sent again, the answer must
still be `ALREADY_ACCEPTED`."""
