"""The verbs `site plug`, `unplug`, `tap` and `drive`, which act on emulated devices."""

from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument, Option

from ledger_core import InputError
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import say
from tangleway.cli.site.options import SitePath
from tangleway.operations.sites.emulation import (
    EmulatedAction,
    LaneAction,
    LaneReply,
    emulation_socket,
    lanes_socket,
)
from tangleway.operations.sites.finding import find_layout, require_outlets
from tangleway.runtime import ask_agent

BADGE = "04A1B2C3"
"""The badge of the member that an emulated site starts with."""

PLATE_LENGTH_MAX = 32
"""Longer than any number plate. [characters]"""

ANSWER_S = 10.0
"""How long the running site may take to answer. [s]"""

Outlet = Annotated[str, Argument(metavar="OUTLET", help="The outlet's name.")]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway site plug 1")
def plug(outlet: Outlet, *, site: SitePath = None) -> None:
    """Plug a car into an emulated station."""
    _act(site, EmulatedAction("plug", outlet))
    say(f"a car is plugged in at outlet {outlet}")


@verbs.command(epilog="Example: tangleway site unplug 1")
def unplug(outlet: Outlet, *, site: SitePath = None) -> None:
    """Unplug the car from an emulated station."""
    _act(site, EmulatedAction("unplug", outlet))
    say(f"outlet {outlet} is now unplugged")


@verbs.command(epilog=f"Example: {command_line('site', 'tap', 1, BADGE)}")
def tap(
    outlet: Outlet,
    badge: Annotated[str, Argument(metavar="[BADGE]", help="The badge's id.")] = BADGE,
    *,
    site: SitePath = None,
) -> None:
    """Hold up a badge at an emulated station."""
    if not (
        badge.isascii() and badge.isprintable() and badge.split() == [badge] and len(badge) <= 20
    ):
        raise InputError(f"a badge's id has up to 20 characters without spaces, like {BADGE}")
    _act(site, EmulatedAction("tap", outlet, badge))
    say(f"the station of outlet {outlet} has read the badge {badge}")


@verbs.command(epilog="Example: tangleway site drive entry")
def drive(
    barrier: Annotated[
        str, Argument(metavar="BARRIER", help="entry, exit, gate or a lane's name.")
    ],
    *,
    plate: Annotated[str, Option(metavar="TEXT", help="What the lane's camera reads.")] = "",
    away: Annotated[bool, Option("--away", help="Let the waiting cars turn back.")] = False,
    site: SitePath = None,
) -> None:
    """Drive a car up to an emulated barrier; it passes when that opens."""
    if len(plate) > PLATE_LENGTH_MAX or not (plate + barrier).isprintable():
        raise InputError(f"a plate has up to {PLATE_LENGTH_MAX} characters, like M-AB 123")
    layout = find_layout(site)
    if layout.table.get("emulated") is not True:
        raise InputError(f"{layout.file} has real devices: this needs emulated = true")
    question = msgspec.json.encode(LaneAction(barrier=barrier, plate=plate, turns_back=away))
    answer = ask_agent(lanes_socket(layout), question, within_s=ANSWER_S, otherwise="check its log")
    reply = msgspec.json.decode(answer, type=LaneReply)
    if reply.is_refused:
        raise InputError(reply.text)
    say(reply.text)


def _act(path: Path | None, action: EmulatedAction) -> None:
    layout = find_layout(path)
    require_outlets(layout)
    if layout.table.get("emulated") is not True:
        raise InputError(f"{layout.file} has real stations: this needs emulated = true")
    question = msgspec.json.encode(action)
    answer = ask_agent(
        emulation_socket(layout), question, within_s=ANSWER_S, otherwise="check its log"
    )
    if error := msgspec.json.decode(answer, type=str):
        raise InputError(error)
