"""Chargers behind a broker when broker, Wi-Fi, agent and cars come and go."""

import pytest

from tests.support.chargers.mqtt_site import play, plug_in

KINDS = pytest.mark.parametrize("kind", ["openevse", "goe", "everest"])


async def in_session(bench):
    """Plug the car in, and wait until it has charged for a while."""
    await plug_in(bench)
    await bench.flowed(50)


@KINDS
def test_broker_restart_that_loses_retained_messages_does_not_end_the_sale(kind):
    """No limit or pause reaches the charger meanwhile."""

    async def restart(bench):
        await in_session(bench)
        bench.broker.stop()
        bench.broker.kept.clear()
        await bench.clock.sleep(3)
        bench.broker.start()

    bench = play(kind, restart)
    bench.check(risk_wh=20)
    assert len(bench.sold.ends) == 1


@KINDS
def test_repeated_short_disconnects_leave_at_most_25_wh_unpaid(kind):
    """The charger is offline for two seconds, again and again."""

    async def flap(bench):
        await in_session(bench)
        for _ in range(4):
            await bench.do("cut")
            await bench.clock.sleep(2)
            await bench.do("join")
            await bench.clock.sleep(7)

    play(kind, flap).check(risk_wh=25)


@KINDS
def test_car_swap_while_the_charger_is_offline_bills_only_delivered_energy(kind):

    async def swap(bench):
        await in_session(bench)
        await bench.do("cut", "unplug")
        await bench.clock.sleep(3)
        await bench.plug()
        await bench.clock.sleep(1)
        await bench.do("join")

    play(kind, swap).check(wanted_wh=40)


@pytest.mark.parametrize("is_power_cut", [False, True])
def test_everest_sale_completes_after_a_long_outage_or_power_cut(is_power_cut):
    """After a power cut, its car has a new session, which is no sign of another car."""

    async def stay_away(bench):
        await in_session(bench)
        await bench.do("cut")
        await bench.clock.sleep(90)
        await bench.do("reboot" if is_power_cut else "join")

    bench = play("everest", stay_away, wanted_wh=200)
    bench.check(risk_wh=25)
    assert [reason for *_, reason in bench.sold.ends] == ["the agreed energy is delivered"]
