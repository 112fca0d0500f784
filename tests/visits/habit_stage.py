"""Visits at an emulated station with habits, watched each second."""

import re
from itertools import pairwise
from unittest.mock import patch

from tests.visits.phone import Phone
from tests.visits.virtual_time import MINUTE, wait


def having(habits="", *others, **options):
    """Return a station's class with the emulator's habits and options, and other classes."""

    class Habits(*others):
        def __init__(self, setup):
            setup.options.update(options, habits=habits)
            super().__init__(setup)

    return Habits


class Watch:
    """The powers of each second, and all alerts that were ever open."""

    def __init__(self, site):
        self.site, self.powers, self.alerts = site, [], set()
        site.beside(self._look())

    async def _look(self):
        while True:
            await wait(1)
            connectors = self.site.station.connectors.values()
            self.powers.append([each.outlet.power_w for each in connectors])
            self.alerts.update(alerts_of(self.site).values())

    @property
    def latest_w(self):
        """Each outlet's mean power in the last 90 s."""
        return [sum(each) / 90 for each in zip(*self.powers[-90:], strict=True)]

    @property
    def overload_s(self):
        return sum(sum(each) > 11_220 for each in self.powers)

    @property
    def pauses(self):
        steps = (step for two in pairwise(self.powers) for step in zip(*two, strict=True))
        return sum(before > 0 == after for before, after in steps)


def alerts_of(site):
    return site.agent.trade.overview.faults


async def arrive(site, number, *, is_plugged=False, kw=11, **habits):
    """Let a visitor scan, pay and plug in. One who is refused plugs in all the same."""
    driver = await site.driver(number, kw=kw)
    await driver.scan()
    driver.offer = driver.phone.text
    if driver.phone.button("charge for up to"):
        await driver.pay()
    await wait(10)
    if not is_plugged:
        site.station.plug_in(number, round(kw * 1000), **habits)
    return driver


async def overpaid(site, driver, got_wh):
    """Return how much more has left a card than the energy costs. A hold may last ten minutes."""
    for _ in range(6):
        page = await Phone(site).open(f"/card/{driver.code}")
        left = float(re.search(r"holds \D?([\d.]*\d)", page)[1])
        if (error := driver.euros - left - got_wh * driver.price / 1_000) < 10:
            break
        await wait(2 * MINUTE)
    return error


async def power_cut(site):
    """Let the station come back three minutes before its network."""
    site.station.power_off()
    await wait(10)
    with patch.object(site.station.link, "restore"):
        site.station.power_on()
    await wait(3 * MINUTE)
    site.station.link.restore()


def record_requests(station):
    """Return a list that gets each further request to a station, as its action and payload."""
    requests, answer = [], station.link._answer

    def record(action, payload):
        requests.append((action, payload))
        return answer(action, payload)

    station.link._answer = record
    return requests
