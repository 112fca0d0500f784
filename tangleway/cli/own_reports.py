"""Finds the reports that the cars and sellers in `--config` leave on this machine."""

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec

from charger_agent.staff import runner_alerts, site_socket
from ledger_core import InputError
from tangleway.basics.local_reports import CAR, LocalReport, read_local_report, report_file
from tangleway.basics.visible_text import visible
from tangleway.cli.own_sales import own_sellers, sales_files
from tangleway.cli.watched_site import card_in, is_car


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

        readers[name] = partial(read_local_report, report_file(folder_of(card_in(file)), CAR))
    for path in paths:
        sellers = [each for each in own_sellers(path) if each.name and each.network]
        journals = {each.name: Path(each.journal) for each in sellers}
        with suppress(InputError):  # `--with-ledger` keeps its journal elsewhere, once it has run.
            found = sales_files(path) if sellers else []
            journals |= {each.settings.name: each.journal for each in found}
        for each in sellers:
            readers[each.name] = partial(_read_seller, journals[each.name], each.name)
    return readers


def _read_seller(journal: Path, name: str) -> LocalReport:
    report = read_local_report(report_file(journal.parent, name))
    return msgspec.structs.replace(report, runner_faults=runner_alerts(site_socket(journal, name)))
