"""The document `tangleway.status/1`: the current status, for programs.

Later versions may add fields, but never rename or remove one. Amounts are base units, times are
microseconds since 1970, ids and keys are complete and hexadecimal.
"""

import msgspec

from tangleway.dashboard.model import Earnings, SourceState

SCHEMA = "tangleway.status/1"
"""Name and version of the document."""


class SourceStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of a data source."""

    name: str
    """`ledger`, `broker` or `run`."""
    state: SourceState
    """LIVE, QUIET, STALE, LOST, WAIT or ENDED."""
    place: str
    """The source's address."""
    age_s: float
    """Time since the source's last message. [s]"""
    reason: str
    """The problem, if any."""


class AgentStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of an agent."""

    name: str
    """The agent's name."""
    role: str
    """The agent's role."""
    state: SourceState
    """LIVE, STALE, LOST, WAIT or ENDED."""
    age_s: float
    """Time since the agent's last message. [s]"""
    doing: str
    """The agent's activity."""
    key: str
    """The public key of the agent's account, if known."""
    position_m: tuple[float, float] | None
    """The agent's position. [m]"""
    charge_percent: float | None
    """A vehicle's state of charge. [%]"""
    power_w: float
    """Power that a charger delivers, apart from the outlets in `unknown_power`. [W]"""
    unknown_power: tuple[str, ...] = ()
    """The outlets that cannot be read, so that power may flow there."""
    limit_w: float | None = None
    """The most that a charging site's cars and building may draw; None if it is unknown. [W]"""
    building_w: float | None = None
    """The load of its building, negative for a surplus; None without a meter. [W]"""
    places: int
    """Number of outlets or bays."""
    places_taken: int
    """Number of outlets or bays in use."""
    charging: int = 0
    """Number of outlets at which power flows."""
    places_out: int = 0
    """Number of outlets or bays out of service; `alerts` says why."""
    paid: int
    """Amount that the agent has paid in a run, or else in observed sessions. [base units]"""
    earned: int
    """Amount that the agent has earned in a run, or else in observed sessions. [base units]"""
    sales_today: int = 0
    """Number of the agent's sales since midnight, as reported by the agent."""
    sold_today: int = 0
    """Earnings since midnight. [base units]"""
    sold_week: int = 0
    """Earnings since Monday. [base units]"""
    refunded_today: int = 0
    """Refunds since midnight. [base units]"""
    refunded_week: int = 0
    """Refunds since Monday. [base units]"""


class SessionStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of a session."""

    dialogue: str
    """Id of the session's dialogue."""
    service: str
    """`charge`, `park` or `toll`."""
    buyer: str
    """The buyer's name."""
    seller: str
    """The seller's name."""
    state: str
    """The session's state."""
    ended: bool
    """Whether the session has ended."""
    reason: str
    """The reason for the end of the session."""
    quantity: int
    """The quantity on the bill."""
    metered: int = 0
    """The quantity at the latest meter reading, which may not be billed yet."""
    unit: str
    """Unit of the quantity."""
    billed: int
    """The bill so far. [base units]"""
    vouched: int
    """Amount covered by vouchers. [base units]"""
    paid: int
    """Amount paid on the ledger. [base units]"""
    transactions: tuple[str, ...]
    """Ids of the session's transactions."""
    place: str = ""
    """The outlet, bay or gate."""
    receipt: str = ""
    """The number of the session's receipt."""


class DebtStatus(msgspec.Struct, frozen=True, kw_only=True):
    """An open debt."""

    agent: str
    """The name of the agent that has it in its book."""
    id: str
    """The public id of the session, request or sale that it is for."""
    kind: str
    """`payout`, `token_sale`, `refund`, `voucher`, `promise`, `visitor_refund` or `unbilled`."""
    debtor: str
    """The key or name of the account that owes."""
    creditor: str
    """The key or name of the account that is owed."""
    amount: int
    """The amount; for `promise` and `unbilled`, the most that may be due. [base units]"""
    age_s: int
    """How long it has been open. [s]"""
    obstacle: str
    """Why the latest attempt to pay it has failed, if it has."""


class ValidatorStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of a validator."""

    name: str
    """The validator's name."""
    size: int
    """Number of records in the largest checkpoint that it has signed."""
    behind: int
    """Number of final checkpoints since the validator's latest signature."""
    alarms: int
    """How often this validator has signed a ledger that differs from the node's."""


class LedgerStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of the ledger."""

    network: str
    """The network's name."""
    size: int
    """Number of accepted records."""
    ordered_by: str = ""
    """Name of the node's operator; empty if it is unknown."""
    final_size: int | None
    """Records below this position are final; None without validators."""
    supply: int
    """The money that was created at the start. [base units]"""
    balances: int
    """Total of all accounts. [base units]"""
    holds: int
    """Total of all open holds. [base units]"""
    conserved: bool | None
    """Whether accounts and holds add up to the supply; None if unknown."""
    quorum: int
    """How many validators must agree."""
    validators: tuple[ValidatorStatus, ...]
    """The validators."""
    accepted_per_s: float | None
    """Records accepted. [1/s]"""
    final_p50_ms: float | None
    """Median time until a quorum signed the latest records. [ms]"""
    final_p95_ms: float | None
    """How long it took until a quorum had signed the latest records, 95th percentile. [ms]"""
    queue_records: int | None
    """Records queued at the node."""
    refusals: dict[str, int]
    """Refused records by verdict, since this viewer started."""
    tips: int
    """Number of recent transactions that no other transaction names as a parent."""


class AlertStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A present alert."""

    id: str
    """The alert's id, such as `A17`."""
    level: str
    """INFO, WARN or ERR."""
    at_us: int
    """When the alert was raised. [µs]"""
    subject: str
    """The agent, validator or source that the alert concerns."""
    text: str
    """A sentence on the problem."""
    count: int
    """Always 1."""
    over: bool
    """Always false: an alert that is over leaves the list."""
    code: str = ""
    """`evidence`, `offline`, `silent`, `unsigned` or `fault`."""
    kind: str = ""
    """Its code in the catalogue of alerts, such as `disk-low`; `general` for free text."""
    about: str = ""
    """The subject's parts that have the problem, such as outlets; empty for the whole subject."""
    cause: str = ""
    """What is wrong."""
    remedy: str = ""
    """What to do; empty if the alert names nothing."""


class CarStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of a car in `--config`."""

    name: str
    """The name of its file."""
    state: str
    """`ok`, or its worst alert in a word or two, such as `low card`."""
    activity: str
    """What it does."""
    balance: int | None
    """The money on its card; None if unknown. [base units]"""
    limit_left: int | None
    """What its limits still allow; None without limits. [base units]"""
    signal_age_s: float | None
    """Time since its latest signal; None if there was none. [s]"""
    latest: str = ""
    """Its latest purchase or refusal, as a sentence; empty if there was none."""
    latest_us: int = 0
    """When that was; 0 if there was none. [µs since 1970]"""
    held: int = 0
    """Its money on hold; `balance` includes what its running purchases leave of it. [base units]"""
    held_until_us: int = 0
    """When its last hold ends; 0 without one. [µs since 1970]"""


class RunStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Status of the run."""

    title: str
    """The scenario's title."""
    story: str
    """The scenario's name."""
    step: str
    """The runner's current step."""
    ended: bool
    """Whether the run is over."""
    ok: bool | None
    """Whether all invariants held."""
    story_time: str
    """The scenario's time of day."""


class Status(msgspec.Struct, frozen=True, kw_only=True):
    """The complete status document."""

    schema: str = SCHEMA
    """Name and version of this document."""
    as_of_us: int
    """Time of this status. [µs since 1970]"""
    sources: tuple[SourceStatus, ...]
    """The sources."""
    run: RunStatus | None
    """The run, if there is one."""
    ledger: LedgerStatus
    """The ledger."""
    agents: tuple[AgentStatus, ...]
    """The agents."""
    sessions: tuple[SessionStatus, ...]
    """The observed sessions."""
    earnings: Earnings = Earnings()
    """The sums of the sellers in `--config`; without that option, of all sellers."""
    debts: tuple[DebtStatus, ...] = ()
    """Open debts, at most the oldest 20 of each agent."""
    cars: tuple[CarStatus, ...] = ()
    """The cars in `--config`."""
    backup_at_us: int | None = None
    """When `tangleway backup` has last copied the site or network in `--config`; 0 for never, and
    null if that is unknown. [µs since 1970]"""
    alerts: tuple[AlertStatus, ...]
    """The present alerts, the worst first."""
    warnings: tuple[AlertStatus, ...] = ()
    """What the dashboard lists after the alerts, such as unknown badges. They fail no check."""
    evicted: dict[str, int]
    """Number of items of each kind that the dashboard has deleted because there were too many."""
