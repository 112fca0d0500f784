"""The verb `config`: shows the settings of a process, their origins, and the folders in use."""

import json as json_text
import os
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument, Option

from ledger_core import InputError, currency_in_use
from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Config, Json
from tangleway.cli.processes import PROCESSES, settings_class
from tangleway.cli.wallet.commands import usual_keystore
from tangleway.dashboard import state_folder
from tangleway.negotiation import Element, ElementKind
from tangleway.operations.folders.network_currency import adopt_currency, settings_currency
from tangleway.operations.sites.layout import SiteLayout, whole_site
from tangleway.operations.sites.seller_kinds import SELLER_KINDS
from tangleway.records import Money, RecordSettings
from tangleway.settings import Setting, load, read_table, settings_warnings, settings_with_origins

SCHEMA = "tangleway.config/1"
"""Name of the document that `config show --json` prints."""

PLACES_SCHEMA = "tangleway.places/1"
"""Name of the document that `config path --json` prints."""

COLUMN_MAX = 60
"""Maximum width of the column with the settings. After a longer setting, the text of the next
column follows directly. [characters]"""

verbs = typer.Typer(
    name="config",
    rich_markup_mode=None,
    epilog="Example: tangleway config show charger --config charger.toml --origin",
)


def _checked_process(verb: str) -> str:
    """Return the verb if it names a process.

    Raises:
        typer.BadParameter: The verb does not name a process.
    """
    if verb not in PROCESSES:
        raise typer.BadParameter(f"{verb!r} is not one of {', '.join(PROCESSES)}")
    return verb


@verbs.command(
    epilog="Example: tangleway config show node --config node.toml --origin. Exit code 2: the"
    " settings are invalid."
)
def show(
    process: Annotated[
        str,
        Argument(
            metavar="PROCESS",
            parser=_checked_process,
            help=f"Kind of process: {', '.join(PROCESSES[:-1])} or {PROCESSES[-1]}.",
        ),
    ],
    *,
    config: Config,
    origin: Annotated[
        bool,
        Option("--origin", help="Show where each value comes from: file, variable or default."),
    ] = False,
    records: Annotated[
        Path | None,
        Option(
            metavar="FILE",
            help="Settings file of `sessions export`, to show amounts in your currency as well.",
        ),
    ] = None,
    json: Json = False,
) -> None:
    """Show all settings of a process, defaults included; secrets are hidden.

    Variables override the file: clock.speed is TANGLEWAY_CLOCK_SPEED.
    """
    shape = settings_class(process)
    if process == "vehicle" and "card" in read_table(config):
        from vehicle_agent.real import CarSettings

        shape = CarSettings
    if (layout := whole_site(config)) is not None:
        for warning in layout.ignored_key_warnings():
            remark(f"tangleway: WARNING: {warning}")
        config = _file_of_part(layout, process)
    adopt_currency(settings_currency(config))
    found = _with_price_units(settings_with_origins(config, shape))
    if records is not None:
        found = _with_currency(found, load(records, RecordSettings))
    for warning in settings_warnings(load(config, shape)):
        remark(f"tangleway: WARNING: {warning}")
    if json:
        rows = [msgspec.to_builtins(each) for each in found]
        document = {"schema": SCHEMA, "process": process, "file": str(config), "settings": rows}
        say_json(document, indent=2)
        return
    lines = [
        f"{each.key} = {_toml_value(each.value)}{f'  # {each.text}' if each.text else ''}"
        for each in found
    ]
    width = min(max(map(len, lines)), COLUMN_MAX)
    for each, line in zip(found, lines, strict=True):
        say(f"{line:{width}}  # {each.origin}" if origin else line)


def _file_of_part(layout: SiteLayout, process: str) -> Path:
    """Return the settings with which a whole site has last started a process."""
    started = {kind.verb: f"{part}.toml" for part, kind in SELLER_KINDS.items()}
    started["node"] = "../node.toml"
    file = layout.run_folder / started.get(process, "")
    if not file.is_file():
        raise InputError(f"{layout.file} has started no {process}: see tangleway site run")
    return file


def _with_price_units(found: tuple[Setting, ...]) -> tuple[Setting, ...]:
    """Return settings in which each tariff price has its unit: `0.42 tokens/kWh`."""
    values = {each.key: each.value for each in found}

    def priced(each: Setting) -> Setting:
        table, _, key = each.key.rpartition(".")
        kind = values.get(f"{table}.kind")
        if key != "price" or not each.text or kind not in list(ElementKind):
            return each
        return msgspec.structs.replace(
            each, text=Element(kind=ElementKind(kind), price=int(each.value)).text
        )

    return tuple(priced(each) for each in found)


def _with_currency(found: tuple[Setting, ...], records: RecordSettings) -> tuple[Setting, ...]:
    """Return settings in which amounts are also given in a currency, such as `0.17 EUR/kWh`."""
    if records.token_price is None or records.currency in {"", currency_in_use().code}:
        return found
    money = Money(records)

    def valued(each: Setting) -> Setting:
        if not each.text:
            return each
        units, _, decimals = f"{money.amount(int(each.value)):f}".partition(".")
        unit = f"{money.currency}{each.text.partition(currency_in_use().unit)[2]}"
        worth = f"{units}.{decimals.rstrip('0'):0<2} {unit}"
        return msgspec.structs.replace(each, text=f"{each.text} = {worth}")

    return tuple(valued(each) for each in found)


def _toml_value(value: object) -> str:
    """Return a value as TOML writes it; "(none)" if it is not set, which TOML cannot express."""
    return "(none)" if value is None else json_text.dumps(value, ensure_ascii=False)


@verbs.command(epilog="Example: tangleway config path --json")
def path(*, json: Json = False) -> None:
    """Print where runs, your own ledgers, the wallet and the crash log are stored."""
    state = state_folder(os.environ)
    sites = (verb for verb, program in AGENT_PROGRAMS.items() if program.has_site_ledger)
    places = {
        "runs": state / "runs",
        **{f"{verb}s": state / f"{verb}s" for verb in sites},
        "wallet": usual_keystore(),
        "crashes": state / "dashboard-crash.log",
    }
    if json:
        paths = {name: str(folder) for name, folder in places.items()}
        say_json({"schema": PLACES_SCHEMA, "places": paths}, indent=2)
        return
    for name, folder in places.items():
        say(f"{name:9} {folder}{'' if folder.exists() else '  (does not exist yet)'}")
