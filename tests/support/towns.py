"""The whole result of a town, for comparisons."""

from typing import NamedTuple

from tangleway.scripting.simulation_columns import SIMULATION_COLUMNS


class Result(NamedTuple):
    digest: str
    failed: list
    """The checks that have failed."""
    tables: dict
    """Empty if a check has failed."""


def result_of(town):
    outcome = town.outcome()
    if not outcome.ok:
        failed = [f"{each.name}: {each.detail}" for each in outcome.findings if not each.ok]
        return Result(outcome.digest, failed, {})
    run = town.finish()
    return Result(outcome.digest, [], {name: getattr(run, name) for name in SIMULATION_COLUMNS})
