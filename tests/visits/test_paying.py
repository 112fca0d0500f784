"""A payment is for the outlet: for the cable that is in, or for the next one."""

import pytest

from charger_agent.staff import SiteCommand
from charger_agent.staff.running_site import RunningSite
from charger_agent.staff.sale_commands import resume
from ledger_core import TOKEN
from tangleway.kiosk.sales.buying import VisitorPurchases
from tangleway.runtime import EarlyPorts, SqlJournal
from tests.support.shares import slow_after
from tests.visits.habit_stage import having
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, now, rest, wait


@visit(usual=5)
async def test_driver_plugs_in_pays_and_stops_the_charge_by_phone(site):
    await site.charger(kw=11)
    driver = await site.driver()
    await driver.plug()
    await wait(20)
    await driver.scan()
    await driver.pay()
    await driver.expect_energy()
    await driver.charge(1)
    await driver.press("Stop")
    await wait(20)
    assert not driver.outlet.power_w
    await driver.leave()


@visit(usual=4)
@pytest.mark.parametrize("order", ["plug scan pay", "scan plug pay", "scan pay plug"])
async def test_page_says_plug_in_now_only_if_the_driver_paid_before_plugging_in(
    site, order, monkeypatch
):
    async def on_a_slow_disk(*arguments):
        await wait(0.3)
        await save(*arguments)

    save = VisitorPurchases.save_payments
    monkeypatch.setattr(VisitorPurchases, "save_payments", on_a_slow_disk)
    await site.charger()
    driver = await site.driver()
    pages = []
    for step in order.split():
        await getattr(driver, step)()
        for _ in range(5 * (step == "pay")):
            pages.append(driver.phone.text)
            await wait(0.2)
            await driver.phone.open()

    assert any("Plug in now" in each for each in pages) is order.endswith("plug")
    await driver.expect_energy()
    await driver.charge(1)
    await driver.leave()


@visit(usual=4)
async def test_driver_pays_before_plugging_in_and_ends_the_charge_by_unplugging(site):
    await site.charger()
    driver = await site.driver(kw=22)
    await driver.start()
    await driver.charge(2)
    await driver.leave()


@visit(usual=4)
async def test_agreed_price_holds_if_the_tariff_rises_during_the_charge(site):
    await site.charger(more="hours = [{from_hour=19, until_hour=20, percent=125}]\nfirst_hour = 18")
    await rest(55 * MINUTE)
    driver = await site.driver()
    await driver.start()
    await driver.charge(2)
    await driver.leave()


@visit(usual=4, checked="ocpp201")
@pytest.mark.parametrize("after_s", slow_after(2, [100, 150, 9 * MINUTE]))
async def test_charge_starts_if_the_cable_is_plugged_in_minutes_after_paying(site, after_s):
    await site.charger()
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await wait(after_s)
    await driver.plug()
    await driver.expect_energy()
    await driver.charge(0.5)
    await driver.leave()


@visit(usual=4, drivers=["ocpp16"])
async def test_late_plug_in_charges_at_a_station_that_starts_only_once_per_cable(site):
    """The site has stopped waiting, but the station still follows its last request to start."""
    await site.charger(habit=having("everest"))
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await wait(150)
    await driver.plug()
    await driver.expect_energy()
    await driver.charge(0.5)
    await driver.leave()


class StartsWhenAuthorised:
    def __init__(self, setup):
        setup.options.update(start_points="Authorized", stop_points="Authorized")
        super().__init__(setup)


@visit(usual=4, drivers=["ocpp201"])
async def test_driver_can_plug_in_minutes_after_the_station_started_its_transaction(site):
    await site.charger(habit=StartsWhenAuthorised)
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await wait(7 * MINUTE)
    await driver.plug()
    await driver.expect_energy()
    await driver.charge(0.2)
    await driver.leave()


@visit(usual=3)
async def test_payment_without_a_plug_in_expires_with_the_reservation_and_costs_nothing(site):
    await site.charger()
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await wait(11 * MINUTE)
    assert "No cable was plugged in" in await driver.phone.open()
    assert site.station.connectors[1].reservation is None
    await driver.plug()
    await driver.check_price(0)
    assert not driver.got_wh


@visit(usual=6, checked="ocpp201")
async def test_purchase_survives_a_replug_before_any_energy_has_flowed(site):
    await site.charger()
    driver = await site.driver(kw=0)
    await driver.plug()
    await driver.scan()
    await driver.pay()
    await wait(15)
    driver.demand_w = 11_000
    await driver.replug()
    await driver.expect_energy()
    await driver.charge(0.5)
    await driver.leave()


@visit(usual=7, checked="ocpp201")
async def test_second_purchase_charges_without_replugging(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.3)
    await driver.press("Stop")
    await wait(30)
    await driver.scan()
    await driver.pay()
    await driver.expect_energy()
    await driver.charge(0.3)
    await driver.leave()


@visit(usual=4)
async def test_agreed_price_holds_if_the_tariff_rises_between_payment_and_plug_in(site):
    await site.charger(more="hours = [{from_hour=19, until_hour=22, percent=125}]\nfirst_hour = 18")
    await rest(57 * MINUTE)
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await wait(4 * MINUTE)
    await driver.plug()
    await driver.expect_energy()
    await driver.charge(1)
    await driver.leave()


