"""A run with real processes takes changes from its file, and from a dashboard."""

import asyncio
from pathlib import Path

import pytest

from ledger_core import InputError
from scenarios import RunOptions, load_scenario, run_scenario
from scenarios.reporting import Chronicle, picture_of_run
from scenarios.run.events import AgentSaid, ChangeBegan, ClockStarted
from tangleway.dashboard.run_steering import RunSteering
from tangleway.dashboard.steering import Ability
from tangleway.negotiation import DialogueState
from tangleway.runtime import SystemClock, read_sessions
from tangleway.supervision.events import ProcessReady

FILE = Path(__file__).with_name("steered_town.toml")
CHARGE = {"step": "charge", "energy_wh": "0.5 kWh"}


async def steer(steering, is_back):
    """Once the charger is back, let the node fail, and add a car meanwhile."""
    await is_back.wait()
    with pytest.raises(InputError, match=r"change\[3\].set: there is no seller 'mil'"):
        await steering.change({"set": "mil", "closed": True})
    await steering.change({"fail": "node", "for_s": "2 min"})
    await steering.change({"add": {"name": "typed", "charge_percent": 20, "itinerary": [CHARGE]}})


def starts_us(events, name):
    return [at_us for at_us, it in events if isinstance(it, ProcessReady) and it.name == name]


async def test_run_makes_the_changes_of_its_file_and_of_a_dashboard(tmp_path):
    scenario = load_scenario(FILE)
    folder = tmp_path / "run"
    steering = RunSteering(folder)
    chronicle = Chronicle()
    events = []
    is_back = asyncio.Event()

    def record(event):
        events.append((SystemClock().now_us(), event))
        chronicle.take(event, events[-1][0])
        if isinstance(event, ProcessReady) and len(starts_us(events, "mill")) == 2:
            is_back.set()

    options = RunOptions(name="steered", folder=folder, file=FILE)
    result, _ = await asyncio.gather(
        run_scenario(scenario, options, record), steer(steering, is_back)
    )

    assert result.ok, result.invariants
    # The new price was set while the charger was down, and only applies to later cars.
    prices = {row.buyer: round(row.paid / row.delivered.quantity) for row in result.sessions}
    assert prices == {"leaves": 300, "stays": 300, "late": 600, "typed": 600}
    assert len(starts_us(events, "node")) == 2

    # The clock has waited for the last agent, and all agents show its time.
    [clock] = (event for _, event in events if isinstance(event, ClockStarted))
    assert clock.epoch_us + clock.begins_s / 120 * 1e6 > starts_us(events, "stays")[0]
    reports = [it.fields for _, it in events if isinstance(it, AgentSaid) and it.kind == "vehicle"]
    errors_s = sorted(
        abs((it["at_us"] - clock.epoch_us) / 1e6 - it["story_s"] / 120) for it in reports
    )
    assert errors_s[len(errors_s) // 2] < 0.05

    # The restarted charger delivers nothing to the car that has left meanwhile.
    [entry] = read_sessions(folder / "leaves" / "journal.db")
    chunks = DialogueState.decode(entry.snapshot).bill.chunks
    later = [it for it in chunks if it.start.at_us > starts_us(events, "mill")[1]]
    assert sum(it.end.energy_wh - it.start.energy_wh for it in later) == 0

    picture = await picture_of_run(scenario, result, chronicle)
    assert sorted(it.name for it in picture.changes) == ["late", "mill", "mill", "node", "typed"]
    assert (folder / "happenings.jsonl").read_text().count('"run.change"') == 5

    await steering.save(tmp_path / "saved.toml")
    made = [event.change for _, event in events if isinstance(event, ChangeBegan)]
    assert sorted(load_scenario(tmp_path / "saved.toml").change, key=lambda it: it.at_s) == made
    assert "not running" in steering.refusal(Ability.CHANGE)
    assert "simulate --watch" in steering.refusal(Ability.PAUSE)
