"""Procedures at a site with two wallboxes on MQTT, which no running site keeps from the doctor."""

import random
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from tangleway.lab.fakes import FakeSetup, find_fake, obey
from tangleway.runtime import SystemClock
from tests.support.owners.busy_site import CARD, KWH, BusySite
from tests.support.owners.judge import ROUNDING

NAME_OPTIONS = {"goe": "serial", "openevse": "base_topic"}


async def plugged_wallbox(site, driver, name, *, charged_wh=0):
    setup = FakeSetup(
        name=name,
        url=site.devices,
        clock=SystemClock(),
        chance=random.Random(0),
        tell=lambda _: None,
        power_w=11_040,
        options={"phases": "3"},
    )
    box = find_fake(driver).load()(setup)
    site.spawn(box.run())
    await obey("plug 11000", box.controls)
    box.outlet.reset_register(charged_wh)
    return box


async def draws(site, box):
    before_wh = box.outlet.energy_wh
    return await site.until(lambda: box.outlet.energy_wh > before_wh + 20)


@asynccontextmanager
async def one_paid_car(root, driver):
    """Yield a site with 11 kW, the paid car's wallbox, the other car's, and the payer's phone."""
    async with AsyncExitStack() as stack:
        site = BusySite(root, stack)
        await site.create()
        for table in ("car_park", "toll_gate", "drivers"):
            site.drop_tables(table)
        site.edit('^.*"CP2".*\n', "")
        site.edit('site_power_w = "[^"]*"', 'site_power_w = "11.04 kW"')
        options = rf'broker = "{site.devices}", phases = 3, {NAME_OPTIONS[driver]} = "01234\1"'
        site.edit(
            r'"22 kW", driver = .* connector = (\d)',
            f'"11.04 kW", driver = "{driver}", options = {{ {options}',
        )
        paid, other = [await plugged_wallbox(site, driver, f"01234{each}") for each in "12"]
        stack.push_async_callback(site.stop)
        await site.start()
        phone = await site.phone()
        assert await site.buy(phone, "1"), phone
        assert await draws(site, paid), phone
        yield site, paid, other, phone


async def cost_of(site, phone):
    assert await site.shows(phone, "Receipt"), phone
    (card,) = (await site.ask("kiosk cards"))["cards"]
    assert not card["held"]
    return CARD - card["balance"] / 1e6


@pytest.mark.parametrize("driver", ["goe", pytest.param("openevse", marks=pytest.mark.slow)])
async def test_doctor_spares_the_paid_charge_and_counts_its_power_as_taken(tmp_path, driver):
    async with one_paid_car(tmp_path, driver) as (site, paid, other, phone):
        unpaid_wh = other.outlet.energy_wh
        assert "stop it first" in await site.do("doctor charger", exit_code=3)
        assert await draws(site, paid)

        await site.stop()
        output = await site.do("doctor charger")
        assert "Not checked: outlet 1." in output
        assert "the site is only sure to have 0 W" in output
        assert other.outlet.energy_wh == unpaid_wh

        await site.start()
        assert await draws(site, paid), phone
        assert await site.shows(phone, "Stop")


@pytest.mark.alerts("sales-displaced", in_process=False)
async def test_charge_ends_if_the_new_address_has_another_car(tmp_path):
    async with one_paid_car(tmp_path, "openevse") as (site, paid, _, phone):
        await plugged_wallbox(site, "openevse", "used", charged_wh=9_000)
        site.edit('"012341"', '"used"')
        await site.apply_edits()

        assert await site.shows(phone, "operator has removed or changed this place"), phone
        assert await cost_of(site, phone) <= paid.outlet.energy_wh / 1000 * KWH + ROUNDING
        assert "outlet 1" in (await site.until_alert("sales-displaced"))[0]
