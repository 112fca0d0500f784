"""An evcc that is running, but no longer controls its wallbox.

Its `core/site.go` skips a loadpoint's turn while the grid meter fails; users report that in evcc's
issues 14248, 15733 and 33395.
"""

import asyncio

import pytest

from tangleway.lab.fakes.evcc import FakeEvcc, encode
from tests.support.chargers.mqtt_site import play, plug_in

pytestmark = pytest.mark.heavy


class FailingEvcc(FakeEvcc):
    has_grid_meter = True
    can_sync = True
    """Whether the wallbox answers the last question of a turn, after that for its cable."""

    async def _take_turn(self):
        if not self.has_grid_meter:
            await self._publish(chargePower=encode(self.outlet.power_w))
        elif not self.can_sync:
            await self._publish(**self._meter_values(0), connected="false")
        else:
            await super()._take_turn()


def sell(script, *, cars=(0,), limit_s=900, **fake):
    """Play a sale; the bench's `alerts` have the first and last time of each text."""

    async def watched(bench):
        bench.alerts = {}
        task = asyncio.create_task(script(bench))
        try:
            while not task.done() or task.result() is None:
                await bench.clock.sleep(1)
                now_s = bench.world.loop.time()
                for text in bench.backend.overview.faults.of("odd"):
                    bench.alerts[text] = bench.alerts.get(text, (now_s,))[0], now_s
        finally:
            task.cancel()

    fake |= {"beat": "30", "default_mode": "off"}
    sale = {"wanted_wh": 1_000, "slice_wh": 0, "cars": cars, "limit_s": limit_s}
    return play("evcc", watched, habit=FailingEvcc, fake=fake, **sale)


@pytest.mark.alerts("evcc-no-control")
@pytest.mark.parametrize("loadpoints", [1, 3])
def test_failed_grid_meter_raises_an_alert_that_names_the_wallboxes_switch(loadpoints):
    async def script(bench):
        await plug_in(bench)
        await bench.flowed(400)
        bench.charger.has_grid_meter, bench.failed_s = False, bench.world.loop.time()
        await bench.clock.sleep(600)
        bench.charger.has_grid_meter = True

    bench = sell(script, limit_s=1_200, loadpoints=str(loadpoints))
    during = {text: it for text, it in bench.alerts.items() if it[0] < bench.failed_s + 600}
    for text in during:
        assert text.kind == "evcc-no-control"
        assert text.cause.startswith("evcc confirms commands, but applies none")
        assert text.remedy.endswith("only the wallbox's own switch stops the power now")
    times_s = [at_s - bench.failed_s for each in during.values() for at_s in each]
    assert min(times_s) < 130 < 595 < max(times_s)
    assert not bench.left_w


@pytest.mark.parametrize("trouble", ["fault", "no last answer"])
def test_idle_wallbox_that_evcc_has_lost_is_not_for_sale_until_it_is_back(trouble):
    async def script(bench):
        evcc = bench.charger
        await bench.clock.sleep(35)
        if trouble == "fault":
            evcc.outlet.break_down()
        evcc.can_sync = trouble == "fault"
        await bench.clock.sleep(200)
        assert "cannot read the wallbox" in bench.backend.site.outlets["odd"].fault
        evcc.outlet.repair()
        evcc.can_sync = True
        await bench.clock.sleep(70)
        await bench.plug()

    bench = sell(script, cars=(300,))
    assert [first_s < 160 and last_s < 275 for first_s, last_s in bench.alerts.values()] == [True]
    assert bench.sold.wh == 1_000


def test_healthy_evcc_with_many_loadpoints_raises_no_alert_after_an_outage():
    async def script(bench):
        await bench.clock.sleep(200)
        bench.charger.link.allow(False)
        await bench.clock.sleep(600)
        bench.charger.link.allow(True)
        await bench.clock.sleep(410)
        await bench.plug()

    bench = sell(script, cars=(1_200,), limit_s=1_900, loadpoints="5", loadpoint="1")
    assert not [each for each in bench.alerts if "own switch" in each.remedy]
    assert bench.sold.wh == 1_000
