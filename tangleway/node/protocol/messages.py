"""The messages between clients and the node: small headers, and raw buffers for bulk data.

A request is one ZeroMQ message of one to three frames; a reply has one to four:

==================  ====================================  =====================================
request             further frames                        reply, further frames
==================  ====================================  =====================================
`SubmitRecords`     records (n * 256 bytes), payloads     `Verdicts`, n verdict bytes with n int64
                    one after another                     positions after them (-1 for none)
`AskInfo`                                                 `Info`
`AskOperators`                                            `Operators`, changes of policy
`AskTips`                                                 `Tips`, two records, or their ids
`AskAccount`                                              `AccountState`
`AskTransaction`                                          `TransactionState`, record, payload
`AskHold`                                                 `HoldState`, HOLD record
`AskHistory`                                              `History`, records
`AskOwnLog`                                               `History`, records
`ProveKeys`                                               `KeysProved`
`AskCheckpoint`                                           `CheckpointState`, latest note, final note
`AskLog`                                                  `LogPart`, records
`AskReceipt`                                              `ReceiptPart`, record, HOLD record or
                                                          nothing, path followed by the final note
`Cosign`            note                                  `CheckpointState`, as for `AskCheckpoint`
`AskSnapshot`                                             `SnapshotPart`, note, a piece of the
                                                          snapshot; both empty if there is none
`CosignSnapshot`    snapshot note                         `SnapshotPart`, note with all signatures
`AskInclusion`                                            `InclusionState`, paths one after another
anything else                                             `Refused`, with a name and a message
==================  ====================================  =====================================

A header is a MessagePack map with its class in `type`. Readers ignore keys they do not know, so
fields may be added; `version` changes only when old readers would misunderstand a message.
Repeating a request (with the same `request` number or another) is always harmless.
"""

from enum import StrEnum
from typing import Annotated

import msgspec
from msgspec import UNSET, UnsetType

from ledger_core import ID_SIZE, RECORD_SIZE
from tangleway.node.protocol.limits import HISTORY_MAX, OPERATORS_MAX, PROOFS_MAX, PROTOCOL_VERSION

Id = Annotated[bytes, msgspec.Meta(min_length=ID_SIZE, max_length=ID_SIZE)]
"""An id or a public key, 32 bytes."""

Number = Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
"""A request's number, by which its sender recognizes the reply."""

POSITION_SIZE = 8
"""Size of a position in a reply: int64, little-endian. [bytes]"""


class RequestRefusal(StrEnum):
    """The reasons why the node refuses a whole request; single records get verdicts instead."""

    MALFORMED_REQUEST = "MALFORMED_REQUEST"
    """The header is not a request of this protocol, or there are too few or too many frames."""
    FOREIGN_VERSION = "FOREIGN_VERSION"
    """The header has another version of the protocol."""
    RECORD_CUT_SHORT = "RECORD_CUT_SHORT"
    """The length of the records is not a multiple of 256 bytes."""
    TOO_MANY_RECORDS = "TOO_MANY_RECORDS"
    """The submission has more records than a batch can hold."""
    MESSAGE_TOO_LARGE = "MESSAGE_TOO_LARGE"
    """The header or all payloads together are too large."""
    COSIGNATURE_REFUSED = "COSIGNATURE_REFUSED"
    """No validator of the node's policy has signed the submitted checkpoint or snapshot, or it does
    not belong to this log."""
    OTHER_TREE = "OTHER_TREE"
    """A validator has signed a tree that differs from the node's tree."""
    PRUNED = "PRUNED"
    """The node no longer has the requested data, or cannot tell whether it ever had it."""
    TOO_MANY_QUESTIONS = "TOO_MANY_QUESTIONS"
    """Too many requests are waiting for an answer, from this connection or in total."""
    PAYLOADS_MISPLACED = "PAYLOADS_MISPLACED"
    """The sizes of the payloads do not match the data, or belong to records that do not exist."""
    NOT_ADMITTED = "NOT_ADMITTED"
    """The rules allow the record, but the node's operator does not, since it would cost too much
    memory."""
    PRIVATE = "PRIVATE"
    """The ledger is private, and the client has proved no key that may read this."""
    KEYS_UNPROVED = "KEYS_UNPROVED"
    """The node knows fewer keys of the question's `keyring` than the client has."""
    OUTDATED_CLIENT = "OUTDATED_CLIENT"
    """The ledger is private, and the client has not sent `knows_privacy`."""


