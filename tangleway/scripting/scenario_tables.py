"""Reads the scenario that a script passes in, and reports its mistakes at the script's line."""

import os
import warnings
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import scenarios
from scenarios.schema.probable_mistakes import scenario_warnings
from tangleway.basics.script_limits import refusing_excess
from tangleway.basics.visible_text import visible
from tangleway.pricing import Seller
from tangleway.scripting.seeding import adopt_file_seed, default_seed
from tangleway.settings import read_table
from tangleway.settings.computed import plain_values
from vehicle_agent import BuyingPolicy

OWN_CODE_KEYS = frozenset(
    {"control", "hook", "itinerary", "negotiate", "policy", "seller", "service_s", "sharing"}
)
"""The keys at which a scenario's file names a function, and its table may hold one."""

NAMED_FUNCTIONS: set[str] = set()
"""The names that scenarios have given as `module:name`; a sweep checks what these functions use."""


class CheckedScenario(NamedTuple):
    story: "scenarios.Scenario"
    name: str
    settings_warnings: tuple[str, ...]


def file_table(path: Path) -> dict[str, Any]:
    """Return the table in a scenario's file, with a seed that a sweep may replace."""
    table = read_table(path)
    adopt_file_seed(table)
    return table


def checked_scenario(
    scenario: str | os.PathLike[str] | Mapping[str, Any],
    *,
    seed: int | None,
    name_of: Callable[[object], str],
) -> CheckedScenario:
    """Return the scenario in a table or a file.

    Args:
        name_of: Gives a function a name, as a file would have it.

    Raises:
        InputError: The scenario has a mistake.
    """

    def as_in_file(key: str, value: object) -> object:
        if key in OWN_CODE_KEYS and (callable(value) or isinstance(value, BuyingPolicy | Seller)):
            return name_of(value)
        if key in OWN_CODE_KEYS and isinstance(value, str) and ":" in value:
            NAMED_FUNCTIONS.add(value.partition(":")[2])
        return os.fspath(value) if isinstance(value, os.PathLike) else value

    path = Path("scenario")
    if not isinstance(scenario, Mapping):
        path = scenarios.find_scenario(os.fspath(scenario))
        scenario = file_table(path)
    chosen = default_seed(scenario) if seed is None else seed
    table = dict(scenario) | ({} if chosen is None else {"seed": chosen})
    with refusing_excess("the scenario"):
        played = scenarios.scenario_from(plain_values(table, as_in_file), path)
    return CheckedScenario(played, path.stem, scenario_warnings(played, table))


def warn_script(sentences: Iterable[str]) -> None:
    """Issue a Python warning for each sentence, at the line that has called this one's caller."""
    for sentence in sentences:
        warnings.warn(visible(sentence), stacklevel=3)
