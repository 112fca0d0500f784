"""Finds the traces and logs of any kind of site, whether it runs or not."""

import csv
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ledger_core import InputError, TanglewayError
from tangleway.kiosk.members.member_file import names_and_badges
from tangleway.operations.folders.own_sales import sales_files
from tangleway.operations.folders.settings_files import single_settings_in
from tangleway.operations.folders.site_folder import site_folder
from tangleway.operations.sites.layout import site_file_at, whole_site
from tangleway.runtime.traces.files import traced_devices, traces_folder
from tangleway.settings import SettingsError, read_table

SELLER_KINDS = ("charger", "parking", "toll")


@dataclass(frozen=True, kw_only=True)
class TracedSeller:
    """A seller that has run."""

    name: str
    journal: Path
    operator_folder: str | None = None
    has_barriers: bool = False

    @property
    def devices(self) -> dict[str, Path]:
        """The folder of each of its traces, by the device's name."""
        return traced_devices(traces_folder(self.journal, self.name))


@dataclass(frozen=True, kw_only=True)
class SiteEvidence:
    """Where a site has its settings, logs and traces."""

    settings_file: Path
    table: dict[str, Any]
    """The settings as they are written; empty if they are not valid TOML."""
    sellers: list[TracedSeller]
    logs: Path | None
    """The folder of its logs; None if it logs to standard error."""
    problem: str = ""
    """Why its sellers could not be found by its settings; empty if they were."""

    def station_of(self, outlet: str) -> str:
        """Return the OCPP station of an outlet; empty if it has none."""
        with suppress(AttributeError, TypeError):  # The settings may be wrong.
            for each in self.table.get("outlets", ()):
                if str(each.get("name")) == outlet:
                    common = self.table.get("drivers", {}).get(each.get("driver"), {})
                    return str((common | each.get("options", {})).get("station", ""))
        return ""

    def names_and_badges(self) -> tuple[set[str], set[str]]:
        """Return what the members' file lists; nothing if the kiosk cannot read it either."""
        kiosk = self.table.get("kiosk")
        named = kiosk.get("members") if isinstance(kiosk, dict) else None
        with suppress(OSError, ValueError, TanglewayError, csv.Error):
            return names_and_badges(self.settings_file.parent / str(named or "members.csv"))
        return set(), set()


def find_evidence(path: Path | None) -> SiteEvidence:
    """Return the evidence of a site, or of a seller that runs alone.

    Wrong settings are no error, because they may be what went wrong.

    Args:
        path: The settings file, its folder, or the data folder; None for the current folder.

    Raises:
        InputError: There is no settings file.
    """
    file = _settings_file(path or Path())
    table: dict[str, Any] = {}
    data = file.parent / "data"
    problem = ""
    try:
        table = read_table(file)
        layout = whole_site(file)
        data = layout.data if layout else site_folder(file) or file.parent
        sellers = [
            TracedSeller(
                name=each.settings.name,
                journal=each.journal,
                operator_folder=each.settings.operator_folder,
                has_barriers=not each.settings.outlets,
            )
            for each in sales_files(file)
            if each.settings.name
        ]
    except TanglewayError as error:
        problem = str(error)
        sellers = list(_sellers_in(data)) if isinstance(error, SettingsError) else []

    logs = data / "logs" if (data / "logs").is_dir() else None
    return SiteEvidence(
        settings_file=file, table=table, sellers=sellers, logs=logs, problem=problem
    )


def _sellers_in(data: Path) -> Iterator[TracedSeller]:
    for traces in sorted([*data.glob("traces/*/"), *data.glob("*/traces/*/")]):
        yield TracedSeller(name=traces.name, journal=traces.parent.with_name("journal.db"))


def _settings_file(path: Path) -> Path:
    if path.is_file():
        return path
    if not path.is_dir():
        raise InputError(f"{path} does not exist: name the site's folder or settings file")
    if (file := site_file_at(path)) is not None:
        return file
    if (file := single_settings_in(path, SELLER_KINDS)) is not None:
        return file
    raise InputError(
        f"{path.absolute()} has no site.toml: name the site's folder or a seller's settings file,"
        " or make a site with tangleway site new NAME"
    )
