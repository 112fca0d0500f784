"""Collects what a run leaves behind: the journals of all agents, and the ledger's log.

The log is read from the node's files after the node has ended. Every record is applied again with
the reference implementation of the rules, because the node's own totals are not trusted.
"""

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path

import msgspec

from ledger_core import Kind, PlainLedger, Records, Verdict, parse_records, record_ids
from ledger_core.rules import apply_one
from scenarios.checks.evidence import (
    CastAccount,
    LedgerRecord,
    RunEvidence,
    Side,
    Totals,
    UnclosedHold,
)
from scenarios.run.cast import Cast
from scenarios.schema.roster import Agent
from scenarios.schema.visits import VISITS_FILE, VisitResult
from tangleway.basics.python_versions import time_limit
from tangleway.buying import trip_account_group
from tangleway.extra_settings.till import TILL_ROLE
from tangleway.negotiation import (
    DialogueState,
    Role,
    Service,
    State as StateName,
    StopReason,
    Usage,
)
from tangleway.node import NodeInfo
from tangleway.node.log import LocalLog, LogEntry
from tangleway.node.store import DataDirectory
from tangleway.runtime import Entry, read_sessions

QUIET_S = 30.0
"""How long to wait for sellers to end their open dialogues. It equals the longest time limit in a
dialogue. [s]"""

LOOK_AGAIN_S = 0.3
"""Interval between two checks of the journals. [s]"""


@dataclass(frozen=True, slots=True)
class JournalTimes:
    """Times measured by the agents, from their journals."""

    toll_us: tuple[int, ...]
    """Time from detecting the car to the open gate, for each sale that is paid at once. [µs]"""
    settle_us: tuple[int, ...]
    """Time from sending a SETTLE to its durable verdict, for each SETTLE. [µs]"""


def gather(
    cast: Cast, info: NodeInfo, received: frozenset[str]
) -> tuple[RunEvidence, JournalTimes]:
    """Return all evidence of a finished run, and the measured times.

    Args:
        cast: The run's agents.
        info: The node's totals at the end.
        received: Ids of records that the node has published as accepted.
    """
    entries = [(agent, entry) for agent in cast.agents for entry in _read_entries(cast, agent)]
    sides = [side_of(cast, agent, entry) for agent, entry in entries]
    reported = Totals(minted=info.supply, balances=info.balances, holds=info.holds)
    evidence = combine_evidence(cast, sides, Replay(read_log(cast.ledger_data)), reported=reported)
    return replace(
        evidence, heard=received, story_us=cast.epoch_us, visits=_read_visits(cast)
    ), journal_times(entry for _, entry in entries)


def read_sides(cast: Cast) -> list[Side]:
    """Return the sides in all journals of a run."""
    return [side_of(cast, it, entry) for it in cast.agents for entry in _read_entries(cast, it)]


def _read_visits(cast: Cast) -> tuple[VisitResult, ...]:
    """Return the results of the visitors; none if the run was stopped before they had left."""
    files = [cast.journal_path(agent).with_name(VISITS_FILE) for agent in cast.agents]
    found = [
        msgspec.json.decode(file.read_bytes(), type=list[VisitResult])
        for file in files
        if file.exists()
    ]
    return tuple(result for results in found for result in results)


def combine_evidence(
    cast: Cast, sides: Iterable[Side], replay: "Replay", *, reported: Totals
) -> RunEvidence:
    """Return the evidence of a run or simulation from its journals and ledger.

    Args:
        cast: The run's agents.
        sides: The sides from their journals.
        replay: The ledger's records, applied again.
        reported: The node's totals at the end.
    """
    return RunEvidence(
        sides=tuple(sides),
        records=tuple(replay.records),
        accounts=tuple(_all_accounts(cast, replay.state)),
        told=reported,
        replayed=replay.totals,
        refused_by_replay=tuple(replay.refused),
        open_holds=tuple(replay.open_holds()),
        adversaries=frozenset(agent.name for agent in cast.agents if not agent.is_honest),
        tills=tills_of(cast),
        owners={agent.name: agent.owner for agent in cast.agents if agent.owner},
    )


