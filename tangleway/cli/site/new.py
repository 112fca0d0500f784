"""The verb `site new`: writes the folder of a site, with its commented `site.toml`."""

import secrets
import sys
from pathlib import Path
from shlex import quote
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.basics.command_name import command_name
from tangleway.basics.private_files import write_new_private
from tangleway.basics.terminal_lines import remark, say
from tangleway.basics.whole_files import write_whole
from tangleway.cli.arguments.options import JoinFile, LocationText
from tangleway.cli.site.draft import SiteDraft
from tangleway.cli.site.emulation import BADGE
from tangleway.cli.site.join import joined_text
from tangleway.cli.site.own_driver import driver_file, driver_source
from tangleway.operations.networks.joining import write_membership
from tangleway.operations.sites import SITE_FILE
from tangleway.operations.sites.layout import OCPP_PORTS
from tangleway.operations.sites.supply import watts

# The stations' password is hexadecimal, since some firmware takes no other.
PASSWORD_FILE = "stations.password"  # noqa: S105 (only the name of a file)
PASSWORD_BYTES = 16

verbs = typer.Typer(rich_markup_mode=None)


def _option(metavar: str, text: str) -> object:
    return Option(metavar=metavar, help=text)


@verbs.command(epilog="Example: tangleway site new mill --emulated; for a car park, add --bays 40")
def new(
    folder: Annotated[Path, Argument(metavar="FOLDER", help="The new folder; names the site.")],
    *,
    emulated: Annotated[
        bool, Option("--emulated", help="Emulate the devices, to try it without hardware.")
    ] = False,
    bays: Annotated[str | None, _option("NUMBER", "A car park with so many bays.")] = None,
    parking_price: Annotated[str | None, _option("AMOUNT", "Of an hour, VAT included.")] = None,
    toll: Annotated[str | None, _option("AMOUNT", "A toll gate with this price.")] = None,
    gantry: Annotated[bool, Option("--gantry", help="The toll gate has no barrier.")] = False,
    heading: Annotated[
        float | None, _option("DEGREES", "Of the cars under a gantry: 0 is north, 90 east.")
    ] = None,
    operator: Annotated[str | None, _option("NAME", "Your name or company.")] = None,
    postal_address: Annotated[str | None, _option("TEXT", "Your address for receipts.")] = None,
    currency: Annotated[str | None, _option("CODE", "Default: EUR.")] = None,
    vat: Annotated[str | None, _option("PERCENT", "Default: 19; 0 for none.")] = None,
    tax_number: Annotated[str | None, _option("TEXT", "Your VAT number.")] = None,
    time_zone: Annotated[str | None, _option("NAME", "Default: this machine's.")] = None,
    supply: Annotated[str | None, _option("TEXT", "Default: 3 x 32 A, 400 V.")] = None,
    grid_limit: Annotated[str | None, _option("POWER", "For all outlets, if it is less.")] = None,
    price: Annotated[str | None, _option("AMOUNT", "Of a kWh, VAT included.")] = None,
    address: Annotated[str | None, _option("URL", "The address that phones reach.")] = None,
    station: Annotated[
        list[str] | None, _option("NAME[:N]", "A station with N connectors. Repeatable.")
    ] = None,
    rating: Annotated[str | None, _option("POWER", "Of each outlet: 22 kW, or 48 A.")] = None,
    phases: Annotated[str | None, _option("1|3|dc", "Of each outlet; needed below 11 kW.")] = None,
    up_to: Annotated[str | None, _option("AMOUNT", "The limit of one purchase.")] = None,
    driver: Annotated[
        str | None,
        _option("NAME", "ocpp16 (default), ocpp201 (also for 2.1), or box:Box for your own."),
    ] = None,
    join: JoinFile = None,
    location: LocationText = None,
    yes: Annotated[bool, Option("--yes", "-y", help="Ask nothing: take the defaults.")] = False,
) -> None:
    """Write the folder of a new site, with one file to edit.

    With --bays or --toll, the site has outlets only if you add --station or --driver.
    In a terminal, it asks for what the options leave open. Otherwise it takes defaults.
    """
    options = dict(locals())  # Most of them are answers, which the draft knows by their names.
    if (folder / SITE_FILE).exists() or folder.is_file():
        raise InputError(f"{folder} has a site or is a file: name a new folder")
    draft = SiteDraft.of_options(folder, options)
    is_ocpp = bool(emulated or station) or (phases or "").lower() == "dc"
    own_file = _own_file(folder, draft.driver, has_ocpp_options=is_ocpp)
    draft.place(folder, join=join, location=location)
    if is_asked := sys.stdin.isatty() and not yes:
        draft.ask()
    _write_folder(folder, draft, own_file=own_file)
    _say_next_steps(folder, draft, own_file=own_file, is_asked=is_asked)
    limit = "" if up_to else ", and lower up_to, which was calculated from it"
    for warning in draft.price_warnings():
        remark(f"tangleway: WARNING: {warning} in {folder / SITE_FILE}{limit}")


