"""Chargers with EVerest: clocks, meters and messages as they come, and sales that go on.

Built from EVerest/EVerest at aa8113f, as the fake is.
"""

import pytest

from tangleway.lab.fakes.everest import FakeEverest
from tests.support.chargers.memory_broker import delayed
from tests.support.chargers.mqtt_site import play, plug_in


def test_a_session_is_delivered_and_paid():
    """A car gets what it came for, in one session, and pays for it."""
    bench = play("everest")
    bench.check(risk_wh=5)
    assert len(bench.sold.ends) == 1


@pytest.mark.parametrize("clock_off", ["25", "-25"])
def test_limit_expiry_uses_the_chargers_clock(clock_off):
    """Limits last for seconds: by another clock they would be over at once, or last too long."""
    play("everest", fake={"clock_off": clock_off}).check(risk_wh=5)


class OldMeter(FakeEverest):
    """Its meter has a clock of its own, which was never set."""

    def _dataset(self):
        return super()._dataset() | {"timestamp": "2020-01-01T00:00:00.000Z"}


def test_sale_works_if_the_meters_clock_was_never_set():
    """EVerest ends limits by another clock."""
    play("everest", habit=OldMeter, has_clock=False).check(risk_wh=5)


def test_car_may_be_plugged_in_after_the_purchase():
    """The token comes first then, and the session is the same one."""

    async def late(bench):
        await bench.clock.sleep(25)
        await bench.plug()

    bench = play("everest", late)
    bench.check(risk_wh=5)
    assert len(bench.sold.ends) == 1


def test_transient_fault_does_not_end_the_sale():
    """EVerest pauses the transaction, and goes on by itself."""

    async def stumble(bench):
        await plug_in(bench)
        await bench.flowed(60)
        await bench.do("fault ground fault")
        await bench.clock.sleep(10)
        await bench.do("repair")

    bench = play("everest", stumble)
    bench.check(risk_wh=5)
    assert len(bench.sold.ends) == 1


def test_charge_resumes_after_an_agent_restart():
    """EVerest's transaction is the same: the car could begin no other before it was unplugged."""

    async def restart(bench):
        await plug_in(bench)
        await bench.flowed(60)
        await bench.restart(after_s=6)

    play("everest", restart, wanted_wh=200).check(risk_wh=20)


@pytest.mark.parametrize("is_same_car", [True, False])
def test_second_payer_can_charge_and_no_energy_flows_between_the_sales(monkeypatch, is_same_car):
    """The first payer may pay very little, and EVerest starts only once for each plug-in."""

    async def between_the_sales(bench):
        await plug_in(bench)
        await bench.clock.sleep(45)
        if not is_same_car:
            await bench.do("unplug")
            await bench.clock.sleep(5)
            await bench.plug()
        before_wh = bench.delivered_wh
        await bench.clock.sleep(30)
        assert bench.delivered_wh == before_wh > 0

    bench = play("everest", between_the_sales, cars=(0, 100))
    bench.check(wanted_wh=2 * bench.wanted_wh, risk_wh=15)
    assert len(bench.sold.ends) == 2


def test_sale_completes_over_a_slow_network():
    """Messages take a second, and limits last for ten."""

    class Slow(FakeEverest):
        """All that it says arrives later."""

        def __init__(self, setup):
            super().__init__(setup)
            self.link.publish = delayed(self.link, setup.clock, 1.0)

    play("everest", habit=Slow, wanted_wh=300, slice_wh=250).check(risk_wh=15)


def test_no_unpaid_energy_flows_after_the_driver_wrongly_sees_the_car_as_unplugged():
    """Its transaction does not continue with the site's token."""

    async def seem_to_leave(bench):
        await plug_in(bench)
        await bench.flowed(60)
        bench.driver._update_info(None)

    play("everest", seem_to_leave).check(wanted_wh=50, risk_wh=20)