class Header(msgspec.Struct, frozen=True, kw_only=True, tag_field="type"):
    """The fields of every header."""

    request: Number
    """The number that the client has chosen for its request. The reply has the same number."""


class RequestHeader(Header, frozen=True, kw_only=True):
    """The fields of every request."""

    version: int = PROTOCOL_VERSION
    """The version of the protocol that the sender uses."""


KeyringId = Annotated[bytes, msgspec.Meta(max_length=16)]
"""A random name by which programs with the same key tell their keyrings apart."""

Signature = Annotated[bytes, msgspec.Meta(min_length=64, max_length=64)]


class Keyring(msgspec.Struct, frozen=True, array_like=True):
    """The keys that a client has in addition to that of its connection."""

    id: KeyringId
    size: Number
    """The number of keys."""


class QuestionHeader(RequestHeader, frozen=True, kw_only=True):
    """The fields of every request but a submission."""

    keyring: Keyring | UnsetType = UNSET
    """The further keys with which the client reads a private ledger."""


class ProveKeys(QuestionHeader, frozen=True, kw_only=True, tag="prove_keys"):
    """Add keys to a keyring."""

    id: KeyringId
    start: Number
    """The index of the first of these keys. Unless it is the keyring's size, nothing is added."""
    proofs: Annotated[
        tuple[tuple[Id, Signature], ...], msgspec.Meta(min_length=1, max_length=PROOFS_MAX)
    ]
    """Each account with its key proof."""


class KeysProved(Header, frozen=True, kw_only=True, tag="keys_proved"):
    """The answer to `ProveKeys`."""

    size: Number
    """The number of keys that the keyring has now."""


class AskOwnLog(QuestionHeader, frozen=True, kw_only=True, tag="ask_own_log"):
    """Ask for the records in a part of the log whose issuer or target is a key of the client."""

    first: Number
    """The first position to search."""


class AskCheckpoint(QuestionHeader, frozen=True, kw_only=True, tag="ask_checkpoint"):
    """Ask for the latest checkpoint and the latest final one."""


class AskLog(QuestionHeader, frozen=True, kw_only=True, tag="ask_log"):
    """Ask for batches of the log, with the time at which each was applied."""

    first: Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
    """Start with the batch that contains this position."""


class AskReceipt(QuestionHeader, frozen=True, kw_only=True, tag="ask_receipt"):
    """Ask for the proof that a transaction is on the ledger."""

    id: Id
    """The transaction's id."""


class Cosign(QuestionHeader, frozen=True, kw_only=True, tag="cosign"):
    """Submit a validator's signature for a checkpoint, as a signed note in the second frame."""

    start_proof: bytes = b""
    """The validator's signature of the node's `start_id` and the checkpoint, if it has one."""


class CheckpointState(Header, frozen=True, kw_only=True, tag="checkpoint"):
    """The answer to `AskCheckpoint` and `Cosign`."""

    size: int
    """The number of records that the latest checkpoint covers."""
    final_size: int
    """The number of records that the latest final checkpoint covers, 0 if there is none yet."""
    signatures: int
    """The number of validators that have signed the latest final checkpoint."""
    quorum: int
    """The number of validators whose signatures are needed, according to the node's policy."""
    start_id: bytes = b""
    """A random number that the node has drawn at its start."""
    silent: tuple[str, ...] = ()
    """The validators from which the node has had no signature for 20 s."""


class LogPart(Header, frozen=True, kw_only=True, tag="log"):
    """The answer to `AskLog`: as many batches as fit into a message; none at the log's end."""

    first: int
    """The position of the first record in the second frame."""
    counts: tuple[int, ...]
    """The number of records in each batch."""
    at_us: tuple[int, ...]
    """The ledger's time at which each batch was applied. [µs]"""


