"""What lasts for one session at a connector, and the table of its transaction's phases.

Each object is replaced when its lifetime ends, so a reset cannot forget a field.
"""

from dataclasses import dataclass, field
from enum import Enum, auto

from charger_agent.drivers.contract import SessionCost
from charger_agent.drivers.ocpp.limits.limit_ways import LimitWay
from charger_agent.drivers.ocpp.limits.possible_limits import PowerLimit
from tangleway.alerts.kind import AlertKind
from tangleway.negotiation import StopReason


class TransactionPhase(Enum):
    """How far the session's transaction has got. The usual way is down to `RUNNING` and back."""

    NONE = auto()
    """There is none: before the start, in a pause, or after the end."""
    AWAITED = auto()
    """A start was requested, and the station has neither refused nor reported it yet."""
    RUNNING = auto()
    """The station has reported the start, and its meter values count."""
    READ_OUT = auto()
    """It has ended, but the meter is read once more, so that late values still count."""
    PAUSING = auto()
    """The agent has asked to end it, although the session goes on."""
    REPLACED = auto()
    """The station has replaced it by a different one, so a start must be requested again."""


class TransactionStep(Enum):
    """What moves a transaction to another phase."""

    REQUEST = auto()
    """The driver asks for a start."""
    START = auto()
    """The station reports the start."""
    END = auto()
    """The station reports the end."""
    READ = auto()
    """The driver begins to read the meter out."""
    READ_DONE = auto()
    WITHDRAW = auto()
    """The driver no longer expects the start."""
    PAUSE = auto()
    """The driver asks for an end that is only a pause."""
    PAUSE_FAILED = auto()
    REPLACE = auto()
    """The station reports the start of another transaction."""


_Phase = TransactionPhase
_Step = TransactionStep

MOVES = {
    _Step.REQUEST: ({_Phase.NONE, _Phase.REPLACED, _Phase.READ_OUT}, _Phase.AWAITED),
    _Step.START: ({_Phase.AWAITED, _Phase.NONE, _Phase.REPLACED, _Phase.READ_OUT}, _Phase.RUNNING),
    _Step.END: ({_Phase.RUNNING, _Phase.PAUSING}, _Phase.NONE),
    _Step.READ: ({_Phase.NONE}, _Phase.READ_OUT),
    _Step.READ_DONE: ({_Phase.READ_OUT}, _Phase.NONE),
    _Step.WITHDRAW: ({_Phase.AWAITED, _Phase.REPLACED}, _Phase.NONE),
    _Step.PAUSE: ({_Phase.RUNNING}, _Phase.PAUSING),
    _Step.PAUSE_FAILED: ({_Phase.PAUSING}, _Phase.RUNNING),
    _Step.REPLACE: ({_Phase.RUNNING, _Phase.PAUSING}, _Phase.REPLACED),
}
"""For each step: the phases that it leaves, and where it leads. It changes no other phase, because
a station's reports and the driver's requests cross. Each session begins and ends with `NONE`."""


@dataclass(slots=True)
class StationTransaction:
    """A transaction that a station has started."""

    id: str
    """The id as text, whichever version of OCPP the station uses."""
    token: str
    """The token with which the transaction started."""
    began_us: int | None = None
    """When it started, if that was before the agent's own start. [µs since 1970]"""


@dataclass(slots=True, kw_only=True)
class ConnectorSession:
    """A session, from `Connector.begin` to `Connector.end`."""

    token: str = ""
    """The token of the session; empty if there is none."""
    is_enabled: bool = False
    """Whether power may flow."""
    is_kept: bool = False
    """Whether the session's sale has ended, and its paused transaction waits for the next one."""
    is_inherited: bool = False
    """Whether the transaction is from before a restart of the agent, and not taken over yet."""
    trial_way: LimitWay | None = None
    """The way in which limits are sent until the meter agrees; None for the station's own."""
    limit_fault: AlertKind | None = None
    """The alert about the station if no way of sending limits works."""
    phase: TransactionPhase = TransactionPhase.NONE
    start_requested_at_us: int = 0
    """When the station was first asked to start. [µs since 1970]"""
    start_limit_s: float = 0.0
    """The duration of the power limit that was part of the request to start; 0 if it had none.
    [simulated s]"""
    may_be_busy: bool = False
    """Whether the station may refuse the requested start only because of an earlier sale."""
    lacks_cable: bool = False
    """Whether the start was requested without a cable."""
    unlocked_at_us: int = 0
    """When the site last unlocked the cable to end a transaction without an id. [µs since 1970]"""
    ended_at_us: int = 0
    """When a transaction of the session last ended; 0 if none has. [µs since 1970]"""
    stopped_at_us: int = 0
    """When the transaction ended, if the station has reported that late; else 0. [µs since 1970]"""
    transaction: StationTransaction | None = None
    """The running transaction."""
    stopped: StopReason | None = None
    """The reason why the station has ended the transaction; None if it has not."""
    limit: PowerLimit | None = None
    """The power limit that the session wants; None before it was set."""
    accepted_limit: PowerLimit | None = None
    """The power limit that the station has accepted; None if it has accepted none."""
    tried_ways: set[LimitWay] = field(default_factory=set)
    """The other ways in which this session's limits were sent."""
    cost: SessionCost | None = None
    """The cost up to now."""


@dataclass(slots=True, kw_only=True)
class TransactionGap:
    """The time from the end of a transaction until the next one of the same session."""

    end_word: str = ""
    """The station's reason for the end, until it is known whether a fault has caused it."""
    faulted_at_us: int = 0
    """When a fault has ended the transaction; 0 once the fault is over. [µs since 1970]"""
    fault: str = ""
    """A ground or overcurrent fault that the end message has named."""
    own_stop_at_us: int = 0
    """When the transaction ended because the site has paused it. [µs since 1970]"""
    starts_again: bool = False
    """Whether the session needs another transaction, as after a reboot of its station."""
    paused_at_us: int = 0
    """When the station has ended the transaction at 0 A, if that is why it `starts_again`."""
    rebooted_at_us: int = 0
    """When a reboot was found to have ended the transaction; 0 once the station is ready again. [µs
    since 1970]"""


@dataclass(slots=True, kw_only=True)
class GuestTransaction:
    """The transaction of a customer of the operator's own back end."""

    transaction: str = ""
    """Its id; empty if there is no such customer."""
    since_s: float = 0.0
    """When it was accepted. [simulated s]"""
    limit: PowerLimit | None = None
    """The limit that the site wants for it."""
