"""Stations that do as the specification says: what flows is sold, and nobody is troubled."""

import pytest

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.ocpp_site import ASKS_MAX, play
from tests.support.ocpp.scripted_station import Station
from tests.support.shares import slow_after

KINDS = pytest.mark.parametrize("kind", [ChargePoint, ChargingStation], ids=["1.6", "2.0.1"])


@KINDS
def test_a_session_is_delivered_and_paid(kind: type[Station]) -> None:
    """A car gets what it came for, in one session, and pays for it."""
    bench = play(kind)
    bench.check(risk_wh=10)
    assert len(bench.sold["odd"].ends) == 1
    assert not bench.station.refused


@KINDS
def test_two_stations_charge_two_cars_at_once(kind: type[Station]) -> None:
    """They may use different OCPP versions."""
    play(kind, neighbour=ChargePoint).check(risk_wh=10)


@KINDS
def test_two_connectors_of_a_station_serve_two_cars(kind: type[Station]) -> None:
    """Each has a meter, a limit and a transaction of its own."""

    class Twin(kind):
        """Two connectors."""

        plugs_number = 2

    play(Twin, is_twin=True).check(risk_wh=10)


@KINDS
def test_unplugging_ends_the_sale_and_the_delivered_energy_is_paid(kind: type[Station]) -> None:

    async def pull(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(20)
        reason = ("EVDisconnected",) if kind is ChargePoint else ("EVDisconnected", "EVDeparted")
        await bench.station.stop(bench.plug, *reason)

    play(kind, pull).check(wanted_wh=100, risk_wh=10)


@KINDS
@pytest.mark.parametrize(("power_w", "slice_wh"), slow_after(1, [(150_000, 600), (50_000, 200)]))
def test_dc_fast_charger_with_limits_in_watts_completes_a_sale(
    kind: type[Station], power_w: int, slice_wh: int
) -> None:

    class Fast(kind):
        """Direct current: limits in watts alone."""

        car_w = power_w
        configuration = ChargePoint.configuration | {
            "ChargingScheduleAllowedChargingRateUnit": "Power"
        }
        variables = ChargingStation.variables | {"SmartChargingCtrlr.RateUnit": "W"}

    play(Fast, wanted_wh=power_w // 50, slice_wh=slice_wh, power_w=power_w).check()


@KINDS
@pytest.mark.parametrize("volts", slow_after(2, [207, 253, 240]))
def test_all_energy_is_billed_at_grid_voltages_from_207_to_253_v(
    kind: type[Station], volts: int
) -> None:
    """A station holds a current: at 240 V an outlet of 22 kW gives 23, and all of it is sold."""

    class Measured(kind):
        """A charger on a grid that is not at 230 V."""

        voltage_v = volts
        car_w = kind.car_w * volts / 230

    play(Measured, wanted_wh=500).check(risk_wh=10)


@KINDS
def test_pausing_after_each_small_billing_increment_loses_no_energy_from_the_bill(
    kind: type[Station],
) -> None:
    """Energy that flows between the last value and a pause is billed after it."""
    play(kind, wanted_wh=500, slice_wh=20).check(risk_wh=10)


@KINDS
def test_station_receives_few_commands_during_a_normal_charge(kind: type[Station]) -> None:
    """Manufacturers expect that. Commands that lower the power are not counted."""
    assert play(kind).busiest <= ASKS_MAX


@KINDS
def test_energy_delivered_before_an_agent_crash_is_paid_after_its_restart(
    kind: type[Station],
) -> None:

    async def restart(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(15)
        await bench.restart(after_s=4)

    bench = play(kind, restart)
    bench.check(risk_wh=10)
    assert [(end, energy_wh) for end, energy_wh, _ in bench.sold["odd"].ends] == [("settled", 200)]


def test_ocpp201_charge_completes_after_an_agent_restart() -> None:
    """The first event after the restart names no token, and no power flows."""

    async def restart(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(10)
        await bench.restart(after_s=4)

    play(ChargingStation, restart).check()
