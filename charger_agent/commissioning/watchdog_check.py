"""Finds out whether a wallbox's own watchdog stops the doctor's test charge.

A Modbus driver ends an expired limit itself, so that shows nothing about a site that has failed.
Only a silence of the driver does.
"""

from typing import Literal, NamedTuple, Protocol, runtime_checkable

from charger_agent.drivers.silent_charge import SilentCharge
from ledger_core.units import S_PER_HOUR


@runtime_checkable
class WatchdogFeeder(Protocol):
    """A driver that can leave its device without requests."""

    async def stay_silent(self, *, extra_s: float) -> SilentCharge:
        """Send nothing for the watchdog's time and `extra_s`, then read the meter. [real s]"""
        ...


class WatchdogFinding(NamedTuple):
    """The result of testing the watchdog with a silence."""

    verdict: Literal["ok", "warning", "skipped"]
    text: str


def watchdog_finding(charge: SilentCharge, *, flowing_w: int, stopped_w: float) -> WatchdogFinding:
    """Return whether the power has stopped during a silence.

    Some wallboxes resume with the first request, so too little energy also proves a stop.

    Args:
        flowing_w: The power before the silence. [W]
        stopped_w: The highest power that counts as stopped. [W]
    """
    without = f"{charge.silent_s:.0f} s without the site"
    steady_wh = flowing_w * charge.silent_s / S_PER_HOUR
    saved_wh = (flowing_w - stopped_w) * (charge.silent_s - charge.watchdog_s) / S_PER_HOUR
    shows_energy = charge.step_wh < saved_wh / 2 and charge.energy_wh > 0
    if charge.power_w is not None and charge.power_w <= stopped_w:
        return WatchdogFinding("ok", f"the power has fallen to {charge.power_w} W after {without}")
    if shows_energy and charge.energy_wh + charge.step_wh < steady_wh - saved_wh / 2:
        flowed = f"{charge.energy_wh:.0f} Wh instead of {steady_wh:.0f} Wh"
        return WatchdogFinding("ok", f"the power has fallen: {flowed} flowed in {without}")
    if charge.power_w is None and not shows_energy:
        return WatchdogFinding("skipped", f"its meter is too coarse to show a stop in {without}")
    return WatchdogFinding(
        "warning",
        f"the car still charges after {without}, so nothing stops the power if the site fails:"
        " check [watchdog] in the register map, and the wallbox's own timeout and safe current",
    )
