"""The remedies for a dead meter and for a shortfall end the loss, and change nothing else."""

import pytest

from tests.remedies.virtual_site import TROUBLED, play
from tests.visits.virtual_time import MINUTE, wait


@pytest.mark.cures("meter-wrong")
def test_commands_in_the_alert_about_a_dead_meter_end_the_free_charge():
    async def steps(site):
        customer = await site.arrive()
        await wait(MINUTE)
        customer.may_pay_less = True
        site.bays[TROUBLED].meter.freeze(on=True)
        alert = await site.until_alert("meter-wrong", within_min=12)
        assert site.power_w()

        await site.follow(alert)
        await wait(MINUTE)
        assert site.power_w() == 0
        await site.leave(customer)
        await site.arrive()
        assert site.power_w() == 0

    play(steps)


async def cause_shortfall(site):
    """Let a driver tap Stop while the station is offline, so that the car goes on charging."""
    customer = await site.arrive()
    customer.may_pay_less = True
    link = site.bays[TROUBLED].station.link
    await wait(MINUTE)
    link.cut()
    await wait(2 * MINUTE)
    await customer.person.phone.open()
    await customer.person.press("Stop")
    await wait(4 * MINUTE)
    link.restore()
    await wait(2 * MINUTE)
    await site.leave(customer)
    return await site.until_alert("shortfall")


@pytest.mark.cures("shortfall")
def test_dismissing_a_shortfall_leaves_its_outlet_closed():
    async def steps(site):
        alert = await cause_shortfall(site)
        await site.type(f"tangleway site close {TROUBLED}")

        await site.follow(alert)
        assert list(await site.alerts()) == ["site-closed"]
        await site.arrive()
        assert site.power_w() == 0

    play(steps)


@pytest.mark.cures("shortfall")
def test_dismissing_a_shortfall_keeps_the_lock_after_ground_faults():
    async def steps(site):
        alert = await cause_shortfall(site)
        await site.arrive()
        station = site.bays[TROUBLED].station
        for _ in range(2):
            station.break_down(1)
            await wait(40)
            station.repair(1)
            await wait(MINUTE)

        await site.follow(alert)
        await wait(MINUTE)
        assert list(await site.alerts()) == ["electrical-fault"]
        assert site.power_w() == 0

    play(steps)
