"""What a site with one driver has billed and given away."""

import pytest

from tests.ordinary.sites.plan import PRICE
from tests.visits.virtual_time import wait

CAP = "charger_agent.sale.waivers.WAIVED_WH_MAX"


async def listed(at, kind):
    return [each for each in (await at.staff_view()).events if each.kind == kind]


async def given_wh(at):
    return sum(each.energy_wh for each in await listed(at, "unsold") if each.receipt)


async def leave(at):
    at.bay.unplug()
    await wait(60)


async def spent(at):
    return await at._spent(next(iter(at._people)))


def worth(energy_wh):
    return pytest.approx(energy_wh * PRICE / 1_000, abs=0.02)
