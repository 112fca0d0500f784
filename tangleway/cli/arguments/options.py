"""Options that several verbs have, and the name of the user who gives them."""

import getpass
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated

from typer import Argument, Option

from tangleway.basics.process_options import CONFIG
from tangleway.cli.completion import scenario_names

SESSION_DIGITS_MIN = 4
"""Fewer digits are always a receipt's number, and never the start of a session's id."""

Config = Annotated[Path, Option(metavar="FILE", help=CONFIG)]
Directory = Annotated[
    Path, Argument(metavar="DIR", help="Data directory of a node, a validator or a run.")
]
Json = Annotated[bool, Option("--json", help="Print one JSON document.")]
PolicyFile = Annotated[
    Path | None, Option(metavar="FILE", help="The policy with the signers that you trust (TOML).")
]
ScenarioName = Annotated[
    str,
    Argument(
        metavar="SCENARIO",
        help="A scenario's name, or the path of its TOML file.",
        autocompletion=scenario_names,
    ),
]
JsonFile = Annotated[
    Path | None,
    Option(
        metavar="FILE", help="Also write the result to this file, or to standard output if it is -."
    ),
]
ReportFile = Annotated[
    Path | None,
    Option(
        metavar="FILE",
        help="Write a page with charts to this HTML file, and the result beside it as JSON.",
    ),
]
Times = Annotated[
    int,
    Option(metavar="N", min=1, max=20, help="Multiply the number of cars, outlets and bays."),
]
Seed = Annotated[
    int | None,
    Option(metavar="N", min=0, help="Random seed, to repeat a run; default: the scenario's."),
]


def user_name(environment: Mapping[str, str]) -> str:
    """Return the name of the user who runs this; with `sudo`, the original user."""
    if name := environment.get("SUDO_USER"):
        return name
    if not hasattr(os, "getuid"):  # Windows
        return environment.get("USERNAME", "")
    try:
        return getpass.getuser()
    except (KeyError, OSError):  # an account without a name, as in containers
        return ""


JoinFile = Annotated[
    Path | None, Option("--join", metavar="FILE", help="Join the network of this invitation.")
]
AcceptNodeCopy = Annotated[
    bool,
    Option(
        "--accept-copy",
        help="Serve a restored or moved ledger without waiting for validators. Payments that only"
        " they have are lost. Give it once, if they are lost.",
    ),
]
AcceptValidatorCopy = Annotated[
    bool,
    Option(
        "--accept-copy",
        help="Sign with restored or moved data without waiting for the other validators. If it has"
        " signed more since, it may help to make a second history final. Give it once.",
    ),
]
LocationText = Annotated[
    str | None,
    Option("--location", metavar="LAT,LON", help="Where it is, like 48.1371,11.5754, for cars."),
]


CurrencyOption = Annotated[
    str | None,
    Option("--currency", metavar="CODE", help="The network's currency, like EUR."),
]
