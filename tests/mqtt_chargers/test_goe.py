"""go-e chargers as their owners know them: whatever the firmware tells, what flowed is sold.

Numbers of issues are those of goecharger/go-eCharger-API-v2, unless another place is named.
"""

import pytest

from charger_agent.drivers import unconfirmed_w
from tangleway.lab.fakes.goe import FakeGoe
from tests.support.chargers.mqtt_site import PLUGGED_S, POWERS_W, play, plug_in


def test_a_session_is_delivered_and_paid():
    """A car gets what it came for, in one session, and pays for it."""
    bench = play("goe")
    bench.check(risk_wh=10)
    assert len(bench.sold.ends) == 1
    assert not bench.log


def test_charge_started_by_rfid_card_counts_against_the_sites_power():
    """The site has sold nothing there, and other outlets must not get that power as well."""
    seen = []

    async def by_card(bench):
        await bench.clock.sleep(PLUGGED_S)
        await bench.plug()
        await bench.do("card", "app neutral")
        await bench.until(lambda: unconfirmed_w(bench.driver), 60)
        seen.append((unconfirmed_w(bench.driver), bench.charger.outlet.power_w))

    play("goe", by_card, cars=(300,), limit_s=90)
    assert seen == [(POWERS_W["goe"], POWERS_W["goe"])]


class SwitchingPhases(FakeGoe):
    """A change of phases stops the power for a while, and looks like a cable that was pulled.

    `car` says idle or complete (issues 121, 144, 248), `wh` begins anew (198), and the transaction
    may have to begin again (evcc-io/evcc issue 10215).
    """

    pause_s, car, status = 10.0, 1, 23
    forgets = False

    def __init__(self, setup):
        super().__init__(setup)
        self._keys["psm"] = self.phases = 1
        self.until_s = 0.0

    def _write(self, key, payload):
        text = super()._write(key, payload)
        if self._keys["psm"] != self.phases and self.outlet.is_plugged:
            self.phases = self._keys["psm"]
            self.until_s = self._setup.clock.story_s() + self.pause_s
            if self.forgets:
                self._keys["trx"] = None
            self._update_simulation()
            self.outlet.after(self.pause_s, self.begin_anew)
        return text

    def begin_anew(self):
        """Count the energy of this car from 0."""
        self.outlet._plugged_at_w_us = self.outlet._energy_w_us
        self._set_energy_limit()
        self._update_simulation()

    @property
    def is_switching(self):
        """Whether it pauses."""
        return self._setup.clock.story_s() < getattr(self, "until_s", 0.0)

    def _update_simulation(self):
        super()._update_simulation()
        if self.is_switching:
            self.outlet.switch(on=False)

    def _read_keys(self):
        paused = {"car": self.car, "alw": False, "modelStatus": self.status}
        return super()._read_keys() | (paused if self.is_switching else {})


@pytest.mark.parametrize(
    "habits",
    [
        {},
        {"car": 4},
        {"forgets": True},
        {"car": 4, "status": 24, "pause_s": 45.0},
    ],
    ids=["idle", "complete", "begins again", "waits on"],
)
def test_phase_switching_does_not_end_the_sale(habits):
    """The car is still there, and goes on when the charger does."""
    bench = play("goe", habit=type("Switching", (SwitchingPhases,), habits))
    bench.check(risk_wh=10)
    assert len(bench.sold.ends) == 1


@pytest.mark.parametrize("after_s", [3, 25])
@pytest.mark.parametrize("habits", [{}, {"forgets": True}])
def test_unplugging_after_a_phase_switch_ends_the_sale(habits, after_s):
    """The next car has bought nothing, even if it comes only seconds later."""

    async def swap(bench):
        await plug_in(bench)
        await bench.until(lambda: bench.charger.until_s)
        await bench.clock.sleep(after_s)
        bench.first_got_wh = bench.delivered_wh
        await bench.do("unplug")
        await bench.clock.sleep(3)
        await bench.plug()

    bench = play("goe", swap, habit=type("Switching", (SwitchingPhases,), habits))
    bench.check(wanted_wh=0, risk_wh=10)
    (_, sold_wh, reason), *_ = bench.sold.ends
    assert sold_wh <= bench.first_got_wh
    assert reason.endswith("cable")


class ResettingRegister(FakeGoe):
    """`wh` begins anew now and then while a car charges (issue 198, firmware 57.1)."""

    async def publish_changes(self):
        if self.outlet.session_wh > 40:
            SwitchingPhases.begin_anew(self)
        await super().publish_changes()


class LateTotal(FakeGoe):
    """`eto` is told once a minute (marq24/ha-goecharger-api2 issue 17)."""

    reported_s, reported_wh = -60.0, 0

    def _read_keys(self):
        values, now_s = super()._read_keys(), self._setup.clock.story_s()
        if now_s - self.reported_s >= 60:
            self.reported_s, self.reported_wh = now_s, values["eto"]
        return values | {"eto": self.reported_wh}


