"""OpenEVSE as its owners know it: whatever controller and gateway do, what flowed is sold.

Each habit names the thread that reports it, or the source that has it.
"""

import asyncio

import pytest

from tangleway.lab.fakes.openevse import FakeOpenEvse
from tests.support.chargers.memory_broker import delayed
from tests.support.chargers.mqtt_site import play, plug_in


def test_a_session_is_delivered_and_paid():
    """A car gets what it came for, in one session, and pays for it."""
    bench = play("openevse", phases=1)
    bench.check(risk_wh=5)
    assert len(bench.sold.ends) == 1
    assert not bench.log


class BusyController(FakeOpenEvse):
    """One question in four gets no answer: `mqtt.cpp` passes on `$OK` and `$NK` alone."""

    asked = 0

    async def _answer_rapi(self, command):
        self.asked += 1
        if self.asked % 4:
            await super()._answer_rapi(command)


def test_sale_completes_although_a_busy_controller_leaves_requests_unanswered():
    play("openevse", habit=BusyController).check(risk_wh=10)


class SharedController(FakeOpenEvse):
    """A home's automation asks it too, and all hear all answers (issue 164)."""

    others = ("$OK 15 0001^25", "$OK 0 -1^0C", "$OK 342 -2560 -2560^35", "$OK 6 32 15 15^17")

    async def run(self):
        async def ask():
            while True:
                for answer in self.others:
                    await self._setup.clock.sleep(0.15)
                    if self.link.is_up:
                        await self.link.publish(f"{self._setup.name}/rapi/out", answer)

        asking = asyncio.create_task(ask())
        try:
            await super().run()
        finally:
            asking.cancel()


def test_replies_to_other_clients_requests_are_ignored():
    """Currents, temperatures and limits are neither states nor energy."""
    play("openevse", habit=SharedController).check(risk_wh=5)


class RestartedController(FakeOpenEvse):
    """Its watchdog restarts the controller: the session's energy begins at 0, nobody is told."""

    lost_wh = 0.0

    async def _answer_rapi(self, command):
        if command != "$GU":
            await super()._answer_rapi(command)
            return
        counted_wh = self.outlet.session_wh
        if counted_wh > 60 and not self.lost_wh:
            self.lost_wh = counted_wh
        answer = f"$OK {int((counted_wh - self.lost_wh) * 3600)} 5000"
        await self.link.publish(f"{self._setup.name}/rapi/out", answer)


def test_energy_register_reset_mid_session_is_billed_in_one_sale():
    """Both parts are billed, in one session."""
    bench = play("openevse", habit=RestartedController)
    bench.check(risk_wh=10)
    assert len(bench.sold.ends) == 1


class SlowNetwork(FakeOpenEvse):
    """All that it says arrives after two seconds."""

    late_s = 2.0

    def __init__(self, setup):
        super().__init__(setup)
        self.link.publish = delayed(self.link, setup.clock, self.late_s)


def test_sale_completes_over_a_slow_network():
    """An energy limit that was reached meanwhile is lifted, and the car goes on."""
    play("openevse", habit=SlowNetwork, wanted_wh=300, slice_wh=250).check(risk_wh=10)


def test_car_may_be_plugged_in_after_the_purchase():
    """The driver buys from the seat, and plugs in half a minute later."""

    async def late(bench):
        await bench.clock.sleep(25)
        await bench.plug()

    bench = play("openevse", late)
    bench.check(risk_wh=5)
    assert len(bench.sold.ends) == 1


def test_a_car_that_never_plugs_in_pays_nothing():
    """After a minute the outlet is free again, and after ten the sale ends."""

    async def never(_bench):
        """Leave the cable where it is."""

    bench = play("openevse", never, limit_s=700)
    assert bench.sold.paid == bench.delivered_wh == 0
    assert bench.sold.ends[0][2] == "no cable was plugged in within 60 s"


def test_charge_resumes_after_another_program_disables_the_charger():
    """Home Assistant disables the charger on the same topic, so the claim is sent again."""

    async def meddle(bench):
        await plug_in(bench)
        await bench.flowed(60)
        bench.charger._update_claim(b'{"state":"disabled","auto_release":true}')
        bench.charger._update_simulation()
        await bench.charger._publish_document("claim")

    play("openevse", meddle).check(risk_wh=5)


def test_single_phase_car_counts_as_a_third_of_the_chargers_reported_power():
    """The rest of the connection's load is the building's."""
    drawn_w = []

    async def watch(bench):
        await plug_in(bench)
        await bench.flowed(20)
        for phases in (1, 3):
            bench.backend.site.outlets["odd"].expect_car(phases=phases, power_w=0)
            drawn_w.append((bench.backend.power.least_drawn_w, bench.charger.outlet.power_w))

    play("openevse", watch, power_w=22_080, car_w=7_360, phases=3)
    (one_w, real_w), (three_w, _) = drawn_w
    assert one_w == pytest.approx(real_w, rel=0.01)
    assert three_w == pytest.approx(3 * real_w, rel=0.01)
