"""The verb `example`: example settings, and the commands that lead to a first sale."""

import shlex
import shutil
import sys
from pathlib import Path
from typing import Annotated, NamedTuple

import typer
from typer import Argument, Option

import tangleway
from ledger_core import InputError
from tangleway.basics.command_name import program_outside_path
from tangleway.basics.terminal_lines import say
from tangleway.cli.arguments.options import CurrencyOption
from tangleway.operations.folders.network_currency import add_currency, named_currency
from tangleway.settings import read_table

SITE = "tangleway charger charger.toml --with-ledger --data data"
CARD = "tangleway ledger card data 10 -o card.toml"
EXIT_GATE = (
    "tangleway fake shelly --broker mqtt://127.0.0.1:19312 --name exit-gate --set initial_state=on"
)


def _charge_command(site: str = "site", outlet: str = "1") -> str:
    """Return the command that buys a charge."""
    return f'{CARD} && tangleway buy {site} --outlet {outlet} --energy "200 Wh" --card card.toml'


class Example(NamedTuple):
    about: str
    """A description of the example."""
    commands: tuple[str, ...]
    """Commands to run in the example's folder, each in its own terminal."""
    then: str = (
        "When it asks for the cable, type `plug 11000` into the second terminal: this plugs the"
        " car in."
    )
    """What to do after the commands have been started, as text for the user."""
    folder: str = ""
    """The folder of the example's files; empty if it has the same name as the example. In a
    shared folder, the names of an example's files begin with its own."""


PLUG_OCPP = (
    "When it asks for the cable, type `plug 1` into the second terminal: this plugs the car in."
)


def _commands_with_broker(device: str, name: str, port: int) -> tuple[str, ...]:
    """Return the commands for a charger that uses a broker."""
    return (
        SITE,
        f"tangleway fake {device} --broker mqtt://127.0.0.1:{port} --name {name}",
        _charge_command(),
    )


