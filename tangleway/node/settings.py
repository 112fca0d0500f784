"""The settings of a node and of a validator, as in their TOML files."""

from pathlib import Path
from typing import Annotated, Literal
from urllib.parse import quote

import msgspec

from ledger_core import (
    BATCH_MAX,
    RECHECK_EVERY,
    SUPPLY_MAX,
    TABLE_BYTES,
    WINDOW,
    EngineName,
)
from tangleway.basics.limits import (
    FREE_ACCOUNTS,
    FREE_HOLDS,
    FREE_PAYLOAD_BYTES,
    LANE_RECORDS,
    ROOM_RECORDS,
)
from tangleway.settings import MONEY, CurrencyCode, FilePath

QUANTUM = 256
"""Number of records that an issuer may send in a round. [records]

With this many records, the fixed cost of a batch (an fsync) is unimportant."""

LANE_COST_MAX = LANE_RECORDS.most
"""The limit for one lane, the queue of an issuer's records on one connection: two full submissions,
one in progress and one waiting. [records]"""

ROOM_COST_MAX = ROOM_RECORDS.most
"""The limit for the queues of all issuers together: 16 MiB of records, or at most 64 MiB of
payloads. [records]"""


class MetricsSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The address of the metrics for Prometheus."""

    bind: str | None = None
    """The host and port, for example `127.0.0.1:9464`; port `*` selects a free port. Without this
    key, there are no metrics and no open port, because several nodes and validators may share a
    machine."""


class SignatureSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of the vector engine (`lanes`) for signatures, if it is used (see `engine`)."""

    recheck_every: Annotated[int, msgspec.Meta(ge=1, le=1 << 24)] = RECHECK_EVERY
    """Libsodium checks one of this many accepted signatures again; with 1, it checks all of
    them."""
    table_bytes: Annotated[int, msgspec.Meta(ge=1 << 16, le=1 << 32)] = TABLE_BYTES
    """Maximum size of the cache for keys that sign repeatedly. Each key takes 37,000 bytes.
    [bytes]"""


class LimitSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The limits for the node's queues and memory; the defaults suit two cores and 256 MB."""

    lane_records: Annotated[int, msgspec.Meta(ge=1, le=1 << 24)] = LANE_COST_MAX
    """The limit for waiting transactions of one issuer on one connection. [records]"""
    room_records: Annotated[int, msgspec.Meta(ge=1, le=1 << 24)] = ROOM_COST_MAX
    """The limit for all waiting transactions. [records]"""
    turn_records: Annotated[int, msgspec.Meta(ge=64, le=BATCH_MAX)] = QUANTUM
    """The number of transactions that one issuer may have in a batch while others are waiting.
    [records]"""
    window: Annotated[int, msgspec.Meta(ge=1_000, le=1 << 26)] = WINDOW
    """The number of recent ids kept in memory, about 50 bytes each; fewer than 4,096 count as
    4,096. [records]"""
    hold_days: Annotated[int, msgspec.Meta(ge=7, le=49_710)] = 366
    """The longest duration of a new hold. A hold uses the node's memory until it ends. Buyers
    accept at most a week, so longer holds are rarely needed. [days]"""
    first_payment: Annotated[int, MONEY, msgspec.Meta(ge=0, le=SUPPLY_MAX)] = 0
    """The smallest payment that opens an account, which needs memory forever. [base units]"""
    accounts_per_day: Annotated[int, msgspec.Meta(ge=0)] = FREE_ACCOUNTS.most
    """The number of accounts that may be opened in a day before their payers need a stake."""
    open_holds: Annotated[int, msgspec.Meta(ge=0)] = FREE_HOLDS.most
    """The number of open holds from which the payers of very small ones need a stake."""
    payload_bytes_per_day: Annotated[int, msgspec.Meta(ge=0)] = FREE_PAYLOAD_BYTES.most
    """The size of the payloads that are stored in a day before their issuers need a stake.
    [bytes]"""


class PruneSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Limits for stored data; transactions are only pruned if a quorum's snapshot covers them."""

    budget_bytes: Annotated[int, msgspec.Meta(ge=1_000_000)] | None = None
    """The limit for all files, including indexes and write-ahead logs; None means no limit.
    [bytes]"""
    age_s: Annotated[float, msgspec.Meta(gt=0)] | None = None
    """The maximum age of a transaction; None means no limit. [s]"""


class EtcdSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The etcd that `ledger run` starts on one of a town's machines."""

    port: Annotated[int, msgspec.Meta(ge=1, le=65_535)]
    """Its port for clients on this machine."""
    certificate_file: FilePath
    """The town's certificate, by which etcd and the servers in `store` are verified."""
    key_file: FilePath
    """The key of that certificate."""


class NodeSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of a node: its ledger, its storage and its addresses."""

    network: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    """The network's name."""
    currency: CurrencyCode | None = None
    """The network's currency, such as `EUR`: one token is then one euro. The node reports it to all
    clients. None for plain tokens."""
    key_file: FilePath
    """The file with the node's key, from which the key of its sockets is derived."""
    genesis_file: FilePath
    """The file with the network's genesis transaction, 256 bytes."""
    data: FilePath
    """The directory for all of the node's data."""
    store: str | None = None
    """The URL of a PostgreSQL database that stores the data instead of files."""
    standby: bool = False
    """Whether this node is a standby. While another node uses the ledger in `store`, it waits. When
    that node ends, it takes over. Both nodes have the same key."""
    etcd: EtcdSettings | None = None
    """Where a standby records how far the acknowledged ledger reaches; `ledger new` writes this."""
    policy_file: FilePath | None = None
    """The file with the policy that says whose signatures make transactions final; without it only
    the node's own signature counts."""
    bind: str = "tcp://127.0.0.1:*"
    """The address for requests; port `*` selects a free port."""
    publish: str = "tcp://127.0.0.1:*"
    """The address for events; port `*` selects a free port."""
    changes: str | None = None
    """The address at which devices that do not know this node's key fetch the signed changes beside
    `policy_file`, such as `tcp://*:5603`. Without it, the node opens no further port."""
    public: bool = False
    """Whether every client may read all transactions and balances, as in a laboratory. Otherwise
    only the node, the validators and the treasury do."""
    settle_by_payee: bool = False
    """Whether a SETTLE is accepted only over a connection with the payee's CURVE key, so that no
    payer closes its own hold; the ledger's rules accept it from anybody."""
    engine: EngineName = "auto"
    """The engine that verifies signatures: `sodium`, `lanes`, or `auto` for `lanes` where the
    machine supports it."""
    signatures: SignatureSettings = SignatureSettings()
    """The settings of the engine `lanes`."""
    metrics: MetricsSettings = MetricsSettings()
    """The metrics for Prometheus."""
    prune: PruneSettings = PruneSettings()
    """The limits for stored data on a small disk."""
    limits: LimitSettings = LimitSettings()
    """The limits for queues and memory."""

    def __post_init__(self) -> None:
        if self.etcd is not None and not self.standby:
            raise ValueError("etcd needs standby = true")

    @property
    def store_url(self) -> str | None:
        """`store`, with the town's certificate at the place where its folder is now."""
        if self.store is None or self.etcd is None or "sslrootcert=" in self.store:
            return self.store
        certificate = quote(str(Path(self.etcd.certificate_file).absolute()))
        return f"{self.store}{'&' if '?' in self.store else '?'}sslrootcert={certificate}"


class FollowedNode(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The node whose log a validator follows."""

    endpoint: str
    """The node's address for requests."""
    node_key: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-fA-F]{64}\Z")]
    """The node's Ed25519 public key, 64 hexadecimal digits."""
    publish: str | None = None
    """The node's address for events. If it is missing, the address that the node itself reports is
    used."""


class ValidatorSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of a validator: its identity, its ledger and its storage."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    """The validator's name, as in policies."""
    network: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    """The network's name."""
    key_file: FilePath
    """The file with the validator's key; it signs only checkpoints and snapshots."""
    genesis_file: FilePath
    """The file with the network's genesis transaction, 256 bytes."""
    data: FilePath
    """The directory for all of the validator's data."""
    store: str | None = None
    """The URL of a PostgreSQL database that stores the data; None for files."""
    node: FollowedNode
    """The node whose log is followed."""
    engine: EngineName = "auto"
    """The engine that verifies signatures: `sodium`, `lanes`, or `auto` for `lanes` where the
    machine supports it. If a quorum uses both, a mistake in one of them cannot become final."""
    signatures: SignatureSettings = SignatureSettings()
    """The settings of the engine `lanes`."""
    policy_file: FilePath | None = None
    """The file with the policy. It determines whose signatures make a snapshot valid. Without a
    policy, this validator neither starts from a snapshot nor prunes."""
    join: Literal["genesis", "snapshot"] = "genesis"
    """How an empty data directory starts: with all transactions, or with the latest snapshot of a
    quorum."""
    prune: PruneSettings = PruneSettings()
    """The limits for stored data on a small disk."""
    metrics: MetricsSettings = MetricsSettings()
    """The metrics for Prometheus."""
    window: Annotated[int, msgspec.Meta(ge=1_000, le=1 << 26)] = WINDOW
    """The number of recent ids kept in memory, about 50 bytes each; fewer than 4,096 count as
    4,096. [records]"""
