"""What a power means to devices that count in whole amperes."""

from charger_agent.drivers.contract import ChargerDriver, budget_of, phases_of

VOLTAGE_V = 230
"""The voltage of one phase, with which watts are converted to amperes. [V]"""

LEAST_A = 6
"""The lowest current with which a car charges (IEC 61851). [A]"""

_MEANT_W = {11_000: 11_040, 22_000: 22_080}


def meant_w(power_w: int) -> int:
    """Return the exact power that a rating stands for: 11 and 22 kW mean 16 and 32 A. [W]"""
    return _MEANT_W.get(power_w, power_w)


def whole_ampere_w(driver: ChargerDriver) -> int:
    """Return one ampere as a limit, if a device takes only whole ones; otherwise 0. [W]"""
    ampere_w = VOLTAGE_V * phases_of(driver)
    return ampere_w if ampere_w and budget_of(driver).power_step_w == ampere_w else 0
