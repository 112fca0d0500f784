"""Stations that charge without their limits after a power cut, until they reach the site."""

import pytest

from tests.ordinary.sites import one_driver
from tests.ordinary.sites.judge import findings
from tests.ordinary.sites.plan import AMPERE_W, Device, Plan, Stay, Trouble
from tests.ordinary.sites.scripted import site
from tests.ordinary.sites.stage import play
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

MICROOCPP = ("microocpp",)
UNKNOWN = ("other make", *MICROOCPP)


def power_cut(outlets, at_s):
    """The stations are back after 30 s, and their network two minutes later."""
    kinds = (("reboot", 30, True), ("link down", 150, False))
    return [Trouble(kind, each, at_s, *rest) for each in outlets for kind, *rest in kinds]


def highest_a(record, from_s, to_s):
    totals_w = (sum(it.power_w(s) for it in record.traces.values()) for s in range(from_s, to_s))
    return round(max(totals_w) / AMPERE_W)


def test_microocpp_stations_take_turns_so_that_a_power_cut_overloads_nothing():
    stays = [Stay(each, 20 * each) for each in (1, 2, 3)]
    troubles = power_cut((1, 2, 3), 200)
    plan = site("ocpp16", *stays, troubles=troubles, outlet_a=32, site_a=32, habits=MICROOCPP)
    record = play(plan)
    assert highest_a(record, 0, 590) == 32
    assert {each.cause for each in findings(plan, record)} == {"takes turns"}
    assert record.earlier_alerts[180] == []


@pytest.mark.parametrize(("site_a", "amperes"), slow_after(1, [(40, [32, 8]), (36, [32, 0])]))
def test_neighbour_gets_only_what_the_rating_of_a_microocpp_station_leaves(site_a, amperes):
    stays = Stay(1, 0), Stay(2, 20)
    troubles = power_cut((1,), 200)
    for each in troubles:
        each.variant = True  # The site does not notice that the link is down.
    plan = site("ocpp16", *stays, troubles=troubles, outlet_a=32, site_a=site_a)
    plan.devices[1] = Device(habits=MICROOCPP)
    record = play(plan)
    assert [round(each.power_w(199) / AMPERE_W) for each in record.traces.values()] == amperes
    assert highest_a(record, 0, 590) == sum(amperes)
    assert {each.cause for each in findings(plan, record)} <= {"takes turns"}


@pytest.mark.parametrize(("habits", "first_a"), slow_after(1, [(UNKNOWN, 64), ((), 32)]))
def test_register_that_rose_too_much_across_a_boot_is_remembered_across_a_restart(habits, first_a):
    troubles = [*power_cut((1, 2), 240), Trouble("site restart", 1, 480, 20, variant=True)]
    troubles += power_cut((1, 2), 600)
    stays = Stay(1, 0), Stay(2, 20)
    plan = site("ocpp16", *stays, troubles=troubles, outlet_a=32, site_a=32, habits=habits, for_s=9)
    record = play(plan)
    assert [highest_a(record, 240, 400), highest_a(record, 600, 750)] == [first_a, 32]
    assert ("waits its turn" in str(record.shown[540])) is bool(habits)


@pytest.mark.alerts("outlet-too-large")
def test_microocpp_outlet_that_would_overload_the_site_alone_sells_once_it_is_limited():
    async def steps(stage):
        assert "limit the current in the device, lower power_w_max" in await stage.alerts()
        stage.plug_in()
        await stage.person.scan(f"/at/{stage.site.name}/1")
        await wait(30)
        assert not stage.person.phone.button("charge for up to")

    async def limited(stage):
        await stage.start_charge()

    for outlet_a, play_steps in ((32, steps), (20, limited)):
        plan = Plan("ocpp16", outlet_a, 20, {1: Device(habits=MICROOCPP), 2: Device()})
        one_driver.play(play_steps, "ocpp16", plan=plan)
