"""Energy that flows while a wallbox stops is on its own car's next bill, never on a stranger's."""

from unittest import mock

import msgspec

from tests.support.chargers import mqtt_site as site
from tests.support.chargers.virtual_site import ROUNDING_WH, site_scenario

STOPS_S = 10.0
"""How long the contactor takes to open. [s]"""

LATE_WH = site.POWERS_W["goe"] * STOPS_S / 3_600


def stop_late(bench):
    outlet = bench.charger.outlet
    switch, timers = outlet.switch, []

    def switch_late(*, on):
        if on or not outlet.is_closed:
            timers.clear()
            switch(on=on)
        elif not timers:
            timers.append(True)
            outlet.after(STOPS_S, lambda: timers and switch(on=False))

    outlet.switch = switch_late


def test_next_buyer_does_not_pay_for_the_previous_cars_overrun_energy():
    """The second car is slow, so that there would be time to bill more than it gets."""

    async def scenario(bench):
        stop_late(bench)
        await site.plug_in(bench)
        await bench.flowed(100 + LATE_WH - 1)
        await bench.clock.sleep(10)
        await bench.do("unplug")
        await bench.clock.sleep(100)
        before_wh = bench.delivered_wh
        await bench.do("plug 4200")
        await bench.flowed(before_wh + 1)
        await bench.until(lambda: not bench.driver.wanted_w)
        bench.second_wh = bench.delivered_wh - before_wh

    bench = site.play("goe", scenario, wanted_wh=100, slice_wh=500, cars=(0, 170))
    assert [wh for _, wh, _ in bench.sold.ends] == [100, 100], bench.told()
    assert bench.second_wh >= 100 - ROUNDING_WH, bench.told()


def scenario_of_orders(*arguments, **options):
    """Return a scenario whose car orders twelve times, with a pause in which the power stops."""
    scenario = msgspec.to_builtins(site_scenario(*arguments, **options))
    (car,) = scenario["vehicle"]
    drive, charge = car["itinerary"]
    waits = [drive | {"depart_s": 30 * number} for number in range(1, 13)]
    car["itinerary"] = [step for wait in waits for step in (wait, charge)]
    return msgspec.convert(scenario, type(site_scenario(*arguments, **options)))


def test_many_tiny_orders_do_not_accumulate_free_overrun_energy():
    async def scenario(bench):
        stop_late(bench)
        await site.plug_in(bench)

    with mock.patch.object(site, "site_scenario", scenario_of_orders):
        bench = site.play("goe", scenario, wanted_wh=2, limit_s=600.0)
    assert len(bench.sold.ends) == 12, bench.told()
    assert bench.delivered_wh - bench.sold.wh <= 1.5 * LATE_WH, bench.told()
