"""A connector is taken out of service and back for a second payer, and things fail meanwhile."""

from contextlib import asynccontextmanager

import pytest

from charger_agent.drivers.ocpp.transactions.second_starts import NOTE, RETRY_S
from tests.support.kiosk.cables import pay, until_charging
from tests.support.ocpp.one_start import OneStart, OneStart16, OneStart201, open_kerb
from tests.support.town.town import Town

KINDS = pytest.mark.parametrize("kind", [OneStart16, OneStart201])


@asynccontextmanager
async def after_first_payer(monkeypatch, kind, **habits):
    """Yield a kerb whose first payer has just tapped Stop, and the second payer's sale."""
    town = Town(speed=1.0)
    signing = type("Signing", (kind,), {"signs": True} | habits)
    async with open_kerb(town, monkeypatch, signing) as kerb:
        first = await pay(kerb.at, "first")
        await town.clock.sleep(3)
        second = await pay(kerb.at, "second")
        await town.clock.sleep(3)
        await kerb.station.plug_in()
        await until_charging(kerb.at, first)
        assert not kerb.asked("ChangeAvailability")

        await kerb.at.kiosk.confirm_takeover(second)
        first.stop()
        yield kerb, second


async def until_out_of_service(kerb):
    while kerb.station.is_operative:
        await kerb.at.town.clock.sleep(0.1)


async def check_in_service(kerb):
    """Check that the next driver charges, and that no journal entry is left."""
    await kerb.station.unplug()
    await kerb.at.town.clock.sleep(800)  # The second payment waits ten minutes for a cable.
    assert kerb.station.is_operative
    assert not await kerb.shop.runtime.journal.notes(NOTE)

    third = await pay(kerb.at, "third")
    await kerb.at.town.clock.sleep(3)
    await kerb.station.plug_in()
    await until_charging(kerb.at, third)


@KINDS
async def test_each_payer_gets_the_signed_meter_values_of_only_their_own_transaction(
    monkeypatch, kind
):
    async with after_first_payer(monkeypatch, kind) as (kerb, second):
        first_began_s = kerb.station.plug.began_at_s
        await until_charging(kerb.at, second)

        signed = await kerb.shop.backend.drivers["left"].signed_values()
        began_s = {float(each.data.split("|")[1]) for each in signed}
        assert began_s == {kerb.station.plug.began_at_s} != {first_began_s}


@KINDS
async def test_available_status_after_re_enabling_a_connector_is_not_taken_for_a_new_plug_in(
    monkeypatch, kind
):
    """The second payer would come too late for a new plug-in."""

    async def report_availability(self):
        if self.is_operative:
            await super(OneStart, self).report_state(self.plug, "Available")
            await self.clock.sleep(4)
        await self.report_state(self.plug)

    habit = {"report_availability": report_availability}
    async with after_first_payer(monkeypatch, kind, **habit) as (kerb, second):
        plugged_us = kerb.shop.backend._places.get("left").since_us
        await until_charging(kerb.at, second)
        assert kerb.shop.backend._places.get("left").since_us == plugged_us


@KINDS
async def test_second_payer_charges_at_a_station_that_omits_short_lived_statuses(monkeypatch, kind):
    """`MinimumStatusDuration` allows that (OCPP 1.6, 9.1)."""

    async def report_availability(self):
        pass

    habit = {"report_availability": report_availability}
    async with after_first_payer(monkeypatch, kind, **habit) as (kerb, second):
        await until_charging(kerb.at, second)
        assert len(kerb.asked("ChangeAvailability")) == 2


@KINDS
async def test_car_swapped_in_during_the_connector_reset_gets_no_energy(monkeypatch, kind):
    monkeypatch.setattr("tangleway.kiosk.kiosk.CABLE_US", 180_000_000)  # to save time
    async with after_first_payer(monkeypatch, kind) as (kerb, second):
        await until_out_of_service(kerb)
        delivered_wh = kerb.delivered_wh
        await kerb.station.unplug()
        await kerb.at.town.clock.sleep(200)
        await kerb.station.plug_in()
        await second.is_over.wait()

        assert (kerb.delivered_wh, second.sale.paid) == (delivered_wh, 0)
        await check_in_service(kerb)


@KINDS
async def test_connector_returns_to_service_if_the_payer_stops_during_its_reset(monkeypatch, kind):
    async with after_first_payer(monkeypatch, kind) as (kerb, second):
        await until_out_of_service(kerb)
        second.stop()
        await check_in_service(kerb)


