"""The sentences for staff about the faults that a station reports."""

from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.states.connector_state import UNAVAILABLE

UNKNOWN = "a fault{codes}: look at its display or log, and restart it"

FAULTS = {
    "ConnectorLockFailure": (
        "a jammed cable lock{codes}: check the socket, and plug the cable in again"
    ),
    "EVCommunicationError": "that it cannot talk to the car{codes}: use another cable or car",
    "GroundFailure": "a ground fault{codes}: have an electrician check the cable and the RCD",
    "HighTemperature": "overheating{codes}: let it cool down, and check its vents and contacts",
    "InternalError": "an internal error{codes}: restart it, and call its maker if the error stays",
    "LocalListConflict": "a conflict with its list of cards{codes}: clear its local list",
    "OtherError": UNKNOWN,
    "OverCurrentFailure": "too much current{codes}: unplug the car, and check the breaker",
    "OverVoltage": "too high a voltage{codes}: have an electrician check its supply",
    "PowerMeterFailure": "a broken meter{codes}: have the meter and its wiring checked",
    "PowerSwitchFailure": "a broken contactor{codes}: switch its breaker off, and have it repaired",
    "ReaderFailure": "a broken card reader{codes}: restart it, or have the reader replaced",
    "ResetFailure": "that it cannot restart{codes}: switch its breaker off and on",
    "UnderVoltage": "too low a voltage{codes}: check the fuses of all phases",
    "WeakSignal": "a weak radio signal{codes}: move its antenna, or connect it by cable",
}
"""For each error code of OCPP 1.6: the rest of the sentence "the station reports"."""


def fault_details(status: Payload) -> str:
    """Return the station's own codes and words in a status, or an empty text."""
    parts = [status.get(field, "") for field in ("errorCode", "vendorErrorCode", "info")]
    return " ".join(part for part in dict.fromkeys(parts) if part and part != "NoError")


def fault_in(identity: str, word: str, status: Payload) -> str:
    """Return the fault that a state such as `Faulted` reports, or an empty text."""
    if word == "Faulted":
        return fault_sentence(identity, status)
    return UNAVAILABLE if word == "Unavailable" else ""


def fault_sentence(identity: str, status: Payload) -> str:
    """Return the fault in a status as a sentence, with the station and a remedy.

    >>> fault_sentence("CP1", {"errorCode": "UnderVoltage"})
    "station 'CP1' reports too low a voltage (UnderVoltage): check the fuses of all phases"
    """
    text = FAULTS.get(status.get("errorCode", ""), UNKNOWN)
    codes = f" ({words})" if (words := fault_details(status)) else ""
    return f"station {identity!r} reports {text.format(codes=codes)}"
