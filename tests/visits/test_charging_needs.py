"""A car with ISO 15118 announces its needs, and its station acts on the site's answer.

In OCPP 2.1, a station ends the transaction of a car with ISO 15118-20 if the answer is `Rejected`
(K18.FR.23, K19.FR.16). EVerest does so.
"""

import pytest

from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE

EDITION_2 = {
    "requestedEnergyTransfer": "AC_three_phase",
    "acChargingParameters": {
        "energyAmount": 20_000,
        "evMinCurrent": 6,
        "evMaxCurrent": 16,
        "evMaxVoltage": 400,
    },
}
EDITION_20 = {
    "requestedEnergyTransfer": "AC_three_phase",
    "controlMode": "DynamicControl",
    "v2xChargingParameters": {"maxChargePower": 11_000, "evTargetEnergyRequest": 20_000},
}


def announcing(needs):
    class AnnouncesNeeds:
        announced_in = None

        def refresh(self, *connectors):
            super().refresh(*connectors)
            connector = self.connectors[1]
            is_ready = connector.authorisation and connector.outlet.is_plugged
            if is_ready and connector.transaction not in (None, self.announced_in):
                self.announced_in = connector.transaction
                self.link.send(
                    "NotifyEVChargingNeeds", {"evseId": 1, "chargingNeeds": needs}, self.follow
                )

        def follow(self, answer):
            if answer["status"] == "Rejected" and needs is EDITION_20:
                self.press_stop(1, reason="ReqEnergyTransferRejected")

    return AnnouncesNeeds


async def charge(site, needs):
    await site.charger(kw=11, habit=announcing(needs))
    driver = await site.driver()
    await driver.start()
    await driver.draw(11, 6 * MINUTE)
    await driver.leave()


@pytest.mark.parametrize("needs", [EDITION_2, EDITION_20], ids=["-2", "-20"])
@visit(usual=4, drivers=["ocpp21"])
async def test_car_with_iso_15118_2_or_15118_20_charges_over_ocpp_2_1(site, needs):
    await charge(site, needs)


@visit(usual=4, drivers=["ocpp201"])
async def test_car_with_iso_15118_2_charges_over_ocpp_2_0_1(site):
    await charge(site, EDITION_2)
