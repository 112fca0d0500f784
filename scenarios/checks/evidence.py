"""Everything that a run leaves behind, as plain values: sessions from journals, and ledger records.

The invariants are only checked on this, so live runs, simulations and tests with false data use the
same checks. Ids and keys are hexadecimal text, money is in base units.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from ledger_core import Kind
from scenarios.checks.skipped import SkippedStep
from scenarios.schema.visits import VisitResult
from tangleway.negotiation import DialogueEnd, Role, Service, State


@dataclass(frozen=True, slots=True, kw_only=True)
class Side:
    """One side's own view of a dialogue, from its journal."""

    agent: str
    """Name of the journal's agent."""
    account: str
    role: Role
    """The agent's role in the dialogue."""
    dialogue: str
    """The dialogue's id."""
    service: Service
    partner: str
    """The partner's account."""
    state: State
    """The dialogue's last state."""
    reason: str = ""
    """The reason for an early end."""
    is_sellers_fault: bool = False
    """Whether the dialogue ended through the seller's fault, so that the buyer owes nothing
    more."""
    has_obstacle: bool = False
    """Whether a trouble of the seller's device had paused the delivery when it ended."""
    agreed: Mapping[str, object] = field(default_factory=dict)
    """The signed terms; empty if there are none."""
    slice_amount: int = 0
    """Highest price of one slice: the seller delivers no more than that before the next voucher.
    [base units]"""
    start_cost: int = 0
    """Amount due before the delivery. [base units]"""
    unit: str = ""
    """Unit of the delivery."""
    quantity: int = 0
    """Delivered quantity."""
    delivered_cost: int = 0
    """Value of the delivery at the agreed tariff, billed or not. [base units]"""
    open_max: int = 0
    """Highest cost of deliveries for which the buyer had not signed a payment (voucher), at any
    moment. [base units]"""
    chunk_costs: tuple[int, ...] = ()
    """Cost of each chunk of the confirmed bill. [base units]"""
    flows: tuple[tuple[int, int, int], ...] = ()
    """Start, end and energy of each chunk of the bill. [µs, µs, Wh]"""
    stays_s: int = 0
    """How long the buyer said that it would stay. [simulated s]"""
    billed: int = 0
    """Total of the bill. [base units]"""
    paid: int = 0
    """Amount that the agent has recorded in its journal: paid by a buyer, or received by a seller.
    [base units]"""
    credited: int = 0
    """Refunded amount. [base units]"""
    refund_due: int = 0
    """What a seller that has not delivered must still refund. [base units]"""
    sold_wh: int = 0
    """The energy that the site has taken from the car. [Wh]"""
    lost_wh: int = 0
    """What the battery has lost for that, with the losses of the round trip. [Wh]"""
    earned: int = 0
    """What the site owes the car for it. [base units]"""
    transactions: tuple[str, ...] = ()
    """Ids of the dialogue's records on the ledger that this side knows."""
    opened_at_us: int = 0
    """When the dialogue began. [µs since the Unix epoch]"""
    changed_at_us: int = 0
    """When the dialogue last changed. [µs since the Unix epoch]"""

    @property
    def ended(self) -> bool:
        """Whether the dialogue has reached a final state."""
        return self.state.name in DialogueEnd.__members__


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerRecord:
    """One accepted record, read back from the ledger's log."""

    id: str
    kind: Kind
    issuer: str
    """The account that signed the record."""
    target: str
    """The payee of a payment or hold; for a record that closes a hold, the hold's id."""
    amount: int
    """The amount. [base units]"""
    digest: str = ""
    """The digest in the record: for a payment or hold between agents, the hash of the agreed
    terms."""
    at_us: int = 0
    """The ledger's time at which the record was accepted. [µs since the Unix epoch]"""
    parents: tuple[str, ...] = ()
    """Ids of the two earlier records that this one refers to."""
    signed: bytes = b""
    """The whole record."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerWord:
    """A message that an agent has published on the broker."""

    at_us: int
    """When the message was received. [µs since the Unix epoch]"""
    agent: str
    """The sender's name."""
    kind: str
    """`state`, or the kind of telemetry."""
    fields: Mapping[str, object] = field(default_factory=dict)
    """The message's content."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CastAccount:
    """An account of an agent."""

    agent: str
    """Name of the account's owner."""
    key: str
    """The account's public key."""
    balance: int
    """The account's final balance on the ledger. [base units]"""


