"""Observations as lines of text, for `tangleway watch --plain` and screen readers."""

import datetime as dt

from tangleway.dashboard.model import Model, count, money
from tangleway.dashboard.observed import (
    AccountSeen,
    AdvertSeen,
    AgentNews,
    AgentStateSeen,
    AlarmRaised,
    ChangeMade,
    CheckpointSigned,
    EventsLost,
    GridDeclared,
    LedgerState,
    MetricsReported,
    Observation,
    ProcessChanged,
    QuarterMetered,
    RecordsAccepted,
    RecordsFinal,
    RecordsRefused,
    ReportRead,
    RunBegan,
    RunClockStarted,
    RunEnded,
    RunSale,
    RunTotals,
    RunWarning,
    SimulationRead,
    SourceBeat,
    SourceDown,
    SourceUp,
    StepBegan,
    ViewerStalled,
)
from tangleway.dashboard.plain_text import plain


def line_of(observation: Observation, model: Model) -> str:
    """Return the time of an observation and its description, as one line of text.

    Args:
        observation: The observation; the model already contains it.
        model: Used for names.
    """
    moment = dt.datetime.fromtimestamp(observation.at_us / 1e6, dt.UTC)
    text = plain(_describe(observation, model))
    return f"{moment:%H:%M:%S}.{moment.microsecond // 1000:03} {text}"


def subject_of(observation: Observation) -> str:
    """Return the agent, process or source that an observation is about.

    If it is about the ledger, return an empty text.
    """
    match observation:
        case AdvertSeen() | AgentStateSeen() | AgentNews() | ReportRead() | RunWarning():
            return observation.agent
        case RunSale():
            return observation.seller
        case ProcessChanged():
            return observation.name
        case AlarmRaised():
            return observation.about
        case SourceUp() | SourceDown() | SourceBeat():
            return observation.source
    return ""


def _describe(observation: Observation, model: Model) -> str:
    """Return an observation as text."""
    match observation:
        case SourceUp():
            return f"{observation.source} is online: {observation.place}"
        case SourceBeat():
            return f"{observation.source} is online"
        case SourceDown():
            return f"{observation.source} is offline: {observation.reason}"
        case AdvertSeen() | AgentStateSeen() | AgentNews():
            return _describe_agent(observation)
        case ReportRead(report=report):
            return f"{observation.agent} {report.activity or 'reports'}"
        case CheckpointSigned():
            signers = ", ".join(observation.names) or "nobody"
            return f"{observation.size} transactions signed by {signers}"
        case ViewerStalled():
            stalled_s = (observation.at_us - observation.since_us) / 1e6
            return f"this viewer has not run for {stalled_s:.0f} s"
        case RunTotals():
            return f"run: {count(observation.purchases, 'purchase')}, {money(observation.amount)}"
        case RunSale(buyer=buyer, seller=seller):
            return f"sale {observation.receipt}: {buyer} paid {money(observation.paid)} to {seller}"
        case RunWarning():
            return f"warning: {observation.agent}: {observation.about}: {observation.text}"
        case RunBegan():
            return f"run: {observation.title} begins with {len(observation.agents)} agents"
        case StepBegan() | ChangeMade() | RunEnded():
            return f"run: {observation.text}"
        case SimulationRead() | QuarterMetered() | GridDeclared():
            return _describe_simulation(observation)
        case RunClockStarted():
            return "run: the clock starts"
        case ProcessChanged():
            return f"process {observation.name}: {observation.state} {observation.text}".rstrip()
        case _:
            return _describe_ledger(observation, model)


def _describe_simulation(seen: SimulationRead | QuarterMetered | GridDeclared) -> str:
    match seen:
        case SimulationRead():
            return f"run: {count(len(seen.silent), 'agent')} not running"
        case QuarterMetered():
            load_w = sum(power_w for power_w, _, _ in seen.sites.values())
            return f"run: the sites have drawn {load_w} W in the last quarter hour"
        case GridDeclared():
            return f"run: {', '.join(seen.sites)} share a limit"


def _describe_agent(seen: AdvertSeen | AgentStateSeen | AgentNews) -> str:
    """Return an agent's observation as text."""
    agent = f"{seen.role} {seen.agent}"
    match seen:
        case AdvertSeen():
            return f"{agent} sells {', '.join(seen.services)}"
        case AgentStateSeen(ended=True):
            return f"{agent} has ended"
        case AgentStateSeen():
            return f"{agent} is {'online' if seen.online else 'offline'} {seen.status}".rstrip()
        case AgentNews(kind="session", fields=fields):
            return f"{agent} {fields.get('service')} {fields.get('state')}" + _paid_text(fields)
        case AgentNews(kind="said", fields=fields):
            verb = "says" if fields.get("way") == "sent" else "hears"
            return f"{agent} {verb} {fields.get('performative')}"
        case AgentNews(fields=fields):
            return f"{agent} {fields.get('doing') or seen.kind}"


def _paid_text(fields: dict[str, object]) -> str:
    """Return the cost of a session, if anything was paid."""
    paid = fields.get("paid")
    return f", {money(paid)} paid" if isinstance(paid, int) and paid else ""


def _describe_ledger(seen: Observation, model: Model) -> str:
    """Return a node's observation as text."""
    match seen:
        case LedgerState():
            return f"ledger {seen.network}: {seen.size} transactions, {seen.final_size} final"
        case RecordsAccepted(records=(record,)):
            hold = model.tangle.transactions.get(record.target)
            issuer = model.name_of(record.issuer)
            target = model.name_of(hold.target if hold else record.target)
            return f"ledger: {record.kind} of {money(record.amount)} from {issuer} to {target}"
        case RecordsAccepted():
            return f"ledger: {seen.count} transactions accepted from position {seen.first} on"
        case RecordsRefused(records=(record,)):
            issuer = model.name_of(record.issuer)
            return f"ledger: a transaction of {issuer} is refused: {record.verdict}"
        case RecordsRefused():
            return f"ledger: {seen.count} transactions are refused"
        case RecordsFinal():
            return f"ledger: {seen.size} transactions are final, signed by {', '.join(seen.names)}"
        case AlarmRaised():
            return f"alarm by {seen.by} about {seen.about}: {seen.reason}"
        case MetricsReported():
            return f"ledger: {seen.accepted_per_s:.1f} transactions/s, {seen.size} in all"
        case EventsLost():
            return f"ledger: {seen.count or 'some'} events of {seen.topic} were missed"
        case AccountSeen():
            return f"ledger: {model.name_of(seen.key)} has {money(seen.balance)}"
    return ""
