"""Words the reasons in journals and messages for staff. Readers of journals match the originals."""

import re

DEVICE_ENDINGS = {
    "buyer": "the car ended the charge",
    "credit": "the station reached the agreed amount",
    "unpaid": "the station withdrew its authorisation",
    "energy": "the station reached the agreed energy",
    "time": "the station reached the agreed time",
    "cable": "the driver unplugged the car",
    "fault": "the station stopped because of a fault",
    "meter": "the station's meter failed",
    "emergency": "the emergency stop was pressed",
    "local": "the driver stopped it at the station or in the car",
    "seller": "the station was told to stop",
    "restart": "the station restarted",
}
"""What it means if a station ends a charge with each `StopReason`."""

_DEVICE_CODE = re.compile(r"the charger has ended the session: (\w+)")

_CALL_FOR_STAFF = re.compile(r": (tell|ask|call) the staff( of this site)?$")

_FOR_DRIVERS = {
    "you have stopped it": "the driver has stopped it",
    "you have left": "the driver has left",
    "another car has come meanwhile: load the page again": "another car may have come",
    "your car": "the car",
    "your card": "the driver's card",
    "your bank": "the driver's bank",
    "your payment": "the driver's payment",
}
_DRIVERS_WORDS = re.compile(rf"\b({'|'.join(_FOR_DRIVERS)})\b")


def staff_text(reason: str) -> str:
    """Return a reason without codes, and not addressed to the driver.

    >>> staff_text("the charger has ended the session: cable"), staff_text("you have stopped it")
    ('the driver unplugged the car', 'the driver has stopped it')
    """
    reason = _DEVICE_CODE.sub(lambda it: DEVICE_ENDINGS.get(it[1], "the station ended it"), reason)
    reason = _CALL_FOR_STAFF.sub("", reason)
    return _DRIVERS_WORDS.sub(lambda it: _FOR_DRIVERS[it[1]], reason)