class SmallTotal(FakeGoe):
    """`eto` counts a twentieth of what flows (issue 37, firmware 051.8)."""

    def _read_keys(self):
        values = super()._read_keys()
        return values | {"eto": values["eto"] // 20}


class CoarseTotal(FakeGoe):
    """`eto` counts whole kilowatt-hours, and turns in this session (API-v1 issue 48)."""

    def __init__(self, setup):
        super().__init__(setup)
        self.outlet.reset_register(4_950)

    def _read_keys(self):
        values = super()._read_keys()
        return values | {"eto": values["eto"] // 1_000 * 1_000}


class StuckRegister(FakeGoe):
    """`wh` does not move while a car charges (evcc-io/evcc issue 10452)."""

    def _read_keys(self):
        return super()._read_keys() | {"wh": 4_414.066}


NOTICED_WH = 13
"""What flows at 11 kW in four pulses: two for its state, two for its registers. Then it is off."""


@pytest.mark.parametrize(
    "habit", [ResettingRegister, LateTotal, SmallTotal, CoarseTotal, StuckRegister]
)
def test_energy_is_billed_correctly_if_one_of_the_two_registers_is_faulty(habit):
    """Firmware versions have broken each of them."""
    bench = play("goe", habit=habit)
    bench.check(risk_wh=15)
    assert bench.delivered_wh - bench.sold.wh <= NOTICED_WH, bench.told()


class ForcedInVain(FakeGoe):
    """`frc` is answered and does nothing (issue 306, firmware 60.3)."""

    def _write(self, key, payload):
        return "success" if key == "frc" else super()._write(key, payload)


def test_charger_that_ignores_the_stop_command_delivers_at_most_25_wh_unpaid():
    """The charger's energy limit ends the charge instead."""
    play("goe", habit=ForcedInVain).check(risk_wh=25)


def test_charger_ignoring_commands_after_a_broker_restart_costs_at_most_one_micropayment():
    """It still publishes its state (issue 315)."""

    class Deaf(FakeGoe):
        """It hears what it is told over its first connection alone."""

        greeted = 0

        async def _announce(self):
            self.greeted += 1
            await super()._announce()

        async def _handle_message(self, topic, payload):
            if self.greeted == 1:
                await super()._handle_message(topic, payload)

    async def restart(bench):
        await plug_in(bench)
        await bench.flowed(60)
        bench.broker.stop()
        await bench.clock.sleep(4)
        bench.broker.start()

    # The charge waits for its charger, and the car leaves after ten minutes.
    play("goe", restart, habit=Deaf, limit_s=1_000.0).check(wanted_wh=40)


def test_switching_to_eco_mode_in_the_app_does_not_stall_a_running_sale():

    class Eco(FakeGoe):
        """It waits for cheap energy while `lmo` is 4."""

        def _model_status(self):
            status = super()._model_status()
            return 17 if status == 15 and self._keys["lmo"] == 4 else status

    async def change(bench):
        await plug_in(bench)
        await bench.flowed(50)
        bench.charger._keys["lmo"] = 4
        bench.charger._update_simulation()

    play("goe", change, habit=Eco).check(risk_wh=15)


@pytest.mark.parametrize(("outage_s", "limit_s"), [(8, 900), (90, 30)])
def test_stop_in_the_app_during_an_outage_is_not_overwritten(outage_s, limit_s):
    """In the longer outage, the site itself pauses the charge."""
    stopped_wh = []

    async def stop_in_outage(bench):
        await plug_in(bench)
        await bench.flowed(50)
        bench.broker.stop()
        await bench.clock.sleep(4)
        await bench.do("app off")
        stopped_wh.append(bench.delivered_wh)
        await bench.clock.sleep(outage_s - 4)
        bench.broker.start()

    bench = play("goe", stop_in_outage, wanted_wh=1_500, slice_wh=1_000, limit_s=limit_s)
    assert bench.delivered_wh == pytest.approx(stopped_wh[0], abs=1)


def test_switching_off_in_the_app_ends_and_settles_the_sale():
    """The site switches by the same key, so it leaves that key alone while a car charges."""
    states = []

    class Watched(FakeGoe):
        """It notes how often it was switched."""

        async def _handle_message(self, topic, payload):
            if topic.endswith("/frc/set"):
                states.append(payload)
            await super()._handle_message(topic, payload)

    async def end(bench):
        await plug_in(bench)
        await bench.flowed(20)
        states.clear()
        await bench.flowed(60)
        assert not states
        await bench.do("app off")

    bench = play("goe", end, habit=Watched, wanted_wh=500, slice_wh=50, limit_s=60)
    state, sold_wh, reason = bench.sold.ends[0]
    assert (state, reason) == ("settled", "the charger has ended the session: local")
    assert bench.delivered_wh - 1 <= sold_wh == bench.sold.wh
    assert bench.sold.paid == bench.sold.billed
    assert not bench.left_w
