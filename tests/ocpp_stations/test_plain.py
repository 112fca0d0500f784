"""Stations that do as the specification says: what flows is sold, and nobody is troubled."""

import pytest

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.ocpp_site import ASKS_MAX, play
from tests.support.ocpp.scripted_station import Station

KINDS = pytest.mark.parametrize("kind", [ChargePoint, ChargingStation], ids=["1.6", "2.0.1"])


@KINDS
def test_a_session_is_delivered_and_paid(kind: type[Station]) -> None:
    """A car gets what it came for, in one session, and pays for it."""
    bench = play(kind)
    bench.check(risk_wh=10)
    assert len(bench.sold["odd"].ends) == 1
    assert not bench.station.refused


@KINDS
def test_neighbours_charge_side_by_side(kind: type[Station]) -> None:
    """Two stations of a site, whatever they speak, serve two cars at once."""
    play(kind, neighbour=ChargePoint).check(risk_wh=10)


@KINDS
def test_two_connectors_of_a_station_serve_two_cars(kind: type[Station]) -> None:
    """Each has a meter, a limit and a transaction of its own."""

    class Twin(kind):
        """Two connectors."""

        plugs_number = 2

    play(Twin, is_twin=True).check(risk_wh=10)


@KINDS
def test_a_driver_may_pull_the_cable(kind: type[Station]) -> None:
    """Nobody has to ask: what has flowed until then is paid at once."""

    async def pull(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(20)
        reason = ("EVDisconnected",) if kind is ChargePoint else ("EVDisconnected", "EVDeparted")
        await bench.station.stop(bench.plug, *reason)

    play(kind, pull).check(wanted_wh=100, risk_wh=10)


@KINDS
@pytest.mark.parametrize(("power_w", "slice_wh"), [(50_000, 200), (150_000, 600)])
def test_direct_current_is_sold(kind: type[Station], power_w: int, slice_wh: int) -> None:
    """A fast charger is told watts, and a car gets kilowatt-hours within a minute."""

    class Fast(kind):
        """Direct current: limits in watts alone."""

        car_w = power_w
        configuration = ChargePoint.configuration | {
            "ChargingScheduleAllowedChargingRateUnit": "Power"
        }
        variables = ChargingStation.variables | {"SmartChargingCtrlr.RateUnit": "W"}

    play(Fast, wanted_wh=power_w // 50, slice_wh=slice_wh, power_w=power_w).check()


@KINDS
@pytest.mark.parametrize("volts", [207, 240, 253])
def test_power_follows_the_voltage(kind: type[Station], volts: int) -> None:
    """A station holds a current: at 240 V an outlet of 22 kW gives 23, and all of it is sold."""

    class Measured(kind):
        """A charger on a grid that is not at 230 V."""

        voltage_v = volts
        car_w = kind.car_w * volts / 230

    play(Measured, wanted_wh=500).check(risk_wh=10)


@KINDS
def test_a_pause_at_each_slice_costs_nothing(kind: type[Station]) -> None:
    """What flows between the last value and a pause is sold behind it."""
    play(kind, wanted_wh=500, slice_wh=20).check(risk_wh=10)


@KINDS
def test_a_station_is_left_in_peace(kind: type[Station]) -> None:
    """Orders that lower no power are few, as makers expect."""
    assert play(kind).busiest <= ASKS_MAX


@KINDS
def test_a_restarted_agent_goes_on(kind: type[Station]) -> None:
    """The site's agent loses its power in a session: what has flowed is paid once it is back."""

    async def restart(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(15)
        await bench.restart(after_s=4)

    play(kind, restart).check(wanted_wh=0)


def test_a_restarted_agent_ends_what_waits_for_it() -> None:
    """The first event that it hears names no token, and no power flows: the car begins anew."""

    async def restart(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(10)
        await bench.restart(after_s=4)

    play(ChargingStation, restart).check()
