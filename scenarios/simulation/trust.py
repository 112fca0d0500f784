"""Checks in a simulation whether validators can be trusted: signatures, finality and alarms.

Checks:

- `one_tree_signed`: no honest validator signed two histories.
- `signatures_kept`: a restarted validator knew what it had signed.
- `signed_is_true`: honest signatures and final checkpoints match the ledger at the end.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from ledger_core import Frontier, TanglewayError, id_of_record, parse_records, record_ids
from scenarios.checks.discrepancies import PAYMENTS
from scenarios.checks.finality import FinalityWatch
from scenarios.checks.invariants import Finding, finding_of
from scenarios.checks.receipt_trials import failed_trial, trial_of
from scenarios.checks.trust_evidence import JudgedStore, ReceiptTrial, TrustEvidence
from scenarios.run.event_log import Outage, RunEventLog
from scenarios.run.events import LieBegan
from scenarios.run.last_checkpoint import wait_for_last_checkpoint
from scenarios.simulation.client import NODE
from scenarios.simulation.empty_world import EmptyWorld
from scenarios.simulation.ledger_disk import SimulatedLog
from scenarios.simulation.validator_process import ValidatorProcess
from tangleway.node import AcceptedEvent, AlarmEvent, DivergedError, FinalEvent
from tangleway.node.client import GapWatch, read_event
from tangleway.node.protocol import Message
from tangleway.supervision.events import LieFound


class TrustWatch:
    """Observes a simulated node and its validators.

    Args:
        world: The simulation.
        validators: The validators' processes.
        now_us: Returns the time. [µs]
    """

    def __init__(
        self, world: EmptyWorld, validators: Sequence[ValidatorProcess], now_us: Callable[[], int]
    ) -> None:
        self.now_us = now_us
        """Returns the time. [µs]"""
        self.event_log = RunEventLog()
        """Outages, lies and alarms."""
        self._world = world
        self._validators = validators
        self._finality = FinalityWatch(world.policy)
        self._final_checkpoints: list[tuple[int, bytes]] = []
        self._gaps = GapWatch()
        self._receipt: ReceiptTrial | None = None
        self._audits: dict[str, str] = {}

    @property
    def final_size(self) -> int:
        """Number of records that a quorum has signed."""
        return self._finality.size

    @property
    def checkpoint(self) -> tuple[int, bytes]:
        """Size and root of the last tree that a quorum has signed."""
        return self._finality.size, self._finality.root

    def take(self, event: Message) -> None:
        """Process an event that the node has published."""
        for published in read_event(event, self._gaps):
            match published:
                case AcceptedEvent():
                    self._finality.accepted(
                        published.first, len(published.records), published.at_us
                    )
                case FinalEvent():
                    self._finality.final(published.note, published.at_us)
                    self._final_checkpoints.append((self._finality.size, self._finality.root))
                case AlarmEvent():
                    alarm = LieFound(
                        NODE, published.names or NODE, published.size, published.reason
                    )
                    self.event_log.take(alarm, self.now_us())

    def record_alarm(self, name: str, error: DivergedError) -> None:
        """Record a validator's alarm about the node."""
        self.event_log.take(LieFound(name, NODE, error.position or 0, str(error)), self.now_us())

    def record_lie(self, name: str) -> None:
        """Record that a validator has started to lie."""
        self.event_log.take(LieBegan(name), self.now_us())

    def record_outage(self, name: str, from_us: int, *, wanted: bool) -> None:
        """Record an outage that has just ended."""
        outage = Outage(name=name, from_us=from_us, until_us=self.now_us(), wanted=wanted)
        self.event_log.outages.append(outage)

    async def audit(self) -> None:
        """Audit the storage of all validators, after they have ended."""
        self._audits = {validator.name: await validator.audit() for validator in self._validators}

    async def end(self) -> None:
        """Wait until all honest validators have signed the whole ledger, then request a receipt."""
        honest = frozenset(
            validator.name for validator in self._validators if not validator.table.lies
        )
        client = self._world.new_client("auditor")
        finality = await wait_for_last_checkpoint(client, honest)
        if finality is not None and finality.final_note:
            self._finality.final(finality.final_note, self.now_us())

        paid = self._last_payment()
        if paid is not None:
            try:
                receipt = await client.receipt(paid)
                assert receipt is not None, "what is in the log is known to the node"
                self._receipt = trial_of(paid.hex(), receipt.encode(), self._world.policy)
            except TanglewayError as error:
                self._receipt = failed_trial(paid.hex(), error)
        client.close()

    def evidence(self) -> TrustEvidence:
        """Return the evidence on validators."""
        world = self._world
        finality = self._finality
        forks = any(fault.node == "forks" for fault in world.scenario.fault)
        # For each store: its owner, its log, the size that it has signed, and whether it lies.
        stores = [(NODE, world.ledger.log, 0, forks)]
        stores += [
            (validator.name, validator.log, validator.signed_size, validator.table.lies)
            for validator in self._validators
        ]

        return TrustEvidence(
            quorum=world.policy.quorum,
            within_s=world.scenario.policy.final_within_s,
            size=world.ledger.log.size,
            final_size=finality.size,
            root=finality.root.hex(),
            signers=finality.signers,
            signed_last=dict(finality.signed_last),
            waits=tuple(finality.waits),
            faults=tuple(finality.faults),
            books=tuple(
                JudgedStore(
                    name=name,
                    lies=lies,
                    is_right=not self._audits.get(name),
                    reason=self._audits.get(name, ""),
                    root=dict(roots(log)).get(finality.size, b"").hex(),
                    signed_size=signed_size,
                )
                for name, log, signed_size, lies in stores
            ),
            outages=tuple(self.event_log.outages),
            lies_from_us=dict(self.event_log.lies_from_us),
            alarms=self.event_log.alarms,
            receipt=self._receipt,
        )

    def findings(self) -> Iterator[Finding]:
        """Yield the results of the checks of signatures; all must pass after any crash."""
        honest = [validator for validator in self._validators if not validator.table.lies]
        yield _check_signed_once(honest)
        yield finding_of(
            "signatures_kept",
            [line for validator in honest for line in validator.forgotten],
            "restarted validators knew what they had signed",
        )

        true_roots = dict(roots(self._world.ledger.log))
        signed = [
            (validator.name, checkpoint.size, checkpoint.root)
            for validator in honest
            for checkpoint in validator.signed
        ]
        final = [("a quorum", size, root) for size, root in self._final_checkpoints]
        yield finding_of(
            "signed_is_true",
            [
                f"{name} signed another ledger of {size} transactions than the node has at the end"
                for name, size, root in (*signed, *final)
                if true_roots.get(size) != root
            ],
            f"{len(signed)} signatures and {len(final)} final checkpoints agree with the node's"
            " ledger",
        )

    def _last_payment(self) -> bytes | None:
        """Return the id of the last payment between agents."""
        keys = {self._world.cast.key(agent).public_key for agent in self._world.cast.agents}
        for entry in reversed(list(self._world.ledger.log.entries())):
            for record in reversed(parse_records(entry.records)):
                if int(record["kind"]) in PAYMENTS and record["issuer"].tobytes() in keys:
                    return id_of_record(record.tobytes())
        return None


def _check_signed_once(honest: list[ValidatorProcess]) -> Finding:
    """Check that no honest validator has ever signed two trees of the same size."""
    trees: defaultdict[tuple[str, int], set[bytes]] = defaultdict(set)
    for validator in honest:
        for checkpoint in validator.signed:
            trees[validator.name, checkpoint.size].add(checkpoint.root)
    faults = [
        f"{name} has signed {len(signed)} different ledgers of {size} transactions"
        for (name, size), signed in trees.items()
        if len(signed) > 1
    ]
    number = sum(len(validator.signed) for validator in honest)
    return finding_of("one_tree_signed", faults, f"{number} signatures by {len(honest)} validators")


def roots(log: SimulatedLog) -> Iterator[tuple[int, bytes]]:
    """Yield the size and root of a log's tree after each batch."""
    tree = Frontier()
    for entry in log.kept:
        tree.append(record_ids(parse_records(entry.records)))
        yield tree.size, tree.root()
