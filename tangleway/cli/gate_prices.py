"""The command `gate prices`: what usual stays or crossings cost, without a running site."""

import datetime as dt
from collections.abc import Sequence
from typing import Any

from msgspec.structs import replace

from ledger_core import InputError, currency_in_use, format_money, format_price
from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE, US_PER_S
from parking_agent import ParkingPricing, ParkingSettings, TollPricing, toll_tariff
from parking_agent.car_parks.stay_prices import booked_price, visitor_price
from tangleway.basics.quantity_text import exact_duration
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.basics.text_table import table_lines
from tangleway.basics.time_of_day import time_after
from tangleway.negotiation import Usage
from tangleway.operations.folders.network_currency import (
    adopt_currency,
    journals_currency,
    settings_currency,
)
from tangleway.operations.sites.gates import FoundGate
from tangleway.operations.sites.layout import whole_site
from tangleway.runtime.accounts import zone_named
from tangleway.settings import UNITS, quantity

USUAL_STAYS_S = (
    *(minutes * S_PER_MINUTE for minutes in (15, 30)),
    *(hours * S_PER_HOUR for hours in (1, 2, 3, 4, 8, 12)),
    *(days * S_PER_DAY for days in (1, 2, 7)),
)

STAY_MAX_S = 3_660 * S_PER_DAY
"""The longest stay that can be asked for: ten years take seconds to compute. [s]"""

YEARS = range(2000, 2200)
"""The years that `--at` accepts; any other is a typing mistake."""

Facts = dict[str, Any]


def show_prices(gates: Sequence[FoundGate], *, at: str, stays: Sequence[str], json: bool) -> None:
    """Print the public prices of car parks and toll gates.

    Args:
        at: The local time of the arrival, as it was typed; empty for now.
        stays: The lengths of stay, as they were typed; empty for the usual ones.

    Raises:
        InputError: A time or a length is invalid.
    """
    stays_s = [_stay_s(each) for each in stays] or USUAL_STAYS_S
    sellers = []
    lines = []
    for gate in gates:
        settings = gate.settings
        adopt_currency(settings_currency(gate.settings_file) or journals_currency([gate.journal]))
        begins = _local_time(at, zone=settings.pricing.time_zone)
        facts: Facts = {"name": gate.name, "at": begins.isoformat()}
        lines += [
            "",
            f"{gate.name}, from {begins:%A %Y-%m-%d %H:%M} ({settings.pricing.time_zone})",
        ]
        if isinstance(settings, ParkingSettings):
            facts |= _parking_facts(settings, begins, stays_s)
            lines += _parking_lines(facts, begins)
        else:
            facts["crossings"] = _crossings(settings.pricing, begins)
            lines += _toll_lines(facts["crossings"])
        lines += _left_out(settings.pricing)
        sellers.append(facts)
        for alert in settings.pricing.alerts(begins.date()).values():
            remark(f"tangleway: {gate.name}: {alert}")

    layout = whole_site(gates[0].settings_file)
    for warning in layout.ignored_key_warnings() if layout else ():
        remark(f"tangleway: WARNING: {warning}")
    if json:
        say_json({"sellers": sellers})
    else:
        say(*lines[1:])


def _local_time(typed: str, *, zone: str) -> dt.datetime:
    """Return a typed time at the site; a time of day alone is today's."""
    now = dt.datetime.now(zone_named(zone)).replace(second=0, microsecond=0)
    if not (text := typed.strip()):
        return now
    day, _, time = text.replace("T", " ").rpartition(" ")
    hour, _, rest = time.partition(":")
    try:
        moment = dt.datetime.fromisoformat(f"{day.strip() or now.date()} {hour:0>2}:{rest}")
    except ValueError:
        moment = None
    if moment is None or moment.year not in YEARS:
        raise InputError(f'--at {typed!r} is not a time: write 18:30 or "2027-03-01 18:30"')
    local = moment.astimezone(now.tzinfo) if moment.tzinfo else moment.replace(tzinfo=now.tzinfo)
    return time_after(local, 0)  # A time that clocks skip becomes one that they show.


def _stay_s(typed: str) -> int:
    advice = 'write a length with its unit, from "1 min" to "3660 d"'
    try:
        stay_s = round(quantity(typed, UNITS["s"], is_whole=False))
    except ValueError as error:
        raise InputError(f"--stay {typed!r} is not a length of time: {advice}") from error
    if not any(map(str.isalpha, typed)) or not 0 < stay_s <= STAY_MAX_S:
        raise InputError(f"--stay {typed!r} is not a possible stay: {advice}")
    return stay_s


def _parking_facts(settings: ParkingSettings, begins: dt.datetime, stays_s: Sequence[int]) -> Facts:
    pricing = settings.pricing
    lost_ticket = pricing.lost_ticket_price
    if lost_ticket is None:
        entered = time_after(begins, -settings.owed_s_max)
        lost_ticket = booked_price(pricing, entered, stay_s=settings.owed_s_max)
    stays = [
        {"stay_s": each, "price": visitor_price(pricing, begins, stay_s=each)} for each in stays_s
    ]
    return {"stays": stays, "lost_ticket": lost_ticket}


def _parking_lines(facts: Facts, begins: dt.datetime) -> list[str]:
    rows = [("stay", "until", "price")]
    for stay in facts["stays"]:
        ends = time_after(begins, stay["stay_s"])
        rows.append(
            (exact_duration(stay["stay_s"]), f"{ends:%a %Y-%m-%d %H:%M}", _price(stay["price"]))
        )
    rows.append(("lost ticket", "", _price(facts["lost_ticket"])))
    return table_lines(rows, numbers=rows[0][2:])


def _crossings(pricing: TollPricing, begins: dt.datetime) -> list[Facts]:
    """Return the tolls at a time, and each change of them in the next 24 hours."""
    changes: list[Facts] = []
    pricing = replace(pricing, first_hour=0)  # Otherwise a scenario's time of day would count.
    for after_s in range(0, S_PER_DAY, S_PER_MINUTE):
        moment = time_after(begins, after_s)
        prices = {}
        for name in pricing.classes:
            tariff = toll_tariff(
                pricing,
                vehicle_class=name,
                at_s=0,
                arrival_us=round(moment.timestamp() * US_PER_S),
            )
            assert tariff is not None, "each listed class has a price"
            prices[name] = tariff.cost(Usage())
        if not changes or changes[-1]["prices"] != prices:
            changes.append({"from": moment.isoformat(), "prices": prices})
    return changes


def _toll_lines(crossings: Sequence[Facts]) -> list[str]:
    rows = [("from", *crossings[0]["prices"])]
    for each in crossings:
        moment = dt.datetime.fromisoformat(each["from"])
        rows.append((f"{moment:%a %H:%M}", *map(_price, each["prices"].values())))
    return table_lines(rows, numbers=rows[0][1:])


def _left_out(pricing: ParkingPricing | TollPricing) -> list[str]:
    """Return a line for each reason why a buyer may pay another price."""
    lines = []
    if isinstance(pricing, ParkingPricing) and pricing.occupancy_percent:
        lines.append(f"Time costs up to {pricing.occupancy_percent} % more as the car park fills.")
    if pricing.groups:
        lines.append("The discounts of groups are not included.")
    if pricing.hook:
        lines.append(f"The price function {pricing.hook} can change these prices.")
    return lines


def _price(amount: int) -> str:
    if not amount:
        return "free"
    return format_money(amount) if currency_in_use() else format_price(amount)