EXAMPLES = {
    "one_charge": Example(
        "whole charge in one file, with the real protocol and ledger",
        (),
        "Run this command there:\n\n  python one_charge.py",
    ),
    "ledger": Example(
        "script that uses ledger_core as a library",
        (),
        "Run this command there:\n\n  python payments.py",
    ),
    "ocpp16": Example(
        "charging site for OCPP 1.6J stations",
        (SITE, "tangleway fake ocpp16 --name CP1", _charge_command("site-ocpp16")),
        PLUG_OCPP,
    ),
    "ocpp201": Example(
        "charging site for OCPP 2.0.1 stations",
        (SITE, "tangleway fake ocpp201 --name CP1", _charge_command("site-ocpp201")),
        PLUG_OCPP,
    ),
    "openevse": Example(
        "charging site with an OpenEVSE charger",
        _commands_with_broker("openevse", "openevse-7b2c", 19332),
    ),
    "goe": Example(
        "charging site with a go-e charger", _commands_with_broker("goe", "012345", 19342)
    ),
    "everest": Example(
        "charging site with a charger that runs EVerest",
        _commands_with_broker("everest", "evse_1", 19352),
    ),
    "evcc": Example(
        "charging site with any wallbox that evcc controls",
        _commands_with_broker("evcc", "evcc", 19362),
    ),
    "parking": Example(
        "car park with a barrier on each side",
        (
            "tangleway parking parking.toml --with-ledger --data data",
            "tangleway fake tasmota --broker mqtt://127.0.0.1:19312 --name entry-gate",
            EXIT_GATE,
            f'{CARD} && tangleway buy square --time "2 min" --card card.toml',
        ),
        "Ctrl+C in the last terminal lets the car out.",
        folder="gates",
    ),
    "toll": Example(
        "toll gate with a barrier",
        (
            "tangleway toll toll.toml --with-ledger --data data",
            "tangleway fake tasmota --broker mqtt://127.0.0.1:19322 --name toll-gate",
            f"{CARD} && tangleway buy bridge --card card.toml",
        ),
        "The second terminal shows how the barrier opens.",
        folder="gates",
    ),
    "drive": Example(
        "car that pays a toll, parks and charges along a GPX track",
        (),
        "Run this command there; it takes about two minutes:\n\n  python drive.py",
    ),
    "serial_charger": Example(
        "driver of your own, for a charger on a serial line",
        (
            "python fake_serial_charger.py --link /tmp/charger",
            SITE,
            _charge_command(outlet="left"),
        ),
        "When it asks for the cable, type `plug 11000` into the first terminal: this plugs the"
        " car in.",
    ),
    "web_charger": Example(
        "driver of your own, for a wallbox that answers web requests",
        ("python fake_web_charger.py", SITE, _charge_command(outlet="left")),
        "When it asks for the cable, type `plug 11000` into the first terminal: this plugs the"
        " car in.",
    ),
    "javascript_car": Example(
        "car in JavaScript, which pays and verifies receipts",
        (SITE, f"npm install && {CARD} && node buy.mjs card.toml site --wh 50"),
        "It needs Node.js 20. Its README.md says how to pay a toll, and to verify a receipt.",
    ),
    "scenarios": Example(
        "set of Python scripts that simulate a town, buy and sell",
        (),
        "Begin with: python price_sweep.py",
    ),
    "sensor": Example(
        "sensor for an ESP32, which publishes signed meter readings",
        (),
        "Its README.md says how to connect the chip, and how to copy the files to it.",
    ),
}
"""The examples by name."""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway example ocpp16 --currency EUR")
def example(
    name: Annotated[
        str | None,
        Argument(metavar="[NAME]", help="Name of the example; without it, all are listed."),
    ] = None,
    *,
    to: Annotated[
        Path | None, Option(metavar="DIR", help="The new folder; default: the example's name.")
    ] = None,
    currency: CurrencyOption = None,
) -> None:
    """Copy an example, and print the commands for a first sale.

    Needs nothing but Tangleway: devices are emulated, and the ledger runs beside the site.
    """
    if name is None:
        width = max(map(len, EXAMPLES))
        say(*(f"{each:{width}}  {found.about}" for each, found in EXAMPLES.items()))
        return
    if name not in EXAMPLES:
        raise InputError(f"there is no example {name!r}: choose one of {', '.join(EXAMPLES)}")
    found = EXAMPLES[name]
    folder = to or Path(name)
    money = named_currency(currency)
    _copy(examples_folder() / (found.folder or name), folder, prefix=name if found.folder else "")
    for file in folder.glob("*.toml") if money else ():
        if "ledger" in read_table(file):
            add_currency(file, money)
    if not found.commands:
        then = found.then.replace("  python ", f"  {_python()} ")
        say(f"{folder} has a {found.about}.", *then.splitlines())
        return
    say(
        f"{folder} has a {found.about}. Run these commands there, each in a terminal of its own,"
        " and the last one when the site says `ready`:",
        "",
    )
    say(*(f"  {command}" for command in found.commands), "")
    if program := program_outside_path():
        say(f'First, in each terminal: export PATH={shlex.quote(str(program.parent))}:"$PATH"')
    say(found.then)
    say("Show earnings and problems: tangleway dashboard --config data")


def _python() -> str:
    """Return the command of the Python in which Tangleway is installed."""
    usual = shutil.which("python")
    is_usual = usual is not None and Path(usual).parent == Path(sys.executable).parent
    return "python" if is_usual else shlex.quote(sys.executable)


def examples_folder() -> Path:
    """Return the folder of the examples: in the package, or beside it in a checkout."""
    package = Path(tangleway.__file__).parent
    inside = package / "examples"
    return inside if inside.is_dir() else package.parent / "examples"


def _copy(source: Path, folder: Path, *, prefix: str) -> None:
    """Copy the files whose names start with `prefix` into a new folder.

    Raises:
        InputError: The folder exists, or cannot be written.
    """
    others = [each.name for each in source.iterdir() if not each.name.startswith(prefix)]
    ignore = shutil.ignore_patterns("__pycache__", "node_modules", *others)
    try:
        shutil.copytree(source, folder, ignore=ignore)
    except FileExistsError as error:
        raise InputError(f"{folder} exists: name another folder with --to") from error
    except OSError as error:
        raise InputError(f"cannot write {folder}: {error.strerror or error}") from error
