"""A fast charger gets its limits in watts, or else in amperes at the battery's voltage."""

import pytest

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.ocpp_site import play

RATED_W, SITE_W = 150_000, 100_000


class FastCharger(ChargePoint):
    """It measures the voltage of the car's battery."""

    car_w, battery_v, takes_watts = RATED_W, 800, True
    measurands = ChargePoint.measurands | {"Voltage"}

    def sampled(self, plug, context):
        asked = self.keys["MeterValuesSampledData"]
        self.keys["MeterValuesSampledData"] = asked.replace(",Voltage", "")
        values = super().sampled(plug, context)
        self.keys["MeterValuesSampledData"] = asked
        voltage = {"value": str(self.battery_v), "unit": "V", "measurand": "Voltage"}
        return [*values, voltage] if "Voltage" in asked else values

    async def answer(self, action, payload):
        profile = payload.get("csChargingProfiles") or payload.get("chargingProfile")
        if profile and not self.takes_watts:
            schedule = profile["chargingSchedule"]
            if schedule["chargingRateUnit"] == "W":
                return {"status": "Rejected"}
            schedule["chargingRateUnit"] = "W"
            for period in schedule["chargingSchedulePeriod"]:
                period["limit"] *= self.battery_v
        return await super().answer(action, payload)


@pytest.mark.parametrize(
    ("units", "volts", "watts"),
    [("Current,Power", 800, True), ("Current,Power", 800, False), ("Current", 400, False)],
)
def test_dc_charger_delivers_up_to_the_site_limit_and_no_more(units, volts, watts):
    class Fast(FastCharger):
        configuration = ChargePoint.configuration | {
            "ChargingScheduleAllowedChargingRateUnit": units
        }
        battery_v, takes_watts = volts, watts

    async def scenario(bench):
        await bench.until(lambda: bench.plug.is_on)
        for _ in range(60):
            flows_w.append(bench.plug.power_w(bench.station.now_s, 0))
            await bench.clock.sleep(0.5)

    flows_w = []
    play(Fast, scenario, wanted_wh=2_000, slice_wh=1_000, power_w=RATED_W, site_w=SITE_W).check()
    assert 0.98 * SITE_W <= flows_w[-1] <= max(flows_w) <= SITE_W
