"""A linked card's daily limit follows the clock of the site at which it pays."""

import datetime as dt

from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


@visit(usual=9, drivers=["ocpp16"])
async def test_daily_limit_begins_again_at_the_sites_midnight(site):
    await site.charger(more='time_zone = "America/Los_Angeles"', up_to=500_000)
    driver = await site.driver()
    await driver.enrolled_earlier()
    has_charged = []
    for time in ("18T14:00", "18T17:00", "19T08:00"):  # Midnight in UTC is at 16:00.
        at_s = dt.datetime.fromisoformat(f"2027-01-{time}-08:00").timestamp()
        site.clock.offset_us += round(at_s * 1e6) - site.clock.now_us()
        await wait(5 * MINUTE)
        before_wh = driver.got_wh
        await driver.plug()
        await wait(10)
        driver.tap()
        await wait(10 * MINUTE)
        driver.unplug()
        await wait(2 * MINUTE)
        has_charged.append(driver.got_wh - before_wh > 500)

    assert has_charged == [True, False, True]
