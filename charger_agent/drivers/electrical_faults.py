"""Tells ground and overcurrent faults from others, because a site retries them only once."""

import re

from charger_agent.drivers.contract import ChargerDriver, ChargerStatus, fault_of

_WORD_START = re.compile(r"_|(?<=[a-z\d])(?=[A-Z])")

_TERMS = re.compile(
    r"\b(ground|earth|rc[dm]|rccb|rcbo|residual|leakage|gfc?i|over.?current)", re.IGNORECASE
)


def names_electrical_fault(report: str) -> bool:
    """Return whether a device's own code or text, such as `MREC2GroundFailure`, names one."""
    return _TERMS.search(_WORD_START.sub(" ", report)) is not None


def is_electrical_fault(driver: ChargerDriver, status: ChargerStatus) -> bool:
    """Return whether a status shows such a fault.

    A driver that words its faults itself has the property `has_electrical_fault`. For all others,
    the fault is taken to be the device's own text.
    """
    fault = fault_of(status)
    return bool(fault and getattr(driver, "has_electrical_fault", names_electrical_fault(fault)))
