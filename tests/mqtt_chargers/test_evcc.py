"""Cars charge at a wallbox of evcc: it acts late, and what its meter shows is sold."""

import pytest

from charger_agent.drivers import unconfirmed_w
from tangleway.capacity import CapacitySource
from tangleway.lab.fakes.evcc import FakeEvcc
from tangleway.runtime.links.broker_refusals import BrokerRefusals
from tests.support.chargers.mqtt_site import POWERS_W, play, plug_in
from tests.support.shares import slow_after

INTERVAL = {"beat": "4"}
"""evcc's interval. [s]"""


def sell(script=None, *, habit=None, **options):
    """Play a sale of 1 kWh in the slices that follow from the interval."""
    return play(
        "evcc",
        script,
        habit=habit,
        wanted_wh=1_000,
        slice_wh=0,
        limit_s=900,
        fake=INTERVAL | options,
        interval_s=10,
    )


def test_a_session_is_delivered_and_paid():
    """The owner is warned that nothing stops the power if the agent fails."""
    bench = sell()
    bench.check(risk_wh=200)
    assert len(bench.sold.ends) == 1
    assert "nothing stops the power if the agent fails" in bench.log[0][2]["event"]


def test_sale_works_if_the_broker_denies_the_energy_limit_topic(monkeypatch):
    """Access rules that were written for an earlier release do not name that topic."""
    publish = BrokerRefusals.publish

    async def refuse_limit(self, client, topic, payload, **options):
        if topic.endswith("limitEnergy/set"):
            return "not authorized"
        return await publish(self, client, topic, payload, **options)

    monkeypatch.setattr(BrokerRefusals, "publish", refuse_limit)
    bench = sell()
    bench.check(risk_wh=200)
    assert len(bench.sold.ends) == 1


def test_nothing_is_sold_if_evcc_reports_no_total_energy_reading():
    """Power that evcc makes up from the current is not billed."""
    bench = sell(total="false")
    assert bench.sold.paid == bench.delivered_wh == 0
    assert "evcc reports no total energy" in str(bench.log)


def test_changing_the_mode_in_evcc_ends_the_sale_and_delivered_energy_is_paid():

    async def meddle(bench):
        await plug_in(bench)
        await bench.flowed(300)
        await bench.charger._handle_message("evcc/loadpoints/1/mode/set", b"pv")

    bench = sell(meddle)
    assert bench.sold.ends[0][2] == "the charger has ended the session: local"
    assert bench.sold.paid == bench.sold.billed > 0
    assert bench.charger.settings["mode"] == "pv"


def test_lowered_limit_frees_site_power_only_once_the_wallbox_has_applied_it():
    """The limit is confirmed at once, but evcc passes it on with its next interval."""
    flowed_w, free_w = [], []

    async def lower(bench):
        await plug_in(bench)
        await bench.flowed(100)
        bench.backend.power.capacity.set(CapacitySource.OPERATOR, 5_000)
        await bench.until(lambda: bench.backend.power.limits_w["odd"] <= 5_000, 10)
        for _ in range(60):
            counts_w = max(bench.backend.power.limits_w["odd"], unconfirmed_w(bench.driver))
            flowed_w.append(bench.charger.outlet.power_w - counts_w)
            free_w.append(POWERS_W["evcc"] - counts_w)
            await bench.clock.sleep(0.5)

    sell(lower)
    assert max(flowed_w) <= 0
    assert free_w[0] == 0
    assert free_w[-1] >= POWERS_W["evcc"] - 5_000


class Meddler(FakeEvcc):
    """Home Assistant writes 6 A once."""

    has_meddled = False

    async def _run_interval(self):
        if self.outlet.session_wh > 200 and not self.has_meddled:
            self.has_meddled = True
            await self._handle_message("evcc/loadpoints/1/maxCurrent/set", b"6")
        await super()._run_interval()


def test_current_changed_by_another_program_is_restored():
    """It is noticed in evcc's next message, and the car goes on as it was sold to."""
    bench = sell(habit=Meddler)
    bench.check(risk_wh=200)
    assert bench.charger.settings["maxCurrent"] == "16"


# --- evcc with its usual interval, and the habits of its source

INTERVAL_WH = 92
"""What flows in evcc's usual interval of 30 s; a slice has four of them. [Wh]"""


def sell_slowly(script=None, *, cars=(0,), wanted_wh=700, habit=None, **options):
    """Play a sale at an evcc with four loadpoints, of which the first is sold."""
    return play(
        "evcc",
        script,
        habit=habit,
        wanted_wh=wanted_wh,
        slice_wh=0,
        cars=cars,
        limit_s=2_000,
        fake={"beat": "30", "loadpoints": "4"} | options,
    )


def check_one_sale(bench, *, risk_wh=INTERVAL_WH + 15):
    bench.check(risk_wh=risk_wh)
    assert len(bench.sold.ends) == 1, bench.told()


