"""The catalogue: every benchmark by its name."""

from collections.abc import Callable

from tangleway.basics.quiet_log import log_quietly
from tangleway.lab.benchmarks import (
    channels,
    dashboard,
    district,
    fairness,
    growth,
    latency,
    node,
    parts,
    reconnect,
    signatures,
    stored,
    study,
    toll,
    validator,
)
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Document, Result, this_machine


def _run_peers(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import peers  # they bring drivers that nothing else needs

    return peers.run(options)


def _run_site(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import charging_site  # the same: stations and their libraries

    return charging_site.run(options)


def _run_start(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import whole_site  # the same

    return whole_site.run_start(options)


def _run_idle(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import whole_site  # the same

    return whole_site.run_idle(options)


def _run_export(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import export  # the same

    return export.run(options)


def _run_commands(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import commands  # the same

    return commands.run(options)


def _run_cars(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import cars  # the same

    return cars.run(options)


def _run_presenting(options: Options) -> list[Result]:
    from tangleway.lab.benchmarks import presenting  # the same

    return presenting.run(options)


CATALOGUE: dict[str, Callable[[Options], list[Result]]] = {
    "signatures": signatures.run,
    "validator": validator.run,
    "rules": validator.run_rules,
    "node": node.run,
    "latency": latency.run,
    "growth": growth.run,
    "verify": stored.run_verify,
    "restart": stored.run_restart,
    "reconnect": reconnect.run,
    "toll": toll.run,
    "cars": _run_cars,
    "site": _run_site,
    "start": _run_start,
    "idle": _run_idle,
    "study": study.run,
    "district": district.run,
    "presenting": _run_presenting,
    "commands": _run_commands,
    "export": _run_export,
    "fairness": fairness.run,
    "channels": channels.run,
    "dashboard": dashboard.run,
    "parts": parts.run,
    "peers": _run_peers,
}
"""The function that runs each benchmark."""


def measured(name: str, options: Options) -> Document:
    """Run a benchmark; return its results and a description of the machine.

    Args:
        name: One of the `CATALOGUE`.
        options: How to run it.
    """
    log_quietly()  # Agents in this process would print their log between the results.
    machine = this_machine(is_quick=options.is_quick)
    return Document(machine=machine, results=CATALOGUE[name](options))
