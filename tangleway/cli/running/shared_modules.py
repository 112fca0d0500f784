"""The commands that fork their processes, and the modules that they load once for all of them."""

from collections.abc import Sequence

ALL_PROGRAMS = ("argparse", "tangleway.runtime.journal.sql_journal", "sqlalchemy.dialects.sqlite")

SCENARIO = (
    *ALL_PROGRAMS,
    "scenarios.run.runner",
    "tangleway.node.server.server",
    "tangleway.node.validator.process",
    "numpy.ma",
)

SITE = (
    *ALL_PROGRAMS,
    "tangleway.cli.site.run",
    "charger_agent.drivers.ocpp.v16.charge_point",
)
"""Each process loads the modules that only it needs by itself, at the same time as the others."""

SHARED_MODULES = {("demo",): SCENARIO, ("run",): SCENARIO, ("site", "run"): SITE}
"""The modules of each command. None of them may start a thread or keep a file open."""


def shared_modules(arguments: Sequence[str]) -> tuple[str, ...]:
    """Return the modules that a command shares with its processes; none if it does not fork.

    Args:
        arguments: What follows `tangleway` on the command line.
    """
    if {"--help", "-h"}.intersection(arguments):
        return ()
    return SHARED_MODULES.get(tuple(arguments[:1])) or SHARED_MODULES.get(tuple(arguments[:2]), ())
