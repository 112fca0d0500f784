"""Finds the reports that the cars and sellers in `--config` leave on this machine."""

import os
import socket
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec
from msgspec.structs import replace

from charger_agent.staff import (
    SiteCommand,
    SiteView,
    ask_site,
    site_socket,
)
from ledger_core import InputError
from tangleway.alerts.local_reports import CAR, LocalReport, read_local_report, report_file
from tangleway.basics.visible_text import visible
from tangleway.dashboard.model import Model
from tangleway.dashboard.site_alerts import merge_alerts
from tangleway.operations.folders.own_sales import own_sellers, sales_files
from tangleway.operations.folders.watched_site import card_in, is_car
from tangleway.operations.sites.finding import FoundSite, find_site
from tangleway.operations.sites.layout import whole_site
from tangleway.runtime import PeerUnreachableError
from tangleway.runtime.runner_link import is_closed, runner_alerts, runner_socket

SITE_TIMEOUT_S = 2.0
"""How long `status` waits for a site, which may be frozen. [s]"""

WAITED_FOR = frozenset({"date", "disk space"})
"""The faults during which `site run` does not open a site."""


def car_files(paths: Sequence[Path]) -> dict[str, Path]:
    """Return the cars' files by name: `van-1` for `van-1.toml`; with its folder if two share it."""
    files = list({each.resolve(): each for each in paths if is_car(each)}.values())
    stems = Counter(each.stem for each in files)
    return {
        visible(each.stem if stems[each.stem] == 1 else str(each.with_suffix(""))): each
        for each in files
    }


def report_readers(paths: Sequence[Path]) -> dict[str, Callable[[], LocalReport]]:
    """Return the function that reads each agent's report, by its name."""
    readers: dict[str, Callable[[], LocalReport]] = {}
    for name, file in car_files(paths).items():
        from tangleway.scripting.checkout import folder_of  # A seller's view starts without it.

        readers[name] = partial(_read_car, report_file(folder_of(card_in(file)), CAR), file)
    for path in paths:
        sellers = [each for each in own_sellers(path) if each.name and each.network]
        journals = {each.name: Path(each.journal) for each in sellers}
        with suppress(InputError):  # `--with-ledger` keeps its journal elsewhere, once it has run.
            found = sales_files(path) if sellers else []
            journals |= {each.settings.name: each.journal for each in found}
        runs_sources = len(paths) == 1 and _runs_own_ledger(path)
        for each in sellers:
            is_host = runs_sources and each is sellers[0]  # `site run` has its socket there.
            readers[each.name] = partial(
                _read_seller, journals[each.name], each.name, is_host=is_host
            )
    return readers


def paths_of_sellers(paths: Sequence[Path]) -> dict[str, str]:
    """Return the path that has each seller's settings, by the seller's name."""
    return {each.name: str(path) for path in paths for each in own_sellers(path) if each.network}


def first_site(paths: Sequence[Path]) -> FoundSite | None:
    """Return the first charging site among the settings of `--config`."""
    for path in paths:
        with suppress(InputError):  # It is another kind of seller.
            return find_site(path)
    return None


def add_site_alerts(model: Model, paths: Sequence[Path]) -> None:
    """Add what only the first site's socket reports, such as badges, as the dashboard does."""
    with suppress(PeerUnreachableError):
        if hasattr(socket, "AF_UNIX") and (site := first_site(paths)):
            reply = ask_site(site.socket, SiteCommand(verb="show"), within_s=SITE_TIMEOUT_S)
            view = None if reply.exit_code else msgspec.convert(reply.facts, SiteView)
            merge_alerts(model, view, is_last_look=True)


def _runs_own_ledger(path: Path) -> bool:
    """Return whether `site run` provides the node and broker at which a site is watched."""
    site = whole_site(path)
    return (
        site is not None
        and (site.kept_ledger or site).has_own_ledger
        and os.access(site.run_folder, os.R_OK)
    )


def _read_car(report: Path, settings_file: Path) -> LocalReport:
    return replace(read_local_report(report), settings_file=str(settings_file))


def _read_seller(journal: Path, name: str, *, is_host: bool) -> LocalReport:
    socket = site_socket(journal, name)
    alerts = runner_alerts(socket)
    is_awaited = any(each.about in WAITED_FOR for each in alerts)
    return replace(
        read_local_report(report_file(journal.parent, name)),
        runner_alerts=alerts,
        has_stopped=is_host and is_closed(runner_socket(socket)),
        is_waiting=is_host and is_awaited and is_closed(socket),
    )