def _own_file(folder: Path, driver: str, *, has_ocpp_options: bool) -> Path | None:
    """Return the file for the owner's own driver; None for OCPP stations."""
    own_file = None if driver in OCPP_PORTS else driver_file(folder, driver)
    if own_file and has_ocpp_options:
        raise InputError("--phases dc, --emulated and --station are for OCPP: leave them out")
    return own_file


def _say_next_steps(
    folder: Path, draft: SiteDraft, *, own_file: Path | None, is_asked: bool
) -> None:
    say(f"{folder / SITE_FILE} has all settings of the site")
    if not is_asked and (open_ones := [key for key in draft.open_questions() if key != "sells"]):
        defaults = (f"{key.replace('_', ' ')} {draft.value(key) or 'none'}" for key in open_ones)
        say(f"check these defaults in it: {'; '.join(defaults)}")
    if draft.has_outlets and watts(draft.value("supply")):
        say("unless the supply has three phases of 230 V, set site_phases and site_voltage_v in it")
    if draft.has_outlets and not draft.phases:
        say("the rating fits one phase as well as three: set phases in each outlet's options")
    if own_file:
        say(f"adapt {own_file} to your wallbox, and enter its address under `outlets`")
        say(f"check it in that folder, with a car plugged in: {command_name()} doctor charger")
    elif draft.has_outlets and not draft.is_emulated:
        say(f"enter the password of {folder / PASSWORD_FILE} in the stations; set password_file")
    if draft.services != {"charging"} and not draft.is_emulated:
        say("enter your relays and sensors in it; until then, barriers are only simulated")
    say(f"start it: {command_name()} site run {quote(str(folder))}")


def _write_folder(folder: Path, draft: SiteDraft, *, own_file: Path | None) -> None:
    text = draft.checked_text()
    members = folder / "members.csv"
    text = joined_text(text, draft.invitation) if draft.invitation else text
    try:
        folder.mkdir(parents=True, exist_ok=True)
        if draft.invitation:
            write_membership(folder, draft.invitation)
        if own_file and not own_file.exists():
            source = driver_source(draft.driver, phases=draft.phases)
            write_whole(own_file, source.encode())
        if draft.has_outlets and draft.is_emulated and not members.exists():
            write_whole(members, f"name,badge,group,monthly limit\nTest badge,{BADGE},,\n".encode())
        has_real_stations = draft.has_outlets and not (own_file or draft.is_emulated)
        if has_real_stations and not (folder / PASSWORD_FILE).exists():
            password = f"{secrets.token_hex(PASSWORD_BYTES)}\n"
            write_new_private(folder / PASSWORD_FILE, password.encode())
        write_whole(folder / SITE_FILE, text.encode())
    except OSError as error:
        raise InputError(f"cannot write {folder} ({error.strerror}): name another one") from error
