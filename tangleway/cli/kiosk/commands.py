"""The verb `kiosk`: runs a web page for buyers without an agent, and makes its codes."""

import asyncio
import gc
import signal
from contextlib import suppress
from pathlib import Path
from typing import Annotated
from urllib.parse import quote

import msgspec
import structlog
import typer
from typer import Argument

from ledger_core import InputError, TanglewayError
from tangleway import kiosk
from tangleway.alerts.staff_link import CheckPlace
from tangleway.basics.extra_libraries import import_problem
from tangleway.basics.heartbeat import start_heartbeat
from tangleway.basics.terminal_lines import say
from tangleway.buying import read_card
from tangleway.cli.kiosk import cards as kiosk_cards
from tangleway.cli.kiosk.desk import (
    CodeFile,
    Config,
    FirstDay,
    LastDay,
    PrintFile,
    ask_kiosk,
    check_printable,
    kiosk_settings,
    warn_if_unreachable,
    write_printed,
)
from tangleway.cli.ledger.card import write_qr_code
from tangleway.cli.terminal.table_output import PRINTED, TableFile, TableForm, write_table
from tangleway.kiosk import FreeId, KioskSettings
from tangleway.operations.sites.layout import whole_site
from tangleway.runtime import (
    PeerUnreachableError,
    announce,
    report_failure,
    run_until_first_done,
    set_up_logging,
)
from tangleway.settings import load, read_table
from tangleway.wallet import encode_address

WARNING_LEVEL = 30
"""Lowest level of messages that a kiosk logs. At a lower level, each visitor who looks at a price
would cause five lines in the log."""


class _NamedOutlet(msgspec.Struct, frozen=True):
    name: str


class _SiteOutlets(msgspec.Struct, frozen=True):
    name: str
    outlets: tuple[_NamedOutlet, ...]


verbs = typer.Typer(
    name="kiosk", rich_markup_mode=None, epilog="Example: tangleway kiosk run kiosk.toml"
)


@verbs.command(epilog="Example: tangleway kiosk run kiosk.toml")
def run(config: Config) -> None:
    """Serve the page, and buy for the people who use it."""
    if whole_site(config) is not None:
        raise InputError(f"{config} is a whole site: start it with tangleway site run")
    settings = load(config, KioskSettings)
    try:
        from tangleway.kiosk import run_kiosk
    except ImportError as error:
        raise InputError(import_problem(error, "kiosk", if_missing=str(error))) from error
    set_up_logging()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(WARNING_LEVEL))

    async def serve() -> None:
        stopped = asyncio.Event()
        for each in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(each, stopped.set)

        async def until_stopped() -> None:
            await stopped.wait()

        def on_ready() -> None:
            gc.freeze()  # Searching the loaded modules for garbage would delay all visitors.
            money = read_card(settings.card)
            account = encode_address(money.key_pair.public_key, network=money.network)
            announce("ready", address=settings.address, account=account)
            start_heartbeat()

        # A cancellation from within is an error: suppressed, it would end the kiosk silently.
        await run_until_first_done(run_kiosk(settings, on_ready=on_ready), until_stopped())

    try:
        with asyncio.Runner(loop_factory=_new_event_loop) as runner:
            runner.run(serve())
    except TanglewayError:
        raise
    except Exception as error:
        raise typer.Exit(report_failure(error, "kiosk")) from error
    except asyncio.CancelledError as error:
        bug = RuntimeError("one of its tasks was cancelled from within")
        bug.__cause__ = error
        raise typer.Exit(report_failure(bug, "kiosk")) from error


def _new_event_loop() -> asyncio.AbstractEventLoop:
    """Return uvloop's event loop if it is installed: it serves a crowd of phones in less time."""
    try:
        import uvloop
    except ImportError:
        return asyncio.new_event_loop()
    return uvloop.new_event_loop()


verbs.add_typer(kiosk_cards.verbs)