class ReceiptPart(Header, frozen=True, kw_only=True, tag="receipt"):
    """The answer to `AskReceipt`."""

    position: int
    """The position in the ledger's order, or -1 if there is no such transaction."""
    path_length: int = -1
    """The number of hashes in the inclusion proof, 32 bytes each; -1 while the transaction is not
    final."""


TrustRequest = AskCheckpoint | AskLog | AskReceipt | Cosign
"""All requests about checkpoints, the log and receipts."""

TrustReply = CheckpointState | LogPart | ReceiptPart
"""All replies about checkpoints, the log and receipts."""


SNAPSHOT_PIECE_SIZE = 1_024 * 1_024
"""The size of a snapshot's piece in one reply: the same as the largest submission. [bytes]"""

PROVED_MAX = 64
"""Maximum number of ids that are proved in one reply: this takes about 15 ms if each lies in a
different tile of the tree."""

Position = Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)]
"""A position, a number of records or an offset."""


class AskSnapshot(QuestionHeader, frozen=True, kw_only=True, tag="ask_snapshot"):
    """Ask for a piece of a snapshot that a quorum has signed."""

    size: Position = 0
    """Which snapshot is requested, given by the number of records that it covers; 0 for the
    latest."""
    offset: Position = 0
    """The offset at which the piece starts. [bytes]"""


class CosignSnapshot(QuestionHeader, frozen=True, kw_only=True, tag="cosign_snapshot"):
    """Submit a validator's signatures for a snapshot, as a signed note in the second frame."""


class AskInclusion(QuestionHeader, frozen=True, kw_only=True, tag="ask_inclusion"):
    """Ask for proofs that records are in the tree that the log had at a given size."""

    ids: Annotated[tuple[Id, ...], msgspec.Meta(min_length=1, max_length=PROVED_MAX)]
    """The records' ids."""
    size: Annotated[int, msgspec.Meta(ge=1, le=(1 << 63) - 1)]
    """The size of the tree."""


class SnapshotPart(Header, frozen=True, kw_only=True, tag="snapshot"):
    """The answer to `AskSnapshot` and `CosignSnapshot`."""

    size: int
    """Number of records that the snapshot covers; 0 if there is no snapshot."""
    length: int = 0
    """The length of the whole snapshot. [bytes]"""
    offset: int = 0
    """The offset of the piece in the third frame. [bytes]"""


class InclusionState(Header, frozen=True, kw_only=True, tag="inclusion"):
    """The answer to `AskInclusion`."""

    positions: tuple[int, ...]
    """The position of each record in the ledger's order, -1 if the tree of that size does not
    contain it."""
    path_lengths: tuple[int, ...]
    """The number of hashes in the path of each record, 32 bytes each; 0 if there is no path."""


SnapshotRequest = AskSnapshot | CosignSnapshot | AskInclusion
"""All requests about snapshots."""

SnapshotReply = SnapshotPart | InclusionState
"""All replies about snapshots."""


class PayloadPlace(msgspec.Struct, frozen=True, array_like=True):
    """The size of a payload in a submission, and the record to which it belongs."""

    index: Annotated[int, msgspec.Meta(ge=0)]
    """The index of the DATA record in the submission."""
    size: Annotated[int, msgspec.Meta(ge=0)]
    """The length of the payload. [bytes]"""


class SubmitRecords(RequestHeader, frozen=True, kw_only=True, tag="submit"):
    """Submit records; they are judged in this order."""

    payloads: tuple[PayloadPlace, ...] = ()
    """The record and the size of each payload. The payloads themselves are in the third frame, in
    the same order as their records."""


class AskInfo(QuestionHeader, frozen=True, kw_only=True, tag="ask_info"):
    """Ask which ledger this is and how large it is."""

    knows_privacy: bool | UnsetType = UNSET
    """Whether the client can use a private ledger."""


class AskOperators(QuestionHeader, frozen=True, kw_only=True, tag="ask_operators"):
    """Ask for the network's operators, and for its changes of policy."""


class AskTips(QuestionHeader, frozen=True, kw_only=True, tag="ask_tips"):
    """Ask for two transactions to name as parents."""

    knows_privacy: bool | UnsetType = UNSET
    """Whether the client can use a private ledger, which sends only their ids."""


