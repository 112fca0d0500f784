"""Updates the model with the runner's events."""

from collections.abc import Callable
from typing import Any

import msgspec

from tangleway.dashboard.model.agent_reducer import log_state
from tangleway.dashboard.model.city import City
from tangleway.dashboard.model.ledger import Validator
from tangleway.dashboard.model.logbook import Level
from tangleway.dashboard.model.model import Model
from tangleway.dashboard.model.numbers import number, whole
from tangleway.dashboard.model.run import PROCESSES_KEPT, ShownProcess, ShownRun
from tangleway.dashboard.model.sessions import new_session
from tangleway.dashboard.observed import (
    ProcessChanged,
    RunBegan,
    RunClockStarted,
    RunEnded,
    RunSale,
    RunTotals,
    RunWarning,
    StepBegan,
)
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain, possible

LEVELS = {"died": Level.ERROR, "struck": Level.WARN, "restarts": Level.WARN, "lies": Level.WARN}
"""Log level of the message about a process that gets one of these states; other states are not
logged."""

WORDS = {
    "ready": "is ready",
    "standby": "is on standby, and follows the ledger",
    "serves": "has taken over the ledger",
    "ended": "has ended",
    "died": "ended unexpectedly",
    "restarts": "restarts",
    "struck": "is killed by the scenario",
    "lies": "starts to lie: it signs a false ledger",
}
"""Texts that describe the states of a run's processes."""


def apply_run_started(model: Model, began: RunBegan) -> None:
    """Start showing a new run."""
    model.run = ShownRun(
        title=plain(began.title),
        about=plain(began.about),
        story=plain(began.story, NAME_LENGTH_MAX),
        network=plain(began.network, NAME_LENGTH_MAX),
        speed=began.speed,
        began_us=began.at_us,
    )

    for source in model.sources.values():
        source.ended = False
        source.dismissed = False

    model.city = City(
        places=began.places,
        roads=began.roads,
        road_names=tuple(plain(name, NAME_LENGTH_MAX) for name in began.road_names),
        road_shapes=began.road_shapes,
        gates=began.gates,
        river=began.river,
    )
    for key, name in began.keys.items():
        model.learn(key, plain(name, NAME_LENGTH_MAX))
    keys = {name: key for key, name in model.names.items()}

    for role, name in began.agents:
        if role not in {"validator", "node"}:
            agent = model.find_or_add_agent(
                plain(role, NAME_LENGTH_MAX), plain(name, NAME_LENGTH_MAX)
            )
            if agent is not None:
                agent.key = agent.key or keys.get(agent.name, "")
                agent.dismissed = False

    for name in began.validators:
        known = plain(name, NAME_LENGTH_MAX)
        model.ledger.validators.setdefault(known, Validator(name=known))

    model.add_log_line("run", f"{model.run.title} begins")


def apply_clock(model: Model, started: RunClockStarted) -> None:
    """Take the scenario's time from the runner from now on."""
    model.run.epoch_us = whole(started.epoch_us)
    model.run.begins_s = number(started.begins_s)
    model.run.story_s = None
    model.run.follow_epoch(model.now_us)


def apply_step(model: Model, step: StepBegan) -> None:
    """Show the runner's new step.

    If the step stops all agents, they are expected to be silent, so this raises no alerts.
    """
    if step.closes:
        for source in model.sources.values():
            source.dismissed = True
        for agent in model.agents.values():
            agent.dismissed = True
    model.run.step = plain(step.text)
    model.add_log_line("run", model.run.step)


def apply_process(model: Model, changed: ProcessChanged) -> None:
    """Update the state of a process."""
    name = plain(changed.name, NAME_LENGTH_MAX)
    state = plain(changed.state, NAME_LENGTH_MAX)
    processes = model.run.processes
    if name not in processes and len(processes) >= PROCESSES_KEPT:
        model.evict("processes")
        return
    process = processes.setdefault(name, ShownProcess(name=name))
    process.state = state
    process.text = plain(changed.text)
    process.since_us = changed.at_us
    process.process_id = changed.process_id or process.process_id
    process.starts += state in {"ready", "standby"}

    text = f"{WORDS.get(state, state)}{f': {process.text}' if process.text else ''}"
    is_normal_end = state == "ended" and not process.text
    model.add_log_line(name, text, LEVELS.get(state, Level.INFO), is_normal_end=is_normal_end)
    if state in {"struck", "lies"}:
        model.mark_fault(name, text)


def apply_totals(model: Model, totals: RunTotals) -> None:
    """Replace the run's totals, and those of the agents that are named."""
    model.run.totals = totals.purchases, totals.amount
    for name, (paid, earned) in totals.agents.items():
        if agent := model.agents.get(name):
            agent.paid = paid
            agent.earned = earned
    for name, balance in totals.balances.items():
        if agent := model.agents.get(name):
            agent.record_balance(balance, totals.at_us)


def apply_sale(model: Model, sale: RunSale) -> None:
    """List a sale as its seller's journal has it, whatever telemetry has said or says later."""
    known = model.sessions.get(sale.dialogue)
    fields = possible(msgspec.structs.asdict(sale))
    if (session := known or new_session(fields, fields["opened_us"])) is None:
        return
    was_running = known is not None and not known.ended
    session.book(fields)
    if known is None:
        model.add_session(session)
    model.record_end(session)
    if was_running:
        log_state(model, session)


def apply_warning(model: Model, warning: RunWarning) -> None:
    """Show a warning for the rest of the run."""
    agent, about = (plain(each, NAME_LENGTH_MAX) for each in (warning.agent, warning.about))
    model.warn(agent, about, plain(warning.text), since_us=warning.since_us)


def apply_run_ended(model: Model, ended: RunEnded) -> None:
    """Record the end of the run."""
    model.run.ended_us = ended.at_us
    model.run.ok = ended.ok
    model.run.end = plain(ended.text)
    model.run.step = "over"
    for session in model.under_way() if ended.ok else ():
        session.give_up()
    for source in model.sources.values():
        source.ended = True
    model.add_log_line("run", model.run.end, Level.INFO if ended.ok else Level.ERROR)


REDUCERS: dict[type, Callable[[Model, Any], None]] = {
    RunBegan: apply_run_started,
    RunClockStarted: apply_clock,
    StepBegan: apply_step,
    ProcessChanged: apply_process,
    RunSale: apply_sale,
    RunTotals: apply_totals,
    RunWarning: apply_warning,
    RunEnded: apply_run_ended,
}
"""The function for each kind of observation."""
