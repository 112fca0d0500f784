"""What the verbs below `kiosk` share: options, the running kiosk's desk, and files to print."""

import datetime as dt
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated

import msgspec
from typer import Argument, Option

from ledger_core import Currency, InputError
from tangleway.basics.command_name import install_advice
from tangleway.basics.private_files import write_new_private
from tangleway.basics.terminal_lines import remark
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.kiosk import DeskAnswer, KioskSettings, desk_socket
from tangleway.operations.folders.network_currency import adopt_currency, journals_currency
from tangleway.operations.sites.kiosk_address import reach_problem
from tangleway.operations.sites.layout import whole_site
from tangleway.runtime import ask_agent
from tangleway.settings import load

ANSWER_S = 10.0
"""How long to wait for the answer of a running kiosk, which first saves a journal entry. [s]"""

DAY = "%Y-%m-%d"

Config = Annotated[
    Path,
    Argument(
        metavar="FILE", help="The kiosk's settings file, or a site's folder; leave it out in that."
    ),
]
CodeFile = Annotated[
    Path | None, Option(metavar="FILE", help="Write the QR code alone, .png or .svg.")
]
PrintFile = Annotated[
    Path | None,
    Option("--print", metavar="FILE", help="Write the QR code with its text to print, .svg."),
]
FirstDay = Annotated[
    dt.datetime | None, Option(metavar="DAY", formats=[DAY], help="The first day.")
]
LastDay = Annotated[dt.datetime | None, Option(metavar="DAY", formats=[DAY], help="The last day.")]


def kiosk_settings(path: Path) -> KioskSettings:
    """Return the settings of a kiosk, by its file or its site, and use its currency from now on."""
    layout = whole_site(path)
    if layout is None:
        file = path / "kiosk.toml" if path.is_dir() else path
        settings = load(file, KioskSettings)
        adopt_currency(
            KioskSettings.currency_beside({"card": settings.card}, file.parent)
            or journals_currency([Path(settings.data) / "journal.db"])
        )
        return settings

    settings = layout.load("kiosk", KioskSettings)
    adopt_currency(layout.currency or journals_currency([Path(settings.data) / "journal.db"]))
    adopt_time_zone(layout.file)
    has_records = Path(settings.records).is_file()  # Each start of the site writes that file.
    return settings if has_records else msgspec.structs.replace(settings, records="")


def ask_kiosk(settings: KioskSettings, request: msgspec.Struct) -> DeskAnswer:
    """Send a request to the running kiosk, and return its answer; from then on, use its currency.

    Raises:
        InputError: The kiosk refuses the request.
        PeerUnreachableError: The kiosk does not run, or this user may not control it.
    """
    text = ask_agent(
        desk_socket(settings),
        msgspec.json.encode(request),
        within_s=ANSWER_S,
        otherwise="check the kiosk's log",
    )
    answer = msgspec.json.decode(text, type=DeskAnswer)
    if answer.error:
        raise InputError(answer.error)
    adopt_currency(Currency.announced(answer.currency))
    return answer


def check_new_file(path: Path, *suffixes: str) -> None:
    """Refuse a file that has the wrong ending, exists already, or has no folder."""
    if path.suffix.lower() not in suffixes:
        raise InputError(f"{path} must end with {' or '.join(suffixes)}")
    if path.exists():
        raise InputError(f"{path} exists: delete it, or name another file")
    if not path.absolute().parent.is_dir():
        raise InputError(f"the folder of {path} does not exist: name another one")


def check_printable(path: Path) -> None:
    """Refuse a card or sticker that cannot be written."""
    check_new_file(path, ".svg")
    if find_spec("babel") is None:
        raise InputError(f"--print needs the kiosk's packages: {install_advice('kiosk')}")


def warn_if_unreachable(settings: KioskSettings) -> None:
    """Warn before a code is printed whose address phones may not reach."""
    if problem := reach_problem(settings):
        remark(f"tangleway: WARNING: {problem}")


def write_printed(path: Path, svg: str) -> None:
    """Write a card or sticker, readable by its owner alone: a card's code is money."""
    try:
        write_new_private(path, svg.encode())
    except OSError as error:
        raise InputError(f"cannot write {path}: {error.strerror}") from error