def test_sale_completes_in_one_session_at_an_evcc_with_four_loadpoints():
    check_one_sale(sell_slowly())


@pytest.mark.parametrize(("event", "default_mode"), [("reboot", ""), ("crash", "pv")])
def test_sale_continues_after_evcc_reboots_or_crashes(event, default_mode):
    async def restart(bench):
        await plug_in(bench)
        await bench.flowed(300)
        await bench.do(event)

    bench = sell_slowly(restart, default_mode=default_mode, restart_s="45")
    check_one_sale(bench, risk_wh=2 * INTERVAL_WH)


def test_sale_survives_a_long_evcc_restart_that_resets_its_session_energy():
    async def restart(bench):
        await plug_in(bench)
        await bench.flowed(300)
        await bench.do("crash")

    bench = sell_slowly(restart, wanted_wh=1_400, restart_s="200")
    check_one_sale(bench, risk_wh=2 * INTERVAL_WH)


@pytest.mark.parametrize("mode", ["pv", "off"])
def test_sale_survives_evcc_switching_to_a_recognised_cars_default_mode(mode):
    check_one_sale(sell_slowly(car_known_after="6", car_mode=mode, car_percent="40"))


def test_evccs_default_pv_mode_gives_no_free_energy_and_blocks_no_sale():
    async def two_cars(bench):
        await plug_in(bench)
        await bench.flowed(400)
        await bench.clock.sleep(60)
        await bench.do("unplug")
        await bench.clock.sleep(150)
        before_wh = bench.delivered_wh
        await bench.plug()
        await bench.clock.sleep(150)
        assert bench.delivered_wh == before_wh

    bench = sell_slowly(two_cars, cars=(0, 600), wanted_wh=400, default_mode="pv", sun_a="16")
    bench.check(wanted_wh=800, risk_wh=2 * INTERVAL_WH + 10)
    assert len(bench.sold.ends) == 2
    assert "set the loadpoint's default mode to off" in str(bench.log)


class WithheldMinimum(FakeEvcc):
    """Its minimum current does not reach the driver."""

    async def _publish(self, **values):
        await super()._publish(**{k: v for k, v in values.items() if "minc" not in k.lower()})


@pytest.mark.parametrize(
    "options",
    slow_after(
        2,
        [
            {"min_current": "8"},
            {"min_current": "8", "habit": WithheldMinimum},
            {"car_min_current": "8", "car_known_after": "7"},
        ],
    ),
    ids=["loadpoint", "withheld", "car"],
)
def test_a_current_below_the_minimum_pauses_the_sale(options):
    async def lower(bench):
        await plug_in(bench)
        await bench.flowed(100)
        bench.backend.power.capacity.set(CapacitySource.OPERATOR, 5_000)
        assert await bench.until(lambda: not bench.charger.outlet.power_w, 200)
        await bench.clock.sleep(330)  # longer than a car may pause
        assert not bench.charger.outlet.power_w
        bench.backend.power.capacity.set(CapacitySource.OPERATOR, 20_000)

    check_one_sale(sell_slowly(lower, **options))


def test_minimum_current_above_the_outlets_rating_is_logged_before_a_sale():
    bench = play("evcc", cars=(100,), limit_s=10, power_w=5_520, fake={"min_current": "10"})
    assert "lower minCurrent in evcc" in str(bench.log)


def test_reduced_power_limit_reaches_the_wallbox_within_three_seconds():
    async def lower(bench):
        await plug_in(bench)
        await bench.flowed(100)
        bench.backend.power.capacity.set(CapacitySource.OPERATOR, 5_000)
        assert await bench.until(lambda: bench.charger.outlet.power_w <= 5_000, 3)

    check_one_sale(sell_slowly(lower, wanted_wh=400))


def test_evcc_stops_by_itself_if_the_agent_fails():
    async def fail(bench):
        await plug_in(bench)
        await bench.flowed(300)
        await bench.restart(400)
        assert not bench.charger.outlet.power_w
        assert bench.delivered_wh <= 300 + 4.5 * INTERVAL_WH

    bench = sell_slowly(fail, loadpoints="1")
    assert bench.sold.wh <= bench.delivered_wh


def test_next_buyer_does_not_pay_for_energy_that_the_owner_charged():
    """The buyer's car is slow, so that there would be time to bill more than it gets."""

    async def owner_first(bench):
        await plug_in(bench)
        await bench.driver.meter()
        await bench.clock.sleep(10)
        await bench.charger._handle_message("evcc/loadpoints/1/mode/set", b"now")
        await bench.flowed(200)
        await bench.charger._handle_message("evcc/loadpoints/1/mode/set", b"off")
        bench.first_wh = bench.charger.outlet.energy_wh
        await bench.do("plug 4000")

    check_one_sale(sell_slowly(owner_first, cars=(150,), wanted_wh=400))
