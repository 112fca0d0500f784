"""Reads the scenario that a script passes in, and reports its mistakes at the script's line."""

import os
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import scenarios
from scenarios.schema.probable_mistakes import scenario_warnings
from scenarios.schema.tables_file import read_scenario_table, with_listed_tables
from tangleway.basics.script_limits import refusing_excess
from tangleway.basics.visible_text import visible
from tangleway.pricing import Seller
from tangleway.scripting.calling import warn_caller
from tangleway.scripting.fingerprints import NAMED_FUNCTIONS
from tangleway.scripting.seeding import adopt_file_seed, default_seed
from tangleway.settings.computed import plain_values
from vehicle_agent import BuyingPolicy

OWN_CODE_KEYS = frozenset(
    {"control", "hook", "itinerary", "negotiate", "policy", "seller", "service_s", "sharing"}
)
"""The keys at which a scenario's file names a function, and its table may hold one."""


class CheckedScenario(NamedTuple):
    story: "scenarios.Scenario"
    name: str
    settings_warnings: tuple[str, ...]
    table: dict[str, Any]
    """The scenario as a file would have it, with names instead of functions."""
    path: Path
    """Its file, or else a name in the current folder."""


def file_table(path: Path) -> dict[str, Any]:
    """Return the table in a scenario's file, with a seed that a sweep may replace."""
    table = read_scenario_table(path)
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
    path = Path("scenario")
    if not isinstance(scenario, Mapping):
        path = scenarios.find_scenario(os.fspath(scenario))
        scenario = file_table(path)
    chosen = default_seed(scenario) if seed is None else seed
    table = with_listed_tables(dict(scenario), path) | ({} if chosen is None else {"seed": chosen})
    with refusing_excess("the scenario"):
        plain = as_in_file(table, name_of)
        played = scenarios.scenario_from(plain, path)
    return CheckedScenario(played, path.stem, scenario_warnings(played, table), plain, path)


def as_in_file(table: Mapping[str, Any], name_of: Callable[[object], str]) -> dict[str, Any]:
    """Return a copy of a table with the values that a file could have.

    Args:
        name_of: Gives a function a name.
    """

    def converted(key: str, value: object) -> object:
        if key in OWN_CODE_KEYS and (callable(value) or isinstance(value, BuyingPolicy | Seller)):
            return name_of(value)
        if key in OWN_CODE_KEYS and isinstance(value, str) and ":" in value:
            NAMED_FUNCTIONS.add(value.partition(":")[2])
        return os.fspath(value) if isinstance(value, os.PathLike) else value

    plain: dict[str, Any] = plain_values(table, converted)
    return plain


def names_own_code(value: object, key: str = "") -> bool:
    """Return whether a table, as a file would have it, names any function."""
    if isinstance(value, dict):
        return any(names_own_code(inner, name) for name, inner in value.items())
    if isinstance(value, list):
        return any(names_own_code(inner, key) for inner in value)
    return key in OWN_CODE_KEYS and isinstance(value, str) and ":" in value


def warn_script(sentences: Iterable[str]) -> None:
    """Issue a Python warning for each sentence, at the script's line that has called us."""
    for sentence in sentences:
        warn_caller(visible(sentence))
