"""Lets a command show times in a site's time zone, so that they agree with its receipts."""

import os
import time
from contextlib import suppress
from pathlib import Path

from tangleway.operations.sites.layout import RECORDS, site_file_at
from tangleway.runtime.accounts import zone_named
from tangleway.settings import SettingsError, read_table


def adopt_time_zone(site: Path) -> None:
    """Make a site's time zone the local one of this process, if its files name a valid one.

    That is the zone in its `site.toml`, or in `records.toml` beside it, or else
    the zone of its prices.

    Args:
        site: A seller's settings file, or the data folder of `--with-ledger`.
    """
    file = site_file_at(site) or site
    own = _table(file)
    tables = (own, own.get("records"), _table(file.parent / RECORDS), own.get("pricing"))
    for table in (each for each in tables if isinstance(each, dict)):
        with suppress(ValueError):  # The programs that use the file report a wrong name.
            if zone_named(name := str(table.get("time_zone", ""))) and hasattr(time, "tzset"):
                os.environ["TZ"] = name
                time.tzset()
                return


def _table(file: Path) -> dict[str, object]:
    try:
        return read_table(file)
    except SettingsError:
        return {}
