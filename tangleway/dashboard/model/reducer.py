"""The reducer: updates a model with an observation, or with the time.

Each kind of observation has one function, found by its class. Time passes in whole seconds. Every
second, the alerts are updated. So a replay gives exactly the
same states as the live view.
"""

from collections.abc import Callable

from ledger_core import TOKENS, Currency, currency_in_use, use_currency
from ledger_core.units import US_PER_S
from tangleway.dashboard.model import (
    agent_reducer,
    ledger_reducer,
    run_reducer,
    simulation_reducer,
)
from tangleway.dashboard.model.each_second import end_second
from tangleway.dashboard.model.earnings import Owner
from tangleway.dashboard.model.model import BROKER, LEDGER, RUN, Model
from tangleway.dashboard.model.sources import ShownSource
from tangleway.dashboard.observed import (
    AdvertSeen,
    LedgerState,
    Observation,
    ReportRead,
    RunBegan,
    SourceBeat,
    SourceDown,
    SourceUp,
    ViewerStalled,
)
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain

SECONDS_MAX = 900
"""Maximum number of seconds to catch up on after a long pause; the charts show no more than that.
[s]"""


def new_model(
    now_us: int, *, sources: dict[str, str] | None = None, owner: Owner | None = None
) -> Model:
    """Return an empty model.

    Args:
        now_us: The viewer's time. [µs]
        sources: Names and addresses of the observed sources; by default, ledger, broker and run.
        owner: Whose earnings are shown; None for those of all sellers.
    """
    wanted = {LEDGER: "", BROKER: "", RUN: ""} if sources is None else sources
    return Model(
        now_us=now_us,
        began_us=now_us,
        owner=owner,
        sources={
            name: ShownSource(name=name, place=place, has_standby="," in place)
            for name, place in wanted.items()
        },
    )


def take(model: Model, observation: Observation) -> None:
    """Update a model with an observation.

    Args:
        model: The model to update.
        observation: The observation.
    """
    if isinstance(observation, ViewerStalled):
        _skip_stall(model, observation)
        return

    _update_currency(model, observation)
    advance(model, observation.at_us)

    match observation:
        case SourceUp() | SourceBeat() | SourceDown():
            _update_source(model, observation)
        case ReportRead():
            model.reports[observation.agent] = observation.report
        case _:
            source, reduce = _REDUCERS[type(observation)]
            sender = model.sources.get(source)
            if sender is not None:
                is_news = observation.__class__ not in ledger_reducer.HEARTBEATS
                sender.record_message(observation.at_us, is_news=is_news)
            reduce(model, observation)


def _skip_stall(model: Model, stall: ViewerStalled) -> None:
    """Move on to the end of a time in which the viewer has not run, and blame nobody for it."""
    advance(model, stall.since_us)
    for source in model.sources.values():
        source.skip_stall(model.now_us, stall.at_us)
    for agent in model.agents.values():
        if agent.heard_us and agent.is_present(model.now_us):
            agent.heard_us += stall.at_us - model.now_us

    stalled_s = (stall.at_us - model.now_us) / US_PER_S
    model.now_us = max(model.now_us, stall.at_us)
    model.gap_us = model.now_us
    model.add_log_line(
        "dashboard", f"has not run for {stalled_s:.0f} s, and may have missed events"
    )


def _update_currency(model: Model, observation: Observation) -> None:
    """Follow the node's currency; that of an advert counts only until the node answers."""
    ledger = model.ledger
    if isinstance(observation, LedgerState):
        if ledger.currency and not observation.currency:
            use_currency(TOKENS)
        ledger.currency = observation.currency
    elif isinstance(observation, RunBegan):
        ledger.currency = observation.currency or ledger.currency
    elif isinstance(observation, AdvertSeen) and not ledger.network:
        ledger.currency = ledger.currency or observation.currency


def advance(model: Model, now_us: int) -> None:
    """Advance a model's time, and show money in its currency.

    Args:
        model: The model to update.
        now_us: The viewer's time. If it is earlier than the model's, nothing changes. [µs]
    """
    if model.ledger.currency and model.ledger.currency != currency_in_use().code:
        use_currency(Currency.announced(model.ledger.currency))  # also for a model from a recording
    if now_us <= model.now_us:
        return
    last = model.now_s
    second = now_us // US_PER_S
    for passed in range(max(last, second - SECONDS_MAX), second):
        model.now_us = (passed + 1) * US_PER_S
        end_second(model)
    model.now_us = now_us
    model.run.follow_epoch(now_us)


def _update_source(model: Model, observation: SourceUp | SourceBeat | SourceDown) -> None:
    """Update whether a source is online."""
    name = plain(observation.source, NAME_LENGTH_MAX)
    source = model.sources.get(name)
    if source is None:
        return
    if isinstance(observation, SourceDown):
        source.record_loss(observation.at_us, plain(observation.reason))
        return
    if isinstance(observation, SourceUp) and name == BROKER and source.heard_us:
        model.gap_us = observation.at_us
    source.record_message(observation.at_us, is_news=False)
    if isinstance(observation, SourceUp):
        source.place = plain(observation.place) or source.place
        for agent in model.agents.values() if name == BROKER else ():
            if agent.online:  # A broker that was restarted has lost its last will.
                agent.online = None


_Reduce = Callable[[Model, Observation], None]

_REDUCERS: dict[type, tuple[str, _Reduce]] = {
    **{kind: (LEDGER, reduce) for kind, reduce in ledger_reducer.REDUCERS.items()},
    **{kind: (BROKER, reduce) for kind, reduce in agent_reducer.REDUCERS.items()},
    **{kind: (RUN, reduce) for kind, reduce in run_reducer.REDUCERS.items()},
    **{kind: (RUN, reduce) for kind, reduce in simulation_reducer.REDUCERS.items()},
}
