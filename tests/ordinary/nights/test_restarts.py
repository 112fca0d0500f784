"""A restart of the site or a power cut changes no bill of a car that is known to have stayed."""

import pytest

from tangleway.runtime import end_tasks
from tests.ordinary.nights.garage import play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


def test_car_that_waits_for_cheap_hours_gets_no_power_at_a_restart():
    stay = Stay(1, "visitor", 21, 22, 10, ready=31, named_kwh=0)

    async def restart(garage):
        await garage.until(21.5)
        await end_tasks(garage.kiosk_task, garage.seller_task)
        await wait(20)
        await garage._start()

    cable = play(Night([stay], outlets=1), beside=restart)[stay].cable
    assert any(each.drawn_a for each in cable), "it has had its trial"
    assert not any(each.offered_a for each in cable if each.hour > 21.2)


def test_after_a_power_cut_only_the_car_without_data_of_its_own_charges_for_free():
    stays = [Stay(1, "agent", 10, 12, 15), Stay(2, "visitor", 10, 12, 15)]
    night = Night(stays, (Outage(10.4, "restart", 20, (1, 2)),), site_a=32, outlets=2)
    outcomes = play(night)
    assert failures(night, outcomes) == []
    assert [round(outcomes[each].given_kwh / 10) for each in stays] == [0, 1]