class AskAccount(QuestionHeader, frozen=True, kw_only=True, tag="ask_account"):
    """Ask for the state of an account."""

    public_key: Id
    """The account's public key."""
    permit: Annotated[bytes, msgspec.Meta(max_length=128)] | UnsetType = UNSET
    """The permit with which the account's owner lets this connection's key ask."""
    payment: (
        Annotated[bytes, msgspec.Meta(min_length=RECORD_SIZE, max_length=RECORD_SIZE)] | UnsetType
    ) = UNSET
    """A TRANSFER or HOLD that the account has signed for the client. A private ledger then shows
    only what decides whether that payment can still be accepted."""
    has_half: bool | UnsetType = UNSET
    """Whether the client only asks if this is the treasury. A private ledger then shows everybody
    the whole supply as the balance if the account has at least half of it, and otherwise 0."""


class AskTransaction(QuestionHeader, frozen=True, kw_only=True, tag="ask_transaction"):
    """Ask for an accepted transaction."""

    id: Id
    """The transaction's id."""
    issued_at_us: int | None = None
    """When the transaction was issued, if the client knows. If a node has pruned old transactions,
    it needs this time to distinguish a pruned transaction from one that was never accepted. [µs]"""
    only_position: bool | UnsetType = UNSET
    """Whether the position is enough, which a private ledger shows to everybody."""


class AskHold(QuestionHeader, frozen=True, kw_only=True, tag="ask_hold"):
    """Ask for the state of a hold."""

    id: Id
    """The id of the HOLD record."""


class AskHistory(QuestionHeader, frozen=True, kw_only=True, tag="ask_history"):
    """Ask for the transactions of an account, in the ledger's order."""

    public_key: Id
    """The account's public key."""
    after: Annotated[int, msgspec.Meta(ge=-1, le=(1 << 63) - 1)] = -1
    """Return only transactions after this position (exclusive)."""
    limit: Annotated[int, msgspec.Meta(ge=1, le=HISTORY_MAX)] = 100
    """Maximum number of transactions to return."""
    before: Annotated[int, msgspec.Meta(ge=0, le=(1 << 63) - 1)] | None = None
    """If this position is given, the node returns the latest transactions before it. If it is None,
    the node returns the earliest transactions after `after`."""
    successor_of: Id | UnsetType = UNSET
    """The key whose successor channel `public_key` is. A private ledger shows that to everybody."""


class Verdicts(Header, frozen=True, kw_only=True, tag="verdicts"):
    """The answer to a submission, once each of its records has a verdict."""

    retry_after_s: float | None = None
    """How long to wait before trying again, if the node was too busy for a record. [s]"""


class Info(Header, frozen=True, kw_only=True, tag="info"):
    """The answer to `AskInfo`."""

    network: str
    """The network's name."""
    network_number: int
    """The network's number, which every record contains."""
    genesis_id: Id
    """The id of the first record."""
    size: int
    """The number of accepted records, including the genesis record."""
    supply: int
    """The money that was created at the start. [base units]"""
    balances: int
    """The money in all accounts. [base units]"""
    holds: int
    """The money in all open holds. [base units]"""
    at_us: int
    """The node's time. [µs]"""
    publish: str
    """The address at which the node publishes events."""
    first: int = 0
    """The first position of the part of the log that the node still has completely."""
    is_unsure: bool = False
    """Whether the node runs on a copy of the ledger that its validators have not confirmed yet.
    Until then, it answers no other questions."""
    currency: str = ""
    """The code of the network's currency, such as `EUR`; empty if it has none."""
    is_private: bool | UnsetType = UNSET
    """Whether the ledger is private."""
    is_restricted: bool | UnsetType = UNSET
    """Whether this client reads only its own part, and no events. Then `balances` includes the
    holds, and `holds` is 0: its changes would show the sum of each purchase."""