@KINDS
async def test_connector_returns_to_service_if_the_station_goes_offline_during_its_reset(
    monkeypatch, kind
):
    async with after_first_payer(monkeypatch, kind) as (kerb, _):
        await until_out_of_service(kerb)
        kerb.station.go_dark(60)
        await kerb.at.town.clock.sleep(30)
        assert not kerb.station.is_operative
        await check_in_service(kerb)


@KINDS
async def test_connector_returns_to_service_if_the_site_crashes_during_its_reset(monkeypatch, kind):
    async with after_first_payer(monkeypatch, kind) as (kerb, _):
        await until_out_of_service(kerb)
        await kerb.crash_site()
        await kerb.at.town.clock.sleep(30)
        assert not kerb.station.is_operative

        await kerb.start_site()
        await check_in_service(kerb)


@KINDS
async def test_rejected_command_to_put_a_connector_back_into_service_is_retried(monkeypatch, kind):
    async with after_first_payer(monkeypatch, kind) as (kerb, _):
        await until_out_of_service(kerb)
        kerb.station.change_availability = lambda _: {"status": "Rejected"}
        await kerb.at.town.clock.sleep(3 * RETRY_S)
        assert not kerb.station.is_operative

        del kerb.station.change_availability
        await check_in_service(kerb)


@KINDS
@pytest.mark.parametrize("answer", [{"status": "Rejected"}, "NotImplemented"])
async def test_station_that_rejects_change_availability_stays_in_service_for_the_next_car(
    monkeypatch, kind, answer
):
    habit = {"change_availability": lambda *_: answer}
    async with after_first_payer(monkeypatch, kind, **habit) as (kerb, second):
        await kerb.at.town.clock.sleep(120)
        assert not second.is_charging.is_set()

        second.stop()
        await check_in_service(kerb)


@KINDS
@pytest.mark.parametrize("answer", [{"status": "OK"}, None], ids=["unreadable", "no answer"])
async def test_second_payer_charges_if_change_availability_is_obeyed_without_a_valid_reply(
    monkeypatch, kind, answer
):
    def change_availability(self, is_operative):
        OneStart.change_availability(self, is_operative)
        return answer

    habit = {"change_availability": change_availability}
    async with after_first_payer(monkeypatch, kind, **habit) as (kerb, second):
        await until_charging(kerb.at, second)
        await check_in_service(kerb)


async def test_second_payer_charges_if_the_station_reports_its_status_late_after_a_stop(
    monkeypatch,
):
    async def stop(self, plug, reason):
        if plug.transaction is not None:
            await self.report("StopTransaction", self.close_transaction(plug, reason))
            await self.clock.sleep(5)
            await self.report_state(plug)

    async with after_first_payer(monkeypatch, OneStart16, stop=stop) as (kerb, second):
        await until_charging(kerb.at, second)
        assert kerb.asked("ChangeAvailability")


@KINDS
async def test_driver_charges_at_a_start_once_per_plug_in_station_after_another_payer_cancelled(
    monkeypatch, kind
):
    """The other payer has stopped and pays nothing.

    The station still starts for it, and is refused.
    """
    town = Town(speed=1.0)
    async with open_kerb(town, monkeypatch, kind) as kerb:
        stranger = await pay(kerb.at, "stranger")
        await town.clock.sleep(20)
        stranger.stop()
        await stranger.is_over.wait()
        await kerb.station.plug_in()
        await town.clock.sleep(10)
        assert kerb.station.is_used

        shown = await kerb.at.kiosk.quote("mill", "left")
        driver = await kerb.at.kiosk.begin("driver", await kerb.at.card(), shown)
        await until_charging(kerb.at, driver)


@KINDS
async def test_second_payer_charges_after_a_site_restart_between_the_payers(monkeypatch, kind):
    async with after_first_payer(monkeypatch, kind) as (kerb, second):
        second.stop()
        await kerb.at.town.clock.sleep(30)
        await kerb.crash_site()
        await kerb.start_site()
        await kerb.at.town.clock.sleep(30)
        assert kerb.station.is_used

        shown = await kerb.at.kiosk.quote("mill", "left")
        driver = await kerb.at.kiosk.begin("driver", await kerb.at.card(), shown)
        await until_charging(kerb.at, driver)


async def test_connector_is_not_reset_for_a_second_payer_unless_the_station_is_configured_for_it(
    monkeypatch,
):
    town = Town(speed=1.0)
    async with open_kerb(town, monkeypatch, OneStart16, starts_once=False) as kerb:
        first, second = await pay(kerb.at, "first"), await pay(kerb.at, "second")
        await town.clock.sleep(3)
        await kerb.station.plug_in()
        await until_charging(kerb.at, first)
        first.stop()
        await town.clock.sleep(120)

        assert not second.is_charging.is_set()
        assert not kerb.asked("ChangeAvailability")
