"""The state of the ledger: totals, rates, latencies, validators, refusals and queues."""

import math
from collections.abc import Iterable

import msgspec

from tangleway.dashboard.observed import LedgerState, MetricsReported
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain

WAITS_KEPT = 512
"""Number of latest waiting times that are kept to calculate percentiles: enough for ten seconds at
fifty records a second."""

SKEW_MAX_S = 2.0
"""Maximum tolerated difference between the node's clock and the viewer's clock. If it is larger,
the displayed ages are misleading. [s]"""

SKEW_LOOKS = 5
"""Number of latest measurements of the difference between the clocks. The smallest one is used,
because network delays only make it larger."""


class Validator(msgspec.Struct, kw_only=True):
    """A validator, and which checkpoints it has signed."""

    name: str
    size: int = 0
    """Number of records in the largest checkpoint that it has signed."""
    seen_us: int = 0
    """When the validator's latest signature arrived; 0 if none has arrived. [µs]"""
    behind: int = 0
    """Number of final checkpoints since the validator's latest signature."""
    unsigned_us: int = 0
    """Since when a record waits for its signature; 0 if none does. [µs]"""
    alarms: int = 0
    """How often the validator has signed a ledger that differs from the node's."""


class ShownLedger(msgspec.Struct, kw_only=True):
    """The state of the ledger and its node."""

    network: str = ""
    """The network's name."""
    currency: str = ""
    """The code of the network's currency, by the node, the run, or else a seller; empty if none."""
    boot: int = 0
    """When the node started. [µs]"""
    restarts: int = 0
    """How often the node has restarted while being observed."""
    size: int = 0
    """Number of accepted records."""
    supply: int = 0
    """The money that was created at the start. [base units]"""
    balances: int = 0
    """Total of all accounts. [base units]"""
    holds: int = 0
    """Total of all open holds. [base units]"""
    is_restricted: bool = False
    """Whether the ledger hides transactions from this viewer; `balances` includes the holds."""
    quorum: int = 0
    """How many validators must agree; 0 if there are none."""
    validators: dict[str, Validator] = {}
    """The validators by name."""
    silent_validators: tuple[str, ...] = ()
    """The validators that no longer answer the node."""
    ordered_by: str = ""
    """Name of the node's operator; empty if it is unknown."""
    metrics: MetricsReported | None = None
    """The node's latest metrics."""
    waits_ms: list[float] = []
    """How long each of the latest records waited until a quorum had signed it. [ms]"""
    refused: int = 0
    """Records refused since this viewer started."""
    refusals: dict[str, int] = {}
    """Number of refused records by reason. Records are missing here if the node has reported only
    their number."""
    unsigned_us: int = 0
    """Since when a record waits for a quorum; 0 if none does. [µs]"""
    watched_from: int | None = None
    """The first position of which all signers are known; None until the node has named them."""
    lost: int = 0
    """Number of the node's events that the viewer has missed."""
    gaps: int = 0
    """Number of gaps in the node's events, each with one or more missed events."""
    skews_us: list[int] = []
    """Latest differences between the node's clock and the viewer's. [µs]"""

    @property
    def is_conserved(self) -> bool | None:
        """Whether balances and holds add up to the supply; None if unknown."""
        return self.balances + self.holds == self.supply if self.supply else None

    @property
    def skew_s(self) -> float:
        """Difference between the node's clock and the viewer's. [s]"""
        return min(self.skews_us, key=abs, default=0) / 1_000_000

    @property
    def operators_text(self) -> str:
        """Who orders the records, and who checks them; empty if the node names no operator."""
        names = ", ".join(self.validators)
        checked = f"validators: {names} ({self.quorum} must sign)" if names else "no validators"
        return f"{self.ordered_by} orders; {checked}" if self.ordered_by else ""

    def wait_ms(self, percent: float) -> float | None:
        """Return a percentile of the times that the latest records waited for a quorum. [ms]"""
        return percentile(self.waits_ms, percent)

    def update_state(self, state: LedgerState) -> None:
        """Update the ledger's state with the node's answer."""
        self.network = state.network
        self.size = state.size
        self.supply = state.supply
        self.balances = state.balances
        self.holds = state.holds
        self.is_restricted = state.is_restricted
        self.quorum = state.quorum
        self.ordered_by = plain(state.ordered_by, NAME_LENGTH_MAX)
        for name in self.validators.keys() - (state.validators or self.validators):
            del self.validators[name]  # It has left the policy.
        for name in (*state.validators, *state.signers):
            self.validators.setdefault(name, Validator(name=name))
        for name in state.signers:
            self._record_signature(name, state.final_size, state.at_us)

    def update_metrics(self, metrics: MetricsReported) -> bool:
        """Update the metrics; return whether the node has restarted."""
        is_new_start = bool(self.boot) and metrics.boot != self.boot
        self.restarts += is_new_start
        self.boot = metrics.boot
        self.metrics = metrics
        self.size = metrics.size
        self.supply = metrics.supply
        self.balances = metrics.balances
        self.holds = metrics.holds
        self.skews_us = [*self.skews_us, metrics.ledger_at_us - metrics.at_us][-SKEW_LOOKS:]
        return is_new_start

    def record_signatures(self, names: Iterable[str], size: int, at_us: int) -> None:
        """Record which validators have signed a checkpoint.

        Args:
            names: The signers.
            size: Number of records that the checkpoint covers.
            at_us: When the signatures were received. [µs]
        """
        signed = set(names)
        for name in signed:
            self._record_signature(name, size, at_us)
        for name, validator in self.validators.items():
            if name not in signed and size > validator.size:
                validator.behind += 1

    def record_signers(self, names: Iterable[str], size: int, at_us: int) -> None:
        """Record the signers of a checkpoint that need not be final."""
        for name in names:
            self._record_signature(name, size, at_us)

    def record_waits(self, waits_us: Iterable[int]) -> None:
        """Store how long each record waited until a quorum had signed it. [µs]"""
        self.waits_ms.extend(max(0, wait_us) / 1_000 for wait_us in waits_us)
        del self.waits_ms[:-WAITS_KEPT]

    def count_refusals(self, verdicts: Iterable[str], count: int) -> None:
        """Count refused records.

        Args:
            verdicts: The reason for each refusal that the node has reported in detail.
            count: Number of all refused records.
        """
        self.refused += count
        for verdict in verdicts:
            self.refusals[verdict] = self.refusals.get(verdict, 0) + 1

    def _record_signature(self, name: str, size: int, at_us: int) -> None:
        """Record a validator's signature."""
        validator = self.validators.setdefault(name, Validator(name=name))
        if size > validator.size:
            validator.unsigned_us = 0
        validator.size = max(validator.size, size)
        validator.behind = 0
        validator.seen_us = at_us


def percentile(values: list[float], percent: float) -> float | None:
    """Return a percentile of the values; None if there are none."""
    if not values:
        return None
    ordered = sorted(values)
    return ordered[max(0, math.ceil(len(ordered) * percent / 100) - 1)]
