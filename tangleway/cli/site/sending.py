"""Sends a command to a running site, and prints the reply."""

import os
import sys
from pathlib import Path
from typing import Annotated

import msgspec
from typer import Argument, Option

from charger_agent.staff import SiteCommand, SiteReply, ask_site
from ledger_core import InputError
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import user_name
from tangleway.operations.sites.finding import find_site

OutletName = Annotated[str, Argument(metavar="OUTLET", help="The outlet's name.")]
Reason = Annotated[
    str, Option(metavar="TEXT", help="The reason, for the site's record; asked for if missing.")
]


def ask(site: Path | None, verb: str, **fields: str | int | None) -> SiteReply:
    """Send a command to a site, and return its reply.

    Args:
        site: The option `SitePath`.
        fields: Further fields of the `SiteCommand`.

    Raises:
        InputError: There is no such site, or a text is too long.
        PeerUnreachableError: The site does not run, or this user may not control it.
    """
    try:
        command = msgspec.convert(
            {"verb": verb, "by": user_name(os.environ), **fields}, SiteCommand
        )
    except msgspec.ValidationError as error:
        raise InputError(str(error)) from error
    return ask_site(find_site(site).socket, command)


def act(
    site: Path | None, verb: str, *, reason: str, json: bool, **fields: str | int | None
) -> int:
    """Send a command that changes something, print what happened, and return the exit code."""
    find_site(site)  # A wrong path is reported before the reason is asked for.
    return print_reply(ask(site, verb, reason=_reason_or_ask(reason), **fields), json=json)


def print_reply(reply: SiteReply, *, json: bool) -> int:
    """Print a reply's sentence, or all of it as JSON; return its exit code."""
    if json:
        say_json({"ok": not reply.exit_code, "text": reply.text, **reply.facts})
    if reply.exit_code:
        remark(f"tangleway: {reply.text}")
    elif not json:
        say(reply.text)
    return reply.exit_code


def _reason_or_ask(reason: str) -> str:
    """Return the reason for a command; on a terminal, ask for it if it is missing."""
    if not reason.strip() and sys.stdin.isatty():
        remark("Why? ", end="")
        reason = sys.stdin.readline()
    if not reason.strip():
        raise InputError("a reason is missing: add --reason TEXT")
    return reason.strip()
