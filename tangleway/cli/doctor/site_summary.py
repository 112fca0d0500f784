"""What a site's file means, in a few lines that its owner can compare with reality."""

import datetime as dt
from collections.abc import Iterator
from urllib.parse import urlsplit

from charger_agent import ChargerSettings
from ledger_core.units import W_PER_KW
from parking_agent import ParkingSettings, TollSettings
from tangleway.basics.quantity_text import kw_text
from tangleway.negotiation import HourPrice
from tangleway.operations.sites.seller_kinds import SELLER_KINDS
from tangleway.operations.sites.site_file import PartSettings, SellerSettings
from tangleway.runtime.accounts import zone_named

SIMULATED = "simulated"


def site_summary(site: PartSettings, *, now: dt.datetime, test_command: str) -> dict[str, str]:
    """Return the lines of the summary, by their labels.

    Args:
        test_command: The command that sends a test notification.
    """
    lines = {"local time": "; ".join(_local_times(site, now))}
    for part, seller in site.sellers.items():
        lines[SELLER_KINDS[part].label] = "; ".join(_prices(seller))
    if site.records is not None:
        taxes = (f"{each.name} {each.percentage} %" for each in site.records.taxes)
        lines["taxes"] = f"{', '.join(taxes)}, included" if site.records.taxes else "none"
    if site.charger is not None:
        lines["power"] = _power(site.charger)
    if site.kiosk is not None:
        lines["page"] = site.kiosk.origin
    lines["not real"] = "; ".join(_unreal_parts(site)) or "nothing"
    lines["alerts"] = "sent to nobody, because notify is not set"
    if notify := site.common.notify:
        lines["alerts"] = f"sent to {_service(notify)}; to test that, run {test_command}"
    return lines


def _local_times(site: PartSettings, now: dt.datetime) -> Iterator[str]:
    for name in dict.fromkeys(each.pricing.time_zone for each in site.sellers.values()):
        local = now.astimezone(zone_named(name))
        offset = f"{local:%z}"
        yield f"{local:%A %Y-%m-%d %H:%M} in {name} (UTC{offset[:3]}:{offset[3:5]})"


def _prices(seller: SellerSettings) -> Iterator[str]:
    if isinstance(seller, TollSettings):
        yield ", ".join(f"{price} for a {name}" for name, price in seller.prices.items())
    else:
        yield ", ".join(f"{each.name} {each.text}" for each in seller.pricing.tariff.elements)
    yield from map(_hour_price, seller.pricing.hours)
    if isinstance(seller, ParkingSettings | TollSettings):
        for rate in seller.pricing.rates:
            days = f" on {', '.join(rate.days)}" if rate.days else ""
            yield f"other prices from {rate.from_time} to {rate.until_time}{days}"
    yield from (f"{what} {how}" for what, how in seller.moves.items() if what != "hours")


def _hour_price(hours: HourPrice) -> str:
    days = f" on {', '.join(hours.days)}" if hours.days else ""
    return f"{hours.percent} % of it from {hours.from_hour:02}:00 to {hours.until_hour:02}:00{days}"


def _power(charger: ChargerSettings) -> str:
    ratings_w = sorted({each.power_w_max for each in charger.outlets})
    ratings = " or ".join(f"{each / W_PER_KW:g}" for each in ratings_w)
    outlets = f"{len(charger.outlets)} outlet{'s' if len(charger.outlets) > 1 else ''}"
    return f"{kw_text(charger.site_power_w)} kW for {outlets} of {ratings} kW"


def _unreal_parts(site: PartSettings) -> Iterator[str]:
    """Yield everything that is emulated or simulated."""
    if site.is_emulated:
        devices = [f"station {name}" for name in site.stations]
        for key, barrier in site.barriers.items():
            for name, device in ((key, barrier), (f"{key}.camera", barrier.camera)):
                if device and device.options.get("broker") == site.layout.device_broker:
                    devices.append(name)
        yield f"emulated, because of emulated = true: {', '.join(devices) or 'no device'}"

    simulated = []
    if (charger := site.charger) is not None:
        simulated += [f"outlet {each.name}" for each in charger.outlets if each.driver == SIMULATED]
        parts = {"the building's meter": charger.meter, "the grid operator": charger.operator}
        simulated += [name for name, each in parts.items() if each and each.driver == SIMULATED]
    for key, barrier in site.barriers.items():
        if barrier.driver == SIMULATED and not (site.has_gantry and key == "toll_gate.gate"):
            simulated.append(f"the barrier {key}")
    if simulated:
        yield f"simulated: {', '.join(simulated)}"
    for speed in {each.clock.speed for each in site.sellers.values()} - {1}:
        yield f"simulated time, at {speed:g} times the real speed"
    if site.kiosk and site.kiosk.has_test_key:
        yield "bank cards, with a test key"


def _service(address: str) -> str:
    """Return a receiver without its secret. In an address for Apprise, even the host may be one."""
    scheme = address.partition(":")[0].lower()
    return urlsplit(address).hostname or "" if scheme in {"http", "https"} else f"{scheme}://…"