class OperatorAddress(msgspec.Struct, frozen=True, kw_only=True):
    """Where an operator's programs listen while it orders the network's records."""

    name: Annotated[str, msgspec.Meta(pattern=r"^[^\s\x00-\x1f\x7f-\x9f]{1,64}\Z")]
    node: Annotated[str, msgspec.Meta(pattern=r"^tcp://[ -~]{1,294}\Z")]
    """Its node's address for requests."""
    broker: Annotated[str, msgspec.Meta(pattern=r"^mqtts?://[!-~]{1,292}\Z")]
    """Its broker's address."""
    changes: Annotated[str, msgspec.Meta(pattern=r"^tcp://[!-~]{1,294}\Z")] | None = None
    """The address at which its node serves changes of policy, if it does."""


class Operators(Header, frozen=True, kw_only=True, tag="operators"):
    """The answer to `AskOperators`."""

    operators: Annotated[tuple[OperatorAddress, ...], msgspec.Meta(max_length=OPERATORS_MAX)]
    """The first one runs this node. Empty if the node has no invitation."""


class Tips(Header, frozen=True, kw_only=True, tag="tips"):
    """The answer to `AskTips`; while there is only one record, it is sent twice."""


class AccountState(Header, frozen=True, kw_only=True, tag="account"):
    """The answer to `AskAccount`."""

    balance: int
    """The account's balance. [base units]"""
    next_sequence: int
    """The sequence number of the account's next TRANSFER, DATA or HOLD."""
    exists: bool
    """Whether the account has ever received a payment."""
    oldest_sequence: int | UnsetType = UNSET
    """For a question with a `payment` on a private ledger: the number from which on the node has
    all of the account's records."""


class TransactionState(Header, frozen=True, kw_only=True, tag="transaction"):
    """The answer to `AskTransaction`."""

    position: int
    """The position in the ledger's order, or -1 if there is no such transaction."""
    at_us: int = 0
    """The ledger's time at which the transaction was accepted. [µs]"""
    vouchers: int = 0
    """The number of other issuers with later transactions that confirm this one."""
    vouchers_exact: bool = True
    """Whether `vouchers` is the exact number. If not, the true number is higher."""
    has_payload: bool = False
    """Whether the third frame contains its payload."""
    payload_pruned: bool = False
    """Whether the transaction may have had a payload that was pruned."""
    size: int = 0
    """If there is no such transaction: the number of records among which it is missing."""


class HoldState(Header, frozen=True, kw_only=True, tag="hold"):
    """The answer to `AskHold`."""

    position: int
    """The position of the HOLD in the ledger's order, or -1 if there is none."""
    is_open: bool = False
    """Whether the hold is still open."""
    closed_by: Id | None = None
    """The id of the record that closed it."""
    size: int = 0
    """If there is no such hold: the number of records among which it is missing."""
    first: int = 0
    """If the hold may have been closed and pruned: the position of the oldest stored record."""


class History(Header, frozen=True, kw_only=True, tag="history"):
    """The answer to `AskHistory`; the second frame contains the records."""

    positions: tuple[int, ...]
    """The position of each record in the ledger's order."""
    at_us: tuple[int, ...]
    """The ledger's time at which each record was accepted. [µs]"""
    is_last: bool = False
    """Whether these are the latest transactions before `before`, as requested."""
    stop: int | UnsetType = UNSET
    """For `AskOwnLog`: the first position that was not searched."""


class Refused(Header, frozen=True, kw_only=True, tag="refused"):
    """The answer to a request that is invalid, or that the node refuses."""

    name: str
    """One of `RequestRefusal`. It is a string, so that later versions can add names."""
    text: str
    """One sentence that says what is wrong and what to do."""
    first: int = 0
    """If `name` is `PRUNED`: the first position of the part of the log that the node still has."""


Question = (
    ProveKeys
    | AskOwnLog
    | AskInfo
    | AskOperators
    | AskTips
    | AskAccount
    | AskTransaction
    | AskHold
    | AskHistory
    | TrustRequest
    | SnapshotRequest
)
"""All requests but submissions."""

Request = SubmitRecords | Question
"""All requests to a node."""

Reply = (
    Verdicts
    | Info
    | Operators
    | Tips
    | AccountState
    | TransactionState
    | HoldState
    | History
    | KeysProved
    | TrustReply
    | SnapshotReply
    | Refused
)
"""All replies of a node."""
