"""Reads a member's departure time and energies from cells as people write them."""

import datetime as dt
import re
from contextlib import suppress

from ledger_core import InputError
from tangleway.kiosk.payments import ChargeRequest

TIME = re.compile(r"(\d\d?)(?:[:.h](\d\d)(?::\d\d)?)? ?(?:([ap])\.? ?m\.?|h|uhr|uur)?", re.ASCII)

ENERGY = re.compile(r"(\d{1,3}(?:[.,]\d+)?) ?(?:kwh)?", re.ASCII)

HALF_DAY_H = 12


def read_charge_request(ready_by: str, kwh: str, minimum_kwh: str = "") -> ChargeRequest | None:
    """Return a member's departure time and energies; None without a time.

    Raises:
        InputError: A cell cannot be read.
    """
    if not ready_by:
        return None
    charge_request = ChargeRequest(_time(ready_by), _energy_wh(kwh) if kwh else 0)
    return (
        charge_request._replace(minimum_wh=_energy_wh(minimum_kwh))
        if minimum_kwh
        else charge_request
    )


def _time(cell: str) -> dt.time:
    if found := TIME.fullmatch(cell.lower()):
        hour = int(found[1])
        minute = int(found[2] or 0)
        half = found[3]
        if half and hour <= HALF_DAY_H:
            hour = hour % HALF_DAY_H + (HALF_DAY_H if half == "p" else 0)
        with suppress(ValueError):
            return dt.time(0 if hour == 2 * HALF_DAY_H else hour, minute)
    raise InputError(f"{cell[:20]!r} is no time, so the car charges at once: write it like 07:00")


def _energy_wh(cell: str) -> int:
    if found := ENERGY.fullmatch(cell.lower()):
        return round(float(found[1].replace(",", ".")) * 1_000)
    raise InputError(f"{cell[:20]!r} is no energy, so the car charges at once: write kWh like 20")
