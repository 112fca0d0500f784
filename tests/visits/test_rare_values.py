"""Cars get full power at stations that report their meter rarely, and not on request."""

import pytest

from ledger_core import TOKEN
from tests.support.shares import slow_after
from tests.visits.stage import visit


@visit(usual=4, checked="ocpp201")
async def test_car_gets_150_kw_with_only_one_meter_value_a_minute(site):
    await site.charger(kw=150, every_s=60, answers=False)
    driver = await site.driver(kw=150)
    await driver.start()
    await driver.charge(24)
    await driver.leave()


@pytest.mark.parametrize(
    ("kw", "every_s"), slow_after(2, [(11, 60), (22, 60), (50, 60), (350, 60), (22, 10), (350, 10)])
)
@visit(usual=4)
async def test_car_gets_full_power_at_any_rating_despite_infrequent_meter_values(site, kw, every_s):
    await site.charger(kw=kw, every_s=every_s, answers=False, up_to=80 * TOKEN)
    driver = await site.driver(kw=kw)
    await driver.start()
    await driver.charge(kw / 10)
    await driver.leave()