@verbs.command(epilog="Example: tangleway kiosk code kiosk.toml mill 2 --print outlet-2.svg")
def code(
    config: Config,
    seller: Annotated[str, Argument(metavar="SELLER", help="The site's name.")],
    outlet: Annotated[
        str, Argument(metavar="[OUTLET]", help="The outlet or bay; leave it out for a car park.")
    ] = "",
    *,
    qr: CodeFile = None,
    sheet: PrintFile = None,
) -> None:
    """Print the address of the page of an outlet or car park, and write its sticker."""
    settings = kiosk_settings(config)
    check_seller(settings, seller)
    if outlet:
        _check_outlet(config, settings, seller=seller, outlet=outlet)
    path = [seller, outlet] if outlet else [seller]
    address = "/".join([settings.origin, "at", *(quote(each, safe="") for each in path)])
    if qr is not None:
        write_qr_code(qr, address)
    if sheet is not None:
        check_printable(sheet)
        write_printed(sheet, kiosk.sticker_svg(settings, place=" ".join(path), address=address))
    say(address)
    if qr or sheet:
        warn_if_unreachable(settings)


def _check_outlet(config: Path, settings: KioskSettings, *, seller: str, outlet: str) -> None:
    """Refuse an outlet that the site's settings beside the kiosk's lack, or else the running site.

    A sticker may be printed before the site exists, so an outlet that nobody can check passes.
    """
    names: list[str] = []
    for file in sorted((config if config.is_dir() else config.parent).glob("*.toml")):
        with suppress(InputError, msgspec.ValidationError):  # It is no charging site.
            site = msgspec.convert(read_table(file), _SiteOutlets)
            names += [each.name for each in site.outlets if site.name == seller]
    if not names:
        with suppress(PeerUnreachableError):
            ask_kiosk(settings, CheckPlace(seller=seller, outlet=outlet))
    elif outlet not in names:
        raise InputError(f"{seller} has no outlet {outlet!r}: name one of {', '.join(names)}")


@verbs.command(epilog="Example: tangleway kiosk unlink kiosk.toml mill 2")
def unlink(
    config: Config,
    seller: Annotated[str, Argument(metavar="SELLER", help="The site's name.")],
    outlet: Annotated[
        str, Argument(metavar="OUTLET", help="An outlet of the station that has read the card.")
    ],
) -> None:
    """Unlink an RFID card or car, read within the last minute, from all prepaid cards."""
    settings = kiosk_settings(config)
    check_seller(settings, seller)
    ask_kiosk(settings, FreeId(seller=seller, outlet=outlet))
    say("the card or car is linked to no prepaid card now: its owner can link it again")


@verbs.command(epilog='Example: tangleway kiosk erase "Anna Berg"')
def erase(
    config: Config,
    member: Annotated[str, Argument(metavar="MEMBER", help="The former member's name.")],
) -> None:
    """Replace a former member's name in the journals of a stopped site.

    First delete the member's rows, and export the last bill. Receipts keep the name.
    """
    from tangleway.operations.sites.erasing import erase_member
    from tangleway.operations.sites.finding import find_site, has_outlets

    settings = kiosk_settings(config)
    near = config if config.is_dir() or whole_site(config) else config.parent
    chargers = [find_site(near).journal] if has_outlets(near) else []
    pseudonym = asyncio.run(erase_member(member, settings, chargers=chargers))
    say(f"the member is now {pseudonym}; issued receipts, exports and backups keep the name")
    if not chargers:
        say("a charger with a folder of its own keeps it among its events, too")


@verbs.command(epilog="Example: tangleway kiosk export kiosk.toml --since 2027-01-01 -o bank.xlsx")
def export(
    config: Config,
    *,
    since: FirstDay = None,
    until: LastDay = None,
    output: TableFile = PRINTED,
    form: TableForm = None,
) -> None:
    """Export the payments by bank card, each with its id at the provider."""
    from tangleway.accounting.bank_accounts import bank_payments_table

    if since and until and until < since:
        raise InputError("--until is before --since: correct the dates")
    table = bank_payments_table(
        kiosk_settings(config), since=since and since.date(), until=until and until.date()
    )
    write_table(table, output, form)


def check_seller(settings: KioskSettings, seller: str) -> None:
    """Check that a kiosk sells for a site.

    Raises:
        InputError: It does not.
    """
    names = [each.partition("@")[0] for each in settings.sellers]
    if seller not in names:
        raise InputError(f"the kiosk does not sell for {seller!r}: name one of {', '.join(names)}")
