"""Finds the charging site that a command means."""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from charger_agent.staff import site_socket
from ledger_core import InputError
from tangleway.operations.folders.site_folder import JOURNAL, site_folder
from tangleway.operations.sites import SITE_FILE
from tangleway.operations.sites.layout import SiteLayout, has_sellers, site_file_at, whole_site
from tangleway.settings import FilePath, load, read_table

SETTINGS_NAMES = ("site.toml", "charger.toml")
"""The usual names of a site's settings file, which are tried in a folder."""


@dataclass(frozen=True, kw_only=True)
class FoundSite:
    """The files of a charging site."""

    name: str
    settings_file: Path
    journal: Path

    @property
    def socket(self) -> Path:
        """The operator socket, which exists while the site runs."""
        return site_socket(self.journal, self.name)


class _SiteFiles(msgspec.Struct, frozen=True, kw_only=True):
    name: str
    journal: FilePath = JOURNAL


def find_site(path: Path | None) -> FoundSite:
    """Return the files of a charging site.

    Args:
        path: Its settings file, the folder with that file, or the data folder of `--with-ledger`.
            None means the current folder.

    Raises:
        InputError: There is no charging site.
    """
    written = find_layout(path)
    require_outlets(written)
    file = written.file
    if (layout := whole_site(file)) is not None:
        settings = layout.load("charger", _SiteFiles, is_part=True)
        return FoundSite(name=settings.name, settings_file=file, journal=Path(settings.journal))

    settings = load(file, _SiteFiles, is_part=True)
    data = site_folder(file)
    journal = Path(settings.journal) if data is None else data / JOURNAL
    return FoundSite(name=settings.name, settings_file=file, journal=journal)


def has_outlets(path: Path | None) -> bool:
    """Return whether a path has a site with outlets, or a separate charger."""
    with suppress(InputError):
        return "charger" in find_layout(path).sellers
    return False


def require_outlets(layout: SiteLayout) -> None:
    """Refuse a command for outlets at a site without any."""
    if "charger" not in layout.sellers:
        raise InputError(
            f"this command is for outlets, and {layout.file} has none: for barriers, use"
            " tangleway gate"
        )


def find_layout(path: Path | None) -> SiteLayout:
    """Return the file of a site as it is written; `path` is as for `find_site`."""
    file = _settings_file(path or Path())
    table = read_table(file)
    if not has_sellers(table):
        is_separate = "bays" in table or ("pricing" in table and "ledger" in table)
        if file.name == SITE_FILE and not is_separate:
            raise InputError(f"{file} sells nothing: add outlets, [car_park] or [toll_gate]")
        advice = "use tangleway gate" if is_separate else "name the site's settings file"
        raise InputError(f"{file} has no outlets, so it is not a charging site: {advice}")
    return SiteLayout(file, table)


def _settings_file(path: Path) -> Path:
    if not path.is_dir():
        return path
    if (file := site_file_at(path)) is not None:
        return file
    for name in SETTINGS_NAMES:
        if (path / name).is_file():
            return path / name
    raise InputError(
        f"{path.absolute()} has no {' or '.join(SETTINGS_NAMES)}: name the site's folder or"
        " settings file, or make one with tangleway site new NAME"
    )
