"""What a meter shows after a driver has left its charging device without requests."""

from typing import NamedTuple


class SilentCharge(NamedTuple):
    """The result of a silence; see `charger_agent.commissioning.watchdog_check`."""

    watchdog_s: float
    """The time after which the device should have reacted. [simulated s]"""
    silent_s: float
    """The length of the silence. [simulated s]"""
    energy_wh: float
    """The energy that has flowed meanwhile. [Wh]"""
    step_wh: int
    """The step of the meter. [Wh]"""
    power_w: int | None
    """The power at the end; None if the meter reports none. [W]"""
