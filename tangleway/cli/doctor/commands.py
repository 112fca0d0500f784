"""The verb `doctor`: checks whether this machine is ready for runs, nodes and agents."""

import os
import sys
from collections.abc import Callable, Iterator
from itertools import chain
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Option

from ledger_core import EngineName, InputError
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.lazy_verbs import lazy_group
from tangleway.cli.arguments.options import Json
from tangleway.cli.doctor import environment_checks as place_checks, machine_checks
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.cli.wallet.commands import usual_keystore
from tangleway.dashboard import state_folder
from tangleway.operations.networks.addresses import check_broker_address

SCHEMA = "tangleway.doctor/1"
"""Name of the document that `--json` prints."""

BROKER = "TANGLEWAY_BROKER_URL"
"""The variable that sets the broker of every agent; without it, each run starts its own."""

LABELS = {"descriptors": "open files", "bank": "bank cards"}
"""The names that people read, where they differ from the keys in `--json`."""

ALWAYS_SHOWN = frozenset({"processor", "bank", "notify"})

EXIT_CODES = {CheckStatus.AWAY: 3, CheckStatus.FAILED: 6}
"""Exit code for each result of a check; the others count as 0. The highest code is used."""


verbs = typer.Typer(
    name="doctor",
    cls=lazy_group(
        {
            "charger": ("doctor.charger", "Check the chargers of a site."),
            "gate": (
                "doctor.gate",
                "Check the barriers, loops and cameras of a car park or toll gate.",
            ),
        }
    ),
    invoke_without_command=True,
    rich_markup_mode=None,
)


@verbs.callback(
    epilog="Example: tangleway doctor -v. Exit codes: 0 ready, 3 something needed is offline, 6 a"
    " check failed."
)
def machine(
    context: typer.Context,
    *,
    verbose: Annotated[bool, Option("-v", "--verbose", help="Show passed checks, too.")] = False,
    site: Annotated[
        Path | None, Option(metavar="DIR", help="Also check whether this site would sell.")
    ] = None,
    test_notification: Annotated[
        bool, Option("--test-notification", help="Send a test to the site's notify address.")
    ] = False,
    json: Json = False,
) -> int:
    """Check this machine, or the chargers or barriers of a site.

    Is it ready for runs, nodes and agents? Checks versions, clock, terminal, folders, disk, ports,
    broker, processor, and processes left by old runs. Shows problems with their remedies, and the
    engine that verifies signatures. Uses the built-in broker, or that of TANGLEWAY_BROKER_URL. Name
    a device to check that instead.

    For a site, it also reads the members, prices and certificate, tries each port and address, and
    ends with a summary to compare with reality. It commands no device, and sends no heartbeat.
    """
    if context.invoked_subcommand is not None:
        return 0
    broker = os.environ.get(BROKER)
    if broker is not None:
        check_broker_address(broker, given=BROKER)
    if test_notification and site is None:
        raise InputError("a test notification needs a site: name its folder")
    checks = findings(broker)
    summary: dict[str, str] = {}
    if site is not None:
        from tangleway.cli.doctor.site_checks import SiteCheck  # It loads all sellers.

        checked = SiteCheck(site, sends_test=test_notification)
        checks = chain(checked.findings(), findings(broker, engine=checked.engine))
        summary = checked.summary

    found = []
    for finding in checks:
        found.append(finding)
        is_notable = finding.standing is not CheckStatus.OK or finding.name in ALWAYS_SHOWN
        if not json and (verbose or is_notable):
            _show(finding)
            sys.stdout.flush()
    if json:
        document = {
            "schema": SCHEMA,
            "noun": "machine",
            "ok": _exit_code(found) == 0,
            "checks": [{"name": each.name, **msgspec.to_builtins(each)} for each in found],
        }
        say_json(document | ({"summary": summary} if summary else {}), indent=2)
    else:
        if summary:
            lines = (f"  {label:12} {text}" for label, text in summary.items())
            say("", "Compare this with reality:", *lines, "")
        say(conclusion(found, is_verbose=verbose))
    return _exit_code(found)


def findings(broker: str | None, *, engine: EngineName = "auto") -> Iterator[MachineFinding]:
    """Run all checks, and yield the result of each as soon as it is known.

    Args:
        broker: An MQTT broker's URL; None for the built-in one.
        engine: The setting of the node that will verify signatures.
    """
    folder = state_folder(os.environ)
    checks: dict[str, Callable[[], MachineFinding]] = {
        "versions": machine_checks.check_versions,
        "clock": machine_checks.check_clock,
        "descriptors": machine_checks.check_descriptors,
        "terminal": lambda: machine_checks.check_terminal(os.environ),
        "folder": lambda: place_checks.check_folder(folder),
        "permissions": lambda: place_checks.check_secrets(folder, usual_keystore()),
        "disk": lambda: place_checks.check_disk(folder),
        "ports": place_checks.check_ports,
        "runs": lambda: place_checks.check_runs(folder),
        "broker": lambda: place_checks.check_broker(broker),
        "processor": lambda: machine_checks.check_processor(engine),
    }
    for name, check in checks.items():
        yield msgspec.structs.replace(check(), name=name)


def conclusion(found: list[MachineFinding], *, is_verbose: bool) -> str:
    """Return the last line: whether the machine is ready.

    Args:
        found: The findings of all checks.
        is_verbose: Whether successful checks were printed too.
    """
    fine = sum(finding.standing is CheckStatus.OK for finding in found)
    warnings = sum(finding.standing is CheckStatus.WARNING for finding in found)
    counts = (
        (len(found) - fine - warnings, "problem", ""),
        (warnings, "warning", ""),
        (fine, "check", " passed" if is_verbose else " passed (-v shows them)"),
    )
    parts = [
        f"{count} {noun}{'' if count == 1 else 's'}{more}" for count, noun, more in counts if count
    ]
    return f"{'Not ready' if _exit_code(found) else 'Ready'}: {', '.join(parts)}."


def _exit_code(found: list[MachineFinding]) -> int:
    """Return the exit code of the worst finding."""
    return max((EXIT_CODES.get(finding.standing, 0) for finding in found), default=0)


def _show(finding: MachineFinding) -> None:
    say(f"{finding.standing:8} {LABELS.get(finding.name, finding.name):12} {finding.text}")
    if finding.advice:
        say(f"{'':21} -> {finding.advice}")
