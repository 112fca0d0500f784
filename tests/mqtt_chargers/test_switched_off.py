"""A charger that is switched off: screen, status, metrics and refusal name the same cause."""

import pytest

from tangleway.negotiation import Needs, Service
from tests.support.chargers import mqtt_site as brokers
from tests.support.chargers.four_places import four_places
from tests.support.modbus.boxes import BOXES
from tests.support.modbus.modbus_site import sell
from tests.support.ocpp import ocpp_site as stations
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation

WANTED = Needs(energy_wh=1_000, power_w_max=11_000)

NOTICED_S = 120.0
"""How long it may take until a site knows; a station of OCPP may call again for a minute. [s]"""


@pytest.mark.parametrize(
    ("kind", "cause"),
    [
        ("openevse", "no answer on"),
        ("goe", "has sent nothing"),
        ("everest", "no answer on"),
        ("evcc", "has not published"),
        ("modbus", "the device at box:502 does not answer"),
        (ChargePoint, "station 'odd' is offline"),
        (ChargingStation, "station 'odd' is offline"),
    ],
    ids=["openevse", "goe", "everest", "evcc", "modbus", "ocpp1.6", "ocpp2.0.1"],
)
def test_dashboard_status_metrics_and_refusal_give_the_same_cause_for_an_offline_charger(
    kind, cause
):
    """One alert gives the remedy, and no outlet counts as occupied."""
    found = {}

    async def switch_off(bench):
        await bench.clock.sleep(10)
        if isinstance(kind, str):
            await bench.do("cut")
        else:
            bench.station.stay_away(1_000)
        assert await bench.until(lambda: bench.backend.site.outlets["odd"].fault, NOTICED_S)
        found.update(four_places(bench.runtime, bench.backend, Service.CHARGE, WANTED))

    if kind == "modbus":
        sell(
            "heidelberg", BOXES["heidelberg"], switch_off, cars=(NOTICED_S * 3,), limit_s=NOTICED_S
        )
    elif isinstance(kind, str):
        brokers.play(kind, switch_off, cars=(NOTICED_S * 3,), limit_s=NOTICED_S)
    else:
        stations.play(kind, switch_off, leaves_s=NOTICED_S * 3, limit_s=1)
    [alert] = found["alerts"]
    assert cause in alert
    assert ": " in alert.removeprefix("odd: "), f"no remedy: {alert}"
    assert "1 outlet out of service" in found["screen"]
    assert found["does"] == "0 free, 1 out of service"
    assert f"mill: {alert}" in found["status"]
    assert "outlets   0 free, 0 taken, 1 out of service" in found["status"]
    assert found["document"] == [alert]
    assert found["places"] == {"faulted": 1}
    assert cause in found["metrics"][0]
    assert cause in found["refusal"]
    assert "out of service" in found["refusal"]
