"""Staff read sentences about the driver, not codes or the driver's own page."""

import pytest

from tangleway.basics.staff_text import DEVICE_ENDINGS, staff_text
from tangleway.negotiation import StopReason


def test_each_stop_reason_of_a_charge_has_a_text_for_staff():
    assert DEVICE_ENDINGS.keys() == set(StopReason) - {StopReason.MESSAGES}


@pytest.mark.parametrize(
    ("reason", "shown"),
    [
        ("ended: the charger has ended the session: cable", "ended: the driver unplugged the car"),
        ("the charger has ended the session: novel", "the station ended it"),
        ("you have stopped it", "the driver has stopped it"),
        ("your car has taken no power for a day", "the car has taken no power for a day"),
        ("your card pays for another charge", "the driver's card pays for another charge"),
        ("the kiosk cannot pay now: tell the staff of this site", "the kiosk cannot pay now"),
        ("paused by your control function", "paused by your control function"),
    ],
)
def test_messages_addressed_to_drivers_are_reworded_for_staff(reason, shown):
    assert staff_text(reason) == shown
