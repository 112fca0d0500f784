"""`tangleway site release`: gives an OCPP station back, whether its site runs or not."""

import asyncio
import logging

import structlog
import typer

from charger_agent import ChargerSettings
from charger_agent.staff import release_without_site
from tangleway.basics.terminal_lines import remark
from tangleway.cli.arguments.options import Json
from tangleway.cli.site.options import SitePath
from tangleway.cli.site.sending import ask, print_reply
from tangleway.cli.site.stations import StationName
from tangleway.operations.processes.own_modules import find_modules_here
from tangleway.operations.sites.finding import find_site
from tangleway.runtime import SystemClock
from tangleway.runtime.links.operator_socket import may_be_listening
from tangleway.settings import load

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(
    epilog="Example: tangleway site release CP1 --config charger.toml. Exit codes: 0 released,"
    " 3 the station is offline."
)
def release(station: StationName, *, site: SitePath = None, json: Json = False) -> int:
    """Give an OCPP station back, with its old settings.

    This also removes the site's limits. Do it before you change the station's CSMS address. If the
    site is stopped, this command waits 90 s for the station to connect.
    """
    found = find_site(site)
    if may_be_listening(found.socket):
        return print_reply(ask(site, "release", target=station), json=json)

    find_modules_here()
    # Logs stay off the terminal: the reply has all that matters.
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    settings = load(found.settings_file, ChargerSettings)
    journal = found.journal if found.journal.exists() else None
    work = release_without_site(
        settings, station, journal_file=journal, clock=SystemClock(), report=remark
    )
    return print_reply(asyncio.run(work), json=json)
