"""The options with which `ledger run` and `watch` pass on alerts."""

import math
from typing import Annotated

from typer import Option

from ledger_core import InputError
from tangleway.alerts.alert import check_notify
from tangleway.settings import read_password

FILE_PREFIX = "file:"


def _read_address(given: str) -> str:
    """Return an address, or that in `file:PATH`, which other users cannot see among processes."""
    if not given.startswith(FILE_PREFIX):
        return given
    path = given.removeprefix(FILE_PREFIX)
    if not (address := read_password(path)):
        raise InputError(f"{path} is empty: write the address into it")
    return address


Notify = Annotated[
    str,
    Option(
        metavar="URL",
        callback=_read_address,
        help="Send lasting alerts to ntfy, a chat, or an address of Apprise; or file:PATH with it.",
    ),
]
Heartbeat = Annotated[
    str,
    Option(
        metavar="URL",
        callback=_read_address,
        help="Fetch this address every minute while the network is open; or file:PATH with it.",
    ),
]
NotifyAfter = Annotated[
    float,
    Option(
        metavar="S", min=1, max=3_600, help="Send an alert once it has lasted this many seconds."
    ),
]
Prometheus = Annotated[
    str, Option(metavar="HOST:PORT", help="Serve the alerts as metrics for Prometheus.")
]


def check_alert_options(notify: str, after_s: float) -> None:
    """Raise an `InputError` for a wrong option. It never quotes the address, which is a secret."""
    try:
        check_notify(notify)
    except ValueError as error:
        raise InputError(f"--{error}") from None
    if math.isnan(after_s):
        raise InputError("--notify-after is not a number: name seconds, such as 120")
