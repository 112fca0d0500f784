"""Plays a steered study by calls, from its saved file, after a rewind, and without its changes."""

import shutil
import warnings
from dataclasses import dataclass, field

import tangleway as tw
from ledger_core import InputError
from tests.support.towns import Result, result_of


@dataclass
class Played:
    made: list = field(default_factory=list)
    """Each accepted call, with the state after it."""
    misjudged: list = field(default_factory=list)
    """The right calls that were refused, and the mistakes that were accepted or had an effect."""
    steered: Result = None
    saved: Result = None
    rewound: Result = None
    unchanged: Result = None


def steer(town, study, played):
    for call in study.calls:
        while town.state and town.time_s < call.at_s:
            town.run_until(min(call.at_s, town.time_s + study.uniform(0, 5_000)))
        if (before := town.state) is None:
            return
        try:
            getattr(town, call.method)(call.subject, **call.keys)
        except InputError as error:
            if not call.is_mistake or town.state != before:
                played.misjudged.append(f"{call}: {error}")
        else:
            played.made.append((call, town.state))
            if call.is_mistake:
                played.misjudged.append(f"{call} was accepted")


def play(study):
    played = Played()
    there = study.folder.parent / "there"
    there.mkdir()
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        with tw.start(study.scenario) as town:
            played.unchanged = result_of(town)
        with tw.start(study.scenario) as town:
            steer(town, study, played)
            played.steered = result_of(town)
            town.save(there / "steered.toml")
            town.rewind(study.uniform(0, town.time_s))
            played.rewound = result_of(town)

        shutil.rmtree(study.folder)  # The other machine has only what was saved.
        with tw.start(there.rename(there.with_name("moved")) / "steered.toml") as town:
            played.saved = result_of(town)
    return played