class GivingUp:
    """A station that refuses to start for a cable that has waited for a minute."""

    def plug_in(self, number, *arguments, **more):
        if not self.connectors[number].outlet.is_plugged:
            self.plugged_s = now()
        super().plug_in(number, *arguments, **more)

    def start(self, *arguments, **more):
        is_late = now() > self.plugged_s + MINUTE
        return {"status": "Rejected"} if is_late else super().start(*arguments, **more)


@visit(usual=6)
async def test_driver_is_asked_to_replug_and_then_charges_if_the_station_timed_out_on_the_cable(
    site,
):
    await site.charger(habit=GivingUp)
    driver = await site.driver()
    await driver.plug()
    await driver.scan()
    await driver.pay(takes_s=70)
    await wait(30)
    assert "pull out the cable, and plug it in again" in await driver.phone.open()
    assert "You have 30 seconds" in driver.phone.text
    await driver.replug()
    await driver.expect_energy()
    await driver.charge(0.5)
    await driver.leave()


@visit(usual=5, checked="ocpp201")
async def test_charge_starts_if_the_bank_payment_takes_twenty_minutes_after_plug_in(site):
    await site.charger(bank=True)
    driver = await site.driver()
    await driver.plug()
    await driver.scan()
    await driver.pay(takes_s=20 * MINUTE)
    await driver.expect_energy()
    await driver.charge(2)
    await driver.leave()


@visit(usual=5, checked="ocpp201")
async def test_bank_card_payment_covers_a_120_kwh_charge(site):
    await site.charger(kw=350, bank=True)
    driver = await site.driver(kw=350)
    await driver.start()
    await driver.draw(350, 22 * MINUTE, kwh=120)
    assert driver.got_wh == pytest.approx(120_000)
    await driver.leave()


@visit(usual=4, drivers=["ocpp16"])
async def test_truck_at_1_mw_gets_all_the_energy_that_it_paid_for(site):
    await site.charger(kw=1000, every_s=60, up_to=100 * TOKEN)
    driver = await site.driver(kw=1000)
    await driver.start()
    await wait(18 * MINUTE)
    assert driver.got_wh == pytest.approx(250_000, rel=0.02)


@visit(usual=4, drivers=["ocpp201"])
async def test_household_socket_sells_although_a_full_charge_would_take_a_week(site):
    await site.charger(kw=1.4, phases=1)
    driver = await site.driver(kw=2)
    await driver.start()
    await wait(3 * MINUTE)
    await driver.leave()


@visit(usual=4, checked="ocpp201")
async def test_charge_at_50_kw_works_with_meter_values_each_minute_and_on_request(site):
    await site.charger(kw=50, every_s=60)
    driver = await site.driver(kw=50)
    await driver.start()
    await driver.charge(5)
    await driver.leave()


@visit(usual=4)
async def test_card_with_a_low_balance_charges_until_it_is_used_up(site):
    await site.charger(kw=50, every_s=60)
    driver = await site.driver(kw=50, euros=2)
    await driver.start()
    await wait(10 * MINUTE)
    assert "Your card holds too little to charge any more" in await driver.phone.open()
    assert driver.got_wh == pytest.approx(5_000, rel=0.05)
    await driver.leave()


@visit(usual=5)
async def test_stop_during_an_outage_bills_only_the_energy_until_the_stop(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.3)
    site.station.link.cut()
    await wait(2 * MINUTE)
    assert "The charger does not answer" in await driver.phone.open()
    await driver.press("Stop")
    await wait(30)  # The time that a charger may take to follow a Stop.
    due = driver.got_wh / 1000 * driver.price
    await wait(5 * MINUTE)
    assert "unplug at your car" in await driver.phone.open()
    site.station.link.restore()
    await wait(3 * MINUTE)
    assert not driver.outlet.power_w
    driver.unplug()
    await driver.check_price(due, tolerance=0.04)
    await check_that_staff_can_dismiss_the_shortfall(site)


async def check_that_staff_can_dismiss_the_shortfall(site):
    runtime, journal = site.agent._runtime, await SqlJournal.open(site.folder / "staff.db")
    site.stack.push_async_callback(journal.close)
    ports = {"clock": site.clock, "random": runtime.random, "log": runtime.log, "journal": journal}
    staff = RunningSite(runtime.settings, EarlyPorts(runtime.key_pair, **ports), site.agent.trade)
    outlet = runtime.settings.outlets[0].name
    await staff.events.open()
    await staff.closures.load()
    await staff.kiosk.refresh()
    (alert,) = (each.problem for each in staff.kiosk.report.open_alerts)
    assert alert.endswith(f"tangleway site dismiss {outlet}")

    reply = await resume(staff, SiteCommand(verb="resume", target=outlet))
    assert reply.text.endswith("its shortfalls are dismissed")
    await site.restart_kiosk()
    await staff.kiosk.refresh()
    assert not staff.kiosk.report.open_alerts
