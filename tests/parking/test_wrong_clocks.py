"""A clock that is wrong keeps nobody inside, and costs nobody an overstay."""

import pytest

from tests.parking.bench import HOUR, car, play

SOON_S = 15.0
"""How long a car may wait before the way out: an answer that is lost is waited for once. [s]"""


@pytest.mark.parametrize("name", ["square", "anna"])
@pytest.mark.parametrize("ahead_s", [-600, 7_200])
@pytest.mark.parametrize("wrong_from_s", [10, 29])
def test_car_leaves_and_pays_correctly_if_a_clock_is_set_wrong_while_it_parks(
    name, ahead_s, wrong_from_s
):

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(wrong_from_s)
        bench.world.process(name).clock.offset_us = ahead_s * 1_000_000
        await bench.sleep(120)
        bench.world.process(name).clock.offset_us = 0

    bench = play(car("anna", 30), script=scenario)
    bench.check()
    assert bench.exits[0] - bench.entries[0] == pytest.approx(30, abs=SOON_S)
    assert sum(bench.bills) == pytest.approx(HOUR * 30 / 3_600, abs=HOUR * SOON_S / 3_600)


@pytest.mark.parametrize("ahead_s", [-3_600, 3_600])
def test_car_can_leave_if_the_car_park_restarts_with_a_wrong_clock(ahead_s):
    """After a power cut, a small computer may not know the time."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(10)
        await bench.site.crash()
        bench.site.clock.offset_us = ahead_s * 1_000_000
        await bench.sleep(5)
        bench.site.start()
        await bench.sleep(120)
        bench.site.clock.offset_us = 0

    bench = play(car("anna", 30), script=scenario)
    bench.check()
    assert bench.exits[0] - bench.entries[0] == pytest.approx(30, abs=SOON_S)
    assert sum(bench.bills) == pytest.approx(HOUR * 30 / 3_600, abs=HOUR * SOON_S / 3_600)