def tills_of(cast: Cast) -> frozenset[str]:
    """Return the names of the tills."""
    return frozenset(agent.name for agent in cast.agents if agent.kind.name == TILL_ROLE)


SELLERS_FAULTS = frozenset(
    {StopReason.FAULT, StopReason.METER, StopReason.SELLER, StopReason.RESTART}
)
"""Reasons for an early end of a session that count as the seller's fault."""

UNPAID_MAX = 10
"""The search for a car's accounts ends after this many consecutive trips without money in their
account. A few such trips are normal: if a car crashes before it has paid money into a trip's
account, it starts another trip."""


async def wait_until_quiet(cast: Cast) -> None:
    """Wait until no seller has an open dialogue, or until the time limit.

    After the last vehicle has ended, a seller may still wait for a lost answer, or for a car that
    never came. Its time-outs end such dialogues; if the seller were stopped earlier, they would
    stay open.
    """
    with suppress(TimeoutError):
        async with time_limit(QUIET_S):
            while await asyncio.to_thread(_has_open_sale, cast):  # noqa: ASYNC110 (others change it)
                await asyncio.sleep(LOOK_AGAIN_S)


def _has_open_sale(cast: Cast) -> bool:
    """Return whether a seller's journal has an open dialogue."""
    agents = (agent for agent in cast.agents if agent.is_honest)
    sellers = (agent for agent in agents if not agent.kind.ends_by_itself)
    return any(not entry.ended for agent in sellers for entry in _read_entries(cast, agent))


def journal_times(entries: Iterable[Entry]) -> JournalTimes:
    """Return the times that sellers have measured: one for each opened gate and each settlement."""
    sellers = [entry for entry in entries if entry.role == Role.SELLER]
    tolls = [entry.latency_us for entry in sellers if entry.service == Service.TOLL]
    others = [entry.latency_us for entry in sellers if Service(entry.service).on_hold]
    return JournalTimes(
        toll_us=tuple(latency["toll"] for latency in tolls if "toll" in latency),
        settle_us=tuple(latency["settle"] for latency in others if "settle" in latency),
    )


class Replay:
    """Applies the ledger's records again with the reference implementation of the rules.

    Args:
        records: Each record in order, with the ledger's time at which it was accepted [µs].
    """

    def __init__(self, records: Iterable[tuple[int, Records]]) -> None:
        self.records: list[LedgerRecord] = []
        self.refused: list[str] = []
        self._issuers: dict[bytes, str] = {}
        state: PlainLedger | None = None
        for at_us, record in records:
            known = ledger_record(record, at_us)
            self.records.append(known)
            if state is None:
                state = PlainLedger(record)
            elif apply_one(state, record, at_us) is not Verdict.ACCEPTED:
                self.refused.append(known.id)
        assert state is not None, "a log begins with its genesis record"
        self.state = state

    @property
    def totals(self) -> Totals:
        """The resulting distribution of tokens."""
        state = self.state
        return Totals(minted=state.supply, balances=state.balances_total, holds=state.holds_total)

    def open_holds(self) -> Iterator[UnclosedHold]:
        payers = {record.id: record.issuer for record in self.records if record.kind is Kind.HOLD}
        for id_, hold in self.state.holds.items():
            yield UnclosedHold(id=id_.hex(), payer=payers.get(id_.hex(), ""), amount=hold.amount)


def read_log(data: Path) -> Iterator[tuple[int, Records]]:
    """Yield each record of a log, with the ledger time at which it was accepted. [µs]

    Args:
        data: The node's data directory; the node must have stopped.

    Raises:
        LogDamagedError: The log is damaged.
    """
    with DataDirectory(data) as directory, closing(LocalLog(directory.log)) as log:
        yield from timed_records(log.entries())


def timed_records(entries: Iterable[LogEntry]) -> Iterator[tuple[int, Records]]:
    """Yield each record in log entries, together with the time of its acceptance. [µs]"""
    for entry in entries:
        for record in parse_records(entry.records):
            yield entry.at_us, record.reshape(())


