"""The Modbus driver keeps the contract at each family's emulated box."""

import pytest

from tangleway.lab.driver_suite.charger_suite import ChargerDriverSuite
from tests.modbus.rig import BoxRig
from tests.support.modbus.boxes import BOXES

FAMILIES = ("heidelberg", "wallbe", "mennekes_xtra", "alfen")
"""One with a watchdog, one with a switch, one that takes whole amperes and counts each session, and
one that forgets its limit."""


class TestModbusDriver(ChargerDriverSuite):
    """A driver by register map."""

    @pytest.fixture(params=FAMILIES)
    async def rig(self, request):
        """Return it, open; half of 11 kW is no whole number of amperes."""
        async with BoxRig(request.param, BOXES[request.param], rated_w=11_000) as rig:
            yield rig
