"""The time zone of a site, in which the days of its accounts begin.

It is the zone of its prices, or else that of the machine on which the site runs.
"""

import datetime as dt
import os
from pathlib import Path
from typing import TypeVar

import msgspec

from tangleway.runtime.clock import UTC, check_zone, place_time
from tangleway.settings import read_table

SettingsT = TypeVar("SettingsT", bound=msgspec.Struct)

CHOSEN_UTC = "Etc/UTC"
"""UTC's other name. It means that the owner has chosen UTC, which is also the default."""


def with_chosen_utc(settings: SettingsT, file: Path | str) -> SettingsT:
    """Return a file's settings, with `CHOSEN_UTC` if the file itself gives its prices UTC."""
    pricing = getattr(settings, "pricing", None)
    if pricing is None or getattr(pricing, "time_zone", "") != UTC:
        return settings
    if "time_zone" not in read_table(file).get("pricing", {}):
        return settings
    chosen = msgspec.structs.replace(pricing, time_zone=CHOSEN_UTC)
    return msgspec.structs.replace(settings, pricing=chosen)


def chosen_zone(settings: object) -> str:
    """Return the time zone in a seller's prices; empty if it has only the default."""
    name = getattr(getattr(settings, "pricing", None), "time_zone", UTC)
    return "" if name == UTC else name


def machine_zone() -> str:
    """Return the name of this machine's time zone; empty if it is unknown."""
    place = os.environ.get("TZ", "").removeprefix(":") or os.path.realpath("/etc/localtime")
    name = place.rpartition("zoneinfo/")[2]
    try:
        check_zone(name)
    except ValueError:
        return ""
    return name


def zone_named(name: str) -> dt.tzinfo | None:
    """Return a time zone; None for the machine's own, if the name is empty.

    Raises:
        ValueError: The time zone does not exist.
    """
    if not name:
        return None
    check_zone(name)
    return place_time(name, at_us=0).tzinfo
