"""A site tests its suspicions again: faults, refused starts, and saved forms of limit."""

from unittest.mock import patch

import pytest

from tests.visits.habit_stage import alerts_of, arrive, having
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


async def ground_fault(site, for_s):
    site.station.break_down(1)
    await wait(for_s)
    site.station.repair(1)
    await wait(MINUTE)


@visit(usual=4, drivers=["ocpp16", "ocpp201"], checked="ocpp201")
@pytest.mark.alerts("electrical-fault")
async def test_charge_resumes_after_one_ground_fault_but_a_second_needs_staff(site):
    await site.charger(kw=11)
    driver = await arrive(site, 1)
    await wait(30)
    await ground_fault(site, 40)
    assert (driver.outlet.power_w, alerts_of(site)) == (11_000, {})

    await ground_fault(site, 40)
    assert driver.outlet.power_w == 0
    assert "the second with this cable" in alerts_of(site)["1"]

    site.agent.trade.power.suspicions.forget("1")
    await wait(10)
    await arrive(site, 1, is_plugged=True)
    await wait(20)
    assert (driver.outlet.power_w, alerts_of(site)) == (11_000, {})


@visit(usual=4, drivers=["ocpp16"])
async def test_charge_resumes_after_a_fault_of_over_15_minutes_with_a_notice_on_the_page(site):
    await site.charger(kw=11)
    driver = await arrive(site, 1)
    await wait(30)
    await ground_fault(site, 16 * MINUTE)
    assert "could not see your cable" in await driver.phone.open()
    assert driver.outlet.power_w == 11_000


@visit(usual=4, drivers=["ocpp16"])
async def test_a_refused_start_is_tried_again_with_the_same_cable(site):
    await site.charger(kw=11)
    site.station.plug_in(1, 11_000)
    with patch.object(site.station, "start", return_value={"status": "Rejected"}):
        driver = await arrive(site, 1, is_plugged=True)
        await wait(30)
        assert "Rejected" in alerts_of(site)["1"]
    await wait(MINUTE)
    assert (driver.outlet.power_w, alerts_of(site)) == (11_000, {})


@pytest.mark.parametrize(
    ("habit", "saved", "way"),
    [("", 7, 0), ("ignores_tx_profile", 1, 1), ("ignores_absolute", 0, 4)],
    ids=["saved without need", "saved with need", "found"],
)
@visit(usual=4, drivers=["ocpp16"])
async def test_learned_charging_profile_workaround_is_kept_only_if_the_standard_profile_fails(
    site, habit, saved, way
):
    await site.charger(kw=11, habit=having(habit))
    quirks = site.agent.trade.drivers["1"]._station.learned_quirks
    await quirks.learn(way=saved, is_way_proven=bool(saved))
    driver = await arrive(site, 1)
    await wait(4 * MINUTE)
    assert (quirks.known.way, quirks.known.is_way_confirmed) == (way, bool(way))
    assert driver.outlet.power_w == 11_000
