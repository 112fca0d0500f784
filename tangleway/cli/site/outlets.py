"""The commands that decide what an outlet sells: `stop`, `start`, `close` and `resume`."""

from typing import Annotated

import typer
from typer import Option

from ledger_core import InputError
from tangleway.cli.arguments.options import Json
from tangleway.cli.site.options import SitePath
from tangleway.cli.site.sending import OutletName, Reason, act

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog='Example: tangleway site stop 7 --reason "wrong outlet"')
def stop(
    outlet: OutletName, *, reason: Reason = "", site: SitePath = None, json: Json = False
) -> int:
    """End the sale at an outlet.

    Its driver pays for what was delivered.
    """
    return act(site, "stop", target=outlet, reason=reason, json=json)


@verbs.command(epilog='Example: tangleway site start 7 --free --reason "guest"')
def start(
    outlet: OutletName,
    *,
    free: Annotated[bool, Option("--free", help="Confirm that nobody pays.")] = False,
    reason: Reason = "",
    site: SitePath = None,
    json: Json = False,
) -> int:
    """Start a free charge for the cable that is in.

    It ends like any other charge, and is listed with the sales. The site's kiosk must run.
    """
    if not free:
        raise InputError("staff can only start a free charge: add --free")
    return act(site, "start", target=outlet, reason=reason, json=json)


@verbs.command(epilog='Example: tangleway site close 7 --reason "damaged cable"')
def close(
    outlet: OutletName, *, reason: Reason = "", site: SitePath = None, json: Json = False
) -> int:
    """Take an outlet out of service.

    It stays so until `resume`, also across restarts. A running sale goes on; `stop` ends it.
    """
    return act(site, "close", target=outlet, reason=reason, json=json)


@verbs.command(epilog='Example: tangleway site resume 7 --reason "repaired"')
def resume(
    outlet: OutletName, *, reason: Reason = "", site: SitePath = None, json: Json = False
) -> int:
    """Put a closed outlet back into service.

    This also clears its faults, and dismisses its shortfalls.
    """
    return act(site, "resume", target=outlet, reason=reason, json=json)


@verbs.command(epilog='Example: tangleway site dismiss 7 --reason "paid in cash"')
def dismiss(
    outlet: OutletName, *, reason: Reason = "", site: SitePath = None, json: Json = False
) -> int:
    """End the alerts about an outlet's shortfalls.

    A closed outlet stays closed.
    """
    return act(site, "dismiss", target=outlet, reason=reason, json=json)
