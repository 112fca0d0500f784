"""DC stations whose plugs and connectors depend on each other, or on free power."""

import pytest

from tangleway.lab.fakes.ocpp_profiles import allowed_w
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


class NeedsFreePower:
    """An idle connector is unavailable below 3.6 kW, as reported of Alpitronic (evcc 28493)."""

    def status(self, connector):
        now_s = self.clock.story_s()
        limit_w = allowed_w(self.profiles, connector.number, now_s, transaction="", began_s=now_s)
        has_power = connector.transaction or limit_w >= 3_600
        return super().status(connector) if has_power else "Unavailable"


class OneAtATime:
    """While one connector is in use, the other is unavailable."""

    def status(self, connector):
        others = (each for each in self.connectors.values() if each is not connector)
        is_busy = any(each.outlet.is_plugged or each.transaction for each in others)
        return "Unavailable" if is_busy else super().status(connector)

    def refresh(self, *_):
        super().refresh()


def report_second_plug(station, word):
    status = {"connectorStatus": word, "evseId": 1, "connectorId": 2}
    station.link.send("StatusNotification", status | {"timestamp": station.time.now()})


@visit(usual=4, drivers=["ocpp201"])
@pytest.mark.parametrize("before", ["Available", "Faulted"])
async def test_status_of_an_unused_second_plug_does_not_affect_a_charge(site, before):
    await site.charger(kw=50)
    report_second_plug(site.station, before)
    await wait(MINUTE)
    driver = await site.driver(kw=50)
    await driver.start()
    for word in ("Faulted", "Unavailable", "Occupied", "Available", "Faulted"):
        report_second_plug(site.station, word)
        await driver.draw(50, MINUTE)
    await driver.leave()
    assert site.agent.trade.overview.faults == {}


@visit(usual=4, drivers=["ocpp16"])
async def test_alert_advises_a_fallback_power_for_a_station_that_is_unavailable_at_a_zero_limit(
    site,
):
    await site.charger(kw=150, habit=NeedsFreePower)
    await wait(MINUTE)
    assert "fallback_w" in site.agent.trade.overview.faults["1"]


@visit(usual=4, drivers=["ocpp16", "ocpp201"])
async def test_a_station_that_serves_one_connector_at_a_time_raises_no_alert(site):
    await site.charger(kw=50, outlets=2, site_kw=50, habit=OneAtATime)
    driver, second = await site.driver(kw=50), await site.driver(kw=50)
    overview = site.agent.trade.overview
    await driver.start()
    await driver.draw(50, MINUTE)
    await second.scan(f"/at/{site.name}/2")
    assert "in use" in second.phone.text
    assert overview.faults == {}

    await driver.leave()
    await wait(MINUTE)
    assert overview.status["outlets"] == {"1": "free", "2": "free"}


@pytest.mark.parametrize("breaks_after_s", [None, 300])
@visit(usual=4, drivers=["ocpp16"])
async def test_a_broken_connector_beside_a_busy_one_raises_an_alert(site, breaks_after_s):
    await site.charger(kw=11, outlets=2)
    driver = await site.driver()
    if breaks_after_s:
        await driver.start()
        await wait(breaks_after_s)
    site.station.make_available([site.station.connectors[2]], is_available=False)
    await wait(MINUTE)
    await driver.plug()
    await wait(MINUTE)
    assert "tangleway site resume" in site.agent.trade.overview.faults["2"]