def ledger_record(record: Records, at_us: int) -> LedgerRecord:
    """Return one record as plain values."""
    return LedgerRecord(
        id=record_ids(record).tobytes().hex(),
        kind=Kind(int(record["kind"])),
        issuer=record["issuer"].tobytes().hex(),
        target=record["target"].tobytes().hex(),
        amount=int(record["amount"]),
        digest=record["digest"].tobytes().hex(),
        at_us=at_us,
        parents=(record["parent_a"].tobytes().hex(), record["parent_b"].tobytes().hex()),
        signed=record.tobytes(),
    )


def _all_accounts(cast: Cast, state: PlainLedger) -> Iterator[CastAccount]:
    """Yield all agents' accounts. Trips' keys are derived only if the ledger has unknown ones."""
    known = {cast.treasury.public_key, *(cast.key(agent).public_key for agent in cast.agents)}
    count = 1 if known.issuperset(state.accounts) else None
    for agent in cast.account_holders:
        yield from islice(accounts_of(cast, agent, state), count)


def accounts_of(cast: Cast, agent: Agent, state: PlainLedger) -> Iterator[CastAccount]:
    """Yield an agent's accounts with their final balances.

    These are its main account, and the accounts of its trips that have received money.
    """
    key = cast.key(agent).public_key
    yield CastAccount(agent=agent.name, key=key.hex(), balance=state.balance(key))
    group = trip_account_group(cast.key(agent))
    number = 0
    unpaid = 0
    while unpaid < UNPAID_MAX:
        number += 1
        key = group.fresh_account(number).public_key
        unpaid = 0 if key in state.accounts else unpaid + 1
        if not unpaid:
            yield CastAccount(agent=agent.name, key=key.hex(), balance=state.balance(key))


def _read_entries(cast: Cast, agent: Agent) -> list[Entry]:
    """Return an agent's journal entries, one for each dialogue; none if it has no journal."""
    path = cast.journal_path(agent)
    return read_sessions(path) if path.exists() else []


def side_of(cast: Cast, agent: Agent, entry: Entry) -> Side:
    """Return a journal entry as plain values."""
    memory = DialogueState.decode(entry.snapshot)
    account = cast.key(agent).public_key
    if memory.role is Role.BUYER and memory.terms is not None:
        account = memory.terms.buyer  # The car's own account, or that of the trip.

    return Side(
        agent=agent.name,
        account=account.hex(),
        role=Role(entry.role),
        dialogue=entry.dialogue,
        service=Service(entry.service),
        partner=entry.partner,
        state=StateName(entry.state),
        reason=entry.reason,
        is_sellers_fault=memory.stopped in SELLERS_FAULTS,
        has_obstacle=bool(memory.obstacle),
        agreed=entry.agreed,
        slice_amount=_integer_or_zero(entry.agreed.get("slice_amount")),
        start_cost=memory.terms.tariff.cost(Usage()) if memory.terms else 0,
        unit=entry.unit,
        quantity=entry.quantity,
        # Parking time without meter readings does not count as unpaid delivery.
        delivered_cost=memory.delivered - memory.unforeseen
        if memory.service.on_hold
        else value_paid_at_once(memory),
        open_max=memory.unpaid_max,
        chunk_costs=tuple(chunk.cost for chunk in memory.agreed_bill.chunks),
        flows=tuple(
            (chunk.start.at_us, chunk.end.at_us, chunk.end.energy_wh - chunk.start.energy_wh)
            for chunk in memory.bill.chunks
        ),
        stays_s=memory.call.needs.time_s if memory.call else 0,
        billed=entry.billed,
        paid=entry.paid,
        credited=memory.credited,
        refund_due=memory.paid if memory.jammed and not memory.credited else 0,
        sold_wh=memory.fed_wh,
        lost_wh=memory.lost_wh,
        earned=memory.fed_amount,
        transactions=tuple(entry.transactions),
        opened_at_us=entry.opened_at_us,
        changed_at_us=entry.changed_at_us,
    )


def value_paid_at_once(memory: DialogueState) -> int:
    """Return the value of a delivery with a single payment; 0 if it is unpaid. [base units]"""
    if memory.terms is None or not (memory.paid or memory.on_trust):
        return 0
    return memory.terms.limits.amount_max - memory.credited


def _integer_or_zero(value: object) -> int:
    """Return an integer from a JSON document, 0 if it is something else."""
    return value if isinstance(value, int) else 0