@dataclass(frozen=True, slots=True, kw_only=True)
class UnclosedHold:
    """An open hold."""

    id: str
    payer: str
    amount: int
    """The amount. [base units]"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Totals:
    """The distribution of all tokens, in base units."""

    minted: int
    """All tokens ever created, which is the initial supply."""
    balances: int
    """Total balance of all accounts."""
    holds: int
    """Total amount of all open holds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RunEvidence:
    """Everything that a run leaves behind."""

    sides: tuple[Side, ...]
    """Each side of every dialogue, from the journals."""
    records: tuple[LedgerRecord, ...]
    """All accepted records in the ledger's order."""
    accounts: tuple[CastAccount, ...]
    """The agents' accounts."""
    told: Totals
    """The amounts of tokens in accounts and holds, as the node reports them."""
    replayed: Totals
    """The distribution of tokens after applying all records again with the reference implementation
    of the rules."""
    refused_by_replay: tuple[str, ...] = ()
    """Ids of records that the reference implementation refuses."""
    open_holds: tuple[UnclosedHold, ...] = ()
    """Holds that were never closed."""
    absent: frozenset[str] = frozenset()
    """Sellers that were offline until their holds had expired. If they could not submit a voucher
    in time, they lose its amount themselves, and this is no error."""
    heard: frozenset[str] = frozenset()
    """Ids of records that the node has published as accepted."""
    lost: frozenset[str] = frozenset()
    """Ids of records that were lost with a disk before they were final."""
    unpromised: frozenset[str] = frozenset()
    """Ids of all records that belong to dialogues with a lost record. Nothing is guaranteed for
    them."""
    adversaries: frozenset[str] = frozenset()
    """Names of agents that cheat. Their journals may be false, and it does not matter if they lose
    money."""

    story_us: int = 0
    """The scenario's first midnight. [µs since the Unix epoch]"""
    tills: frozenset[str] = frozenset()
    """Names of tills, whose payments belong to no dialogue."""
    owners: Mapping[str, str] = field(default_factory=dict)
    """The car whose account a shop uses, by the shop's name."""
    overheard: tuple[BrokerWord, ...] = ()
    """Messages on the broker, if an agent of the scenario records them."""
    visits: tuple[VisitResult, ...] = ()
    """What each visitor of a charging site received and paid."""
    skipped: tuple[SkippedStep, ...] = ()
    """The steps that vehicles gave up."""
    confessed: tuple[Side, ...] = ()
    """The adversaries' own sides of their dialogues. Empty until `told_by_honest` moves them here
    from `sides`."""

    @property
    def told_by_honest(self) -> "RunEvidence":
        """This evidence without the adversaries' own sides of their dialogues."""
        if not self.adversaries:
            return self
        cheats = tuple(side for side in self.sides if side.agent in self.adversaries)
        sides = tuple(side for side in self.sides if side.agent not in self.adversaries)
        return replace(self, sides=sides, confessed=cheats)

    @property
    def promised(self) -> "RunEvidence":
        """This evidence without dialogues that used lost records.

        If a record is lost before it is final, nobody has guaranteed it. Whatever the ledger
        contains of such dialogues is accepted, even repeated payments for the same terms.
        """
        if not self.lost:
            return self
        doubtful = {
            side.dialogue for side in self.sides if not self.lost.isdisjoint(side.transactions)
        }
        sides = tuple(side for side in self.sides if side.dialogue not in doubtful)
        doubtful_sides = [side for side in self.sides if side.dialogue in doubtful]
        terms = {side.agreed.get("terms_digest") for side in doubtful_sides}
        known = {id_ for side in doubtful_sides for id_ in side.transactions}
        same_terms = {record.id for record in self.records if record.digest in terms}
        return replace(self, sides=sides, unpromised=frozenset(known | same_terms))

    @property
    def cheats(self) -> frozenset[str]:
        """The accounts of adversaries."""
        return frozenset(
            account.key for account in self.accounts if account.agent in self.adversaries
        )

    @property
    def dialogues(self) -> dict[str, dict[Role, Side]]:
        """Both sides of each dialogue by role, in the order of the dialogues' start.

        The key contains the dialogue's id and the seller, because an attacker may forward a buyer's
        request for an offer to other sellers, too: then several dialogues have the same id.
        """
        found: dict[str, dict[Role, Side]] = {}
        for side in sorted(self.sides, key=lambda side: side.opened_at_us):
            seller = side.account if side.role is Role.SELLER else side.partner
            found.setdefault(f"{side.dialogue}/{seller}", {})[side.role] = side
        return found
