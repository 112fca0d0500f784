"""Lost links, lost power and boots in the middle of a session: what flowed is paid once."""

import pytest

from charger_agent.drivers import SessionBounds
from charger_agent.drivers.ocpp.charger import OcppCharger
from charger_agent.drivers.ocpp.transactions.meter_requests import FRESH_S
from tangleway.negotiation import StopReason
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.habits import Replays
from tests.support.ocpp.meter_habits import FromZero, ZeroStop
from tests.support.ocpp.ocpp_site import play

KINDS = pytest.mark.parametrize("kind", [ChargePoint, ChargingStation], ids=["1.6", "2.0.1"])


async def in_session(bench, after_s=10.0):
    """Wait until the station with the habit has charged for a while."""
    await bench.until(lambda: bench.plug.transaction)
    await bench.clock.sleep(after_s)


@KINDS
def test_sale_continues_after_the_station_reconnects(kind):
    """The station keeps charging within its limits, and reconnects after some seconds."""

    async def cut(bench):
        await in_session(bench)
        bench.station.lose_line()

    play(kind, cut).check()


@KINDS
def test_charge_resumed_just_short_of_the_ordered_energy_stops_without_overshooting_much(
    monkeypatch, kind
):
    """After an outage, the power pauses until that energy is paid; the next value is far off."""
    drivers, keep_within = [], OcppCharger.keep_within

    def remember(driver, bounds):
        drivers.append(driver)
        keep_within(driver, bounds)

    async def pause(bench):
        await in_session(bench)
        await drivers[0].enable(False)
        await bench.clock.sleep(15)
        before_wh = bench.plug.delivered_wh
        rest = SessionBounds(slice_wh=500, energy_wh=7, ends_for=StopReason.ENERGY)
        drivers[0].keep_within(rest)
        await drivers[0].enable(True)
        await bench.until(lambda: not bench.plug.transaction)
        assert 6 <= bench.plug.delivered_wh - before_wh <= 7 + FRESH_S * kind.car_w / 3_600

    monkeypatch.setattr(OcppCharger, "keep_within", remember)
    play(kind, pause, wanted_wh=600, slice_wh=500, sample_s=60)


class StartsAgain(ChargePoint):
    """Back again, it tells the same start anew: the same time and register, no stop before.

    ABB Terra AC (mobilityhouse/ocpp issue 186).
    """

    async def greet(self, *, is_boot):
        await super().greet(is_boot=is_boot)
        transaction = self.plug.transaction
        if not is_boot and transaction is not None:
            answer = await self.report("StartTransaction", transaction.told)
            transaction.id = answer["transactionId"]


def test_repeated_start_transaction_is_billed_once():
    """It gets the same transaction id."""

    async def cut(bench):
        await in_session(bench)
        bench.station.lose_line()

    play(StartsAgain, cut).check()


class QueuedStart(ChargePoint):
    """The line is lost with the order to begin: start and values come from the queue (4.8)."""

    async def start(self, plug, tag):
        self.lose_line()
        await super().start(plug, tag)


def test_start_transaction_queued_offline_still_begins_the_session():
    """What flowed meanwhile is paid."""
    play(QueuedStart).check()


@KINDS
def test_energy_delivered_before_a_power_cut_is_paid(kind):
    """The station then boots and reports the end with the reason PowerLoss (TC_032_1)."""

    async def cut(bench):
        await in_session(bench, 12)
        bench.station.later(bench.station.lose_power(15))

    play(kind, cut).check(wanted_wh=60)


@KINDS
def test_sale_continues_if_the_station_forgets_its_transaction_in_a_power_cut(kind):
    """The station boots and never reports the end; the reported energy is paid."""

    async def forget(bench):
        await in_session(bench, 12)
        bench.station.run()
        bench.plug.end()
        bench.station.go_dark(10)

    bench = play(kind, forget)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class BootsOften(ChargePoint):
    """It boots after each loss of its line, while it charges on.

    evcc-io/evcc issue 15726, lbbrhzn/ocpp issue 1036.
    """

    async def greet(self, *, is_boot):
        await super().greet(is_boot=True)


def test_boot_notification_during_a_transaction_does_not_end_the_session():

    async def cut(bench):
        for _ in range(2):
            await in_session(bench, 12)
            bench.station.lose_line()
            await bench.clock.sleep(4)

    play(BootsOften, cut).check()


@pytest.mark.parametrize("kind", [FromZero, ZeroStop])
def test_agent_restart_causes_no_misbilling_at_stations_with_meter_quirks(kind):
    """The state that it has saved about such a station harms no later session."""

    async def restart(bench):
        await in_session(bench)
        await bench.restart(after_s=3)

    bench = play(kind, restart)
    bench.check(risk_wh=10)
    assert [(end, energy_wh) for end, energy_wh, _ in bench.sold["odd"].ends] == [("settled", 200)]


class ReplaysValues(ChargePoint):
    """1.6: back again, the values of its queue come after the newest one (3.7.1 wants order)."""

    def __init__(self, *where):
        super().__init__(*where)
        self.told = []

    def meter_payload(self, plug, context):
        said = super().meter_payload(plug, context)
        self.told.append(said)
        return said

    async def greet(self, *, is_boot):
        await super().greet(is_boot=is_boot)
        for payload in self.told[-5:] if not is_boot else ():
            await self.tell("MeterValues", payload)


@pytest.mark.parametrize("kind", [Replays, ReplaysValues])
def test_replayed_old_meter_values_are_not_taken_for_a_falling_meter(kind):

    async def cut(bench):
        await in_session(bench, 15)
        bench.station.lose_line()

    play(kind, cut, neighbour=ChargePoint).check()


class FromZeroAfterBoot(ChargePoint):
    """The register begins anew with each boot (ChargeTimeEU/Java-OCA-OCPP issue 331)."""

    async def boot(self):
        self.run()
        for plug in self.plugs.values():
            plug.register_wh -= int(plug.register_wh)
        await super().boot()


def test_meter_reset_by_a_station_reboot_causes_no_misbilling():
    """The station boots while it charges on: what flowed before and after is paid, or it ends."""

    async def boot(bench):
        await in_session(bench, 15)
        bench.station.go_dark(1)

    play(FromZeroAfterBoot, boot, neighbour=ChargePoint).check(wanted_wh=50)


@KINDS
def test_sale_completes_although_the_connection_drops_repeatedly(kind):
    """A bad mobile network: ten seconds online, five offline."""

    async def flicker(bench):
        await in_session(bench, 0)
        for _ in range(4):
            await bench.clock.sleep(10)
            bench.station.lose_line()
            await bench.clock.sleep(5)

    play(kind, flicker, slice_wh=200).check()


def test_energy_is_not_extrapolated_from_power_while_the_station_is_offline():
    """Its limit expires meanwhile, so less has flowed than its power before and after suggests."""

    async def go_away(bench):
        await bench.until(lambda: bench.plug.delivered_wh > 40)
        bench.station.stay_away(20)

    bench = play(ChargePoint, go_away)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


def test_sale_survives_a_one_minute_station_outage():
    """A router or modem that restarts ends no session, and what its limit let flow is paid."""

    async def cut(bench):
        await bench.until(lambda: bench.plug.transaction)
        await bench.clock.sleep(8)
        bench.station.stay_away(60)

    bench = play(ChargePoint, cut, limit_s=300)
    bench.check(risk_wh=10)
    assert len(bench.sold["odd"].ends) == 1
