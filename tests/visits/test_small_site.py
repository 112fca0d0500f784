"""Ordinary evenings at a small connection, judged by the current at the cables."""

import pytest

from tests.support.processes.ocpp_central import central
from tests.support.shares import slow_after
from tests.visits.small_site import Fuse, arrive, get_habit, small_site
from tests.visits.stage import PROTOCOLS, visit
from tests.visits.virtual_time import MINUTE, wait, wait_until

in_both = visit(usual=4, drivers=["ocpp16", "ocpp201"])
in_16, in_201 = visit(usual=4, drivers=["ocpp16"]), visit(usual=4, drivers=["ocpp201"])
mostly_in_16 = visit(usual=4, drivers=["ocpp16", "ocpp201"], checked="ocpp16")
mostly_in_201 = visit(usual=4, drivers=["ocpp16", "ocpp201"], checked="ocpp201")


@in_16
async def test_car_with_a_start_timer_gets_power_although_two_full_cars_are_still_plugged_in(site):
    _, fuse = await small_site(site, outlets=3, site_kw=11)
    for outlet in (1, 2):
        await arrive(site, outlet, 11, needs_wh=400)
    third = await arrive(site, 3, 11.04, timer_s=10 * MINUTE)
    await wait(9 * MINUTE)
    assert fuse.amperes == [0, 0, 0]
    assert await wait_until(lambda: third.outlet.power_w, within_s=20 * MINUTE)
    assert await wait_until(lambda: fuse.amperes == [0, 0, 16], within_s=15 * MINUTE)
    fuse.check()


@in_201
async def test_offline_station_keeps_its_current_while_other_cars_share_the_rest_or_wait(site):
    stations, fuse = await small_site(site, outlets=4)
    for outlet in (1, 2):
        await arrive(site, outlet)
    stations[1].link.mute()
    await wait(2 * MINUTE)
    await arrive(site, 3)
    assert fuse.amperes == [16, 8, 8, 0]

    last = await arrive(site, 4)
    await wait(MINUTE)
    assert fuse.amperes == [16, 8, 8, 0]
    assert "when its turn comes" in await last.phone.open()
    assert await wait_until(lambda: last.outlet.power_w, within_s=15 * MINUTE)
    await wait(10)
    assert "when its turn comes" not in await last.phone.open()
    fuse.check()


@pytest.mark.parametrize("is_dead", slow_after(1, [True, False]))
@in_16
async def test_offline_station_falls_back_to_6_a_and_frees_capacity_for_the_next_car(site, is_dead):
    stations, fuse = await small_site(site, outlets=2)
    await arrive(site, 1)
    (stations[1].power_off if is_dead else stations[1].link.cut)()
    await wait(2 * MINUTE)
    second = await arrive(site, 2)
    assert await wait_until(lambda: second.outlet.power_w, within_s=35 * MINUTE)
    assert fuse.amperes == [0 if is_dead else 6, 26]
    if not is_dead:
        stations[1].link.restore()
        await wait(3 * MINUTE)
        assert fuse.amperes == [16, 16]
    fuse.check()


@in_201
async def test_limit_of_an_online_station_is_renewed_before_its_fallback_applies(site):
    stations, fuse = await small_site(site, outlets=2)
    await arrive(site, 1)
    writes = stations[1].writes
    await wait(35 * MINUTE)
    assert (fuse.offers_a, stations[1].writes - writes) == ({32}, 2)


@mostly_in_201
async def test_fast_car_gets_the_capacity_that_two_slow_cars_leave(site):
    _, fuse = await small_site(site, outlets=3)
    for outlet, kw in ((1, 2), (2, 2), (3, 22)):
        last = await arrive(site, outlet, kw)
    await wait(4 * MINUTE)
    assert last.outlet.power_w >= 13_000
    fuse.check()


@in_both
async def test_cars_authorised_by_the_upstream_csms_share_capacity_like_all_others(site):
    async with central(PROTOCOLS[site.driver_name]) as theirs:
        stations, fuse = await small_site(site, outlets=3, options={"forward": theirs.url})
        for outlet in (1, 2):
            stations[outlet].plug_in(1, 22_080)
            await wait(1)
            stations[outlet].tap(1, f"THEIRS{outlet}")
            await wait(30)
        assert fuse.amperes == [16, 16, 0]

        stations[1].plug_in(1, 0)
        await arrive(site, 3)
        await wait(4 * MINUTE)
        assert (fuse.amperes, fuse.alerts) == ([0, 16, 16], {})
        stations[2].unplug(1)
        await wait(30)
        assert fuse.amperes == [0, 0, 32]
        fuse.check()


@mostly_in_16
async def test_limits_hold_at_a_station_that_refuses_fractional_amperes_and_pauses_a_car(site):
    await site.charger(outlets=3, site_kw=22)
    station, fuse = site.station, Fuse(site, [site.station], site_kw=22)
    get_habit(station, refuses_tenths=True)
    first, second, third = [await site.driver(outlet, kw=22) for outlet in (1, 2, 3)]
    await first.start()
    await second.start()
    for rated_w, lasts_s in ((0, 20), (22_000, MINUTE)):
        second.outlet.rated_w = rated_w
        station.refresh()
        await wait(lasts_s)
    await third.start()
    assert sorted(fuse.amperes) == [10, 11, 11]
    fuse.check()


@in_both
async def test_station_that_rejects_a_lower_limit_keeps_its_transaction_and_default_profile(site):
    stations, fuse = await small_site(site, outlets=2)
    await arrive(site, 1)
    stations[1].install_profile = lambda *_: {"status": "Rejected"}
    await arrive(site, 2)
    await wait(2 * MINUTE)
    assert stations[1].connectors[1].transaction
    assert "1" in fuse.alerts
    assert sum(fuse.amperes) >= 16
    assert "TxDefaultProfile" in {each.purpose for each in stations[1].profiles}
    fuse.check()


@pytest.mark.alerts("limit-ignored", "car-held-up")
@mostly_in_201
async def test_station_that_exceeds_its_limit_but_not_the_site_fuse_is_reported_but_not_stopped(
    site,
):
    stations, fuse = await small_site(site, outlets=2)
    await arrive(site, 1)
    get_habit(stations[1], ignores_limits=True)
    await arrive(site, 2)
    await wait(3 * MINUTE)
    assert fuse.amperes == [32, 0]
    assert "draws more than its limit" in fuse.alerts["1"]

    stations[1].unplug(1)
    await wait(MINUTE)
    assert fuse.amperes == [0, 32]
    fuse.check()


@pytest.mark.parametrize("is_sold", [True, False])
@in_both
async def test_an_outlet_that_overloads_the_site_is_stopped(site, is_sold):
    async with central(PROTOCOLS[site.driver_name]) as theirs:
        stations, fuse = await small_site(
            site, outlets=2, site_kw=11, options={"forward": theirs.url}
        )
        await arrive(site, 2)
        if is_sold:
            await arrive(site, 1, 7.36, phases=1)
        else:
            stations[1].plug_in(1, 7_360, phases=1)
            stations[1].tap(1, "THEIRS")
            await wait(30)
        assert fuse.amperes == [8, 8]
        get_habit(stations[1], ignores_limits=True)
        stations[1].lose_limits(1)
        await wait(4 * MINUTE)
        assert fuse.amperes == [0, 16]
        assert "its charge was stopped" in fuse.alerts["1"]
        fuse.check(over_s=2 * MINUTE)


@pytest.mark.parametrize("is_reset", slow_after(1, [False, True]))
@in_both
async def test_charge_continues_in_the_same_session_after_the_station_reboots(site, is_reset):
    stations, fuse = await small_site(site, outlets=2)
    driver = await arrive(site, 1)
    seller = site.agent.trade
    sale = seller.site.outlets["1"].dialogue
    if is_reset:
        await seller.drivers["1"].staff_calls.reset(is_hard=False)
    else:
        stations[1].power_off()
        await wait(10)
        stations[1].power_on()
    await wait(2 * MINUTE)
    assert (fuse.amperes, seller.site.outlets["1"].dialogue) == ([32, 0], sale)
    await driver.leave()


@in_16
async def test_full_car_pays_the_idle_fee_while_its_capacity_goes_to_another_car(site):
    await site.charger(outlets=2, site_kw=22, blocking_fee=6)
    full, other = await site.driver(1, kw=22), await site.driver(2, kw=22)
    await full.start()
    await other.start()
    await full.draw(1, 4 * MINUTE)  # Only a car whose power has tapered off is known to be full.
    await full.draw(0, 12 * MINUTE)
    full.unplug()
    await full.check_price(full.got_wh / 1000 * full.price + 1.2, tolerance=0.1)


@in_16
async def test_car_that_stops_abruptly_pays_no_idle_fee_while_its_capacity_is_lent(site):
    """It may only have paused. It is offered power for its first three minutes."""
    await site.charger(outlets=2, site_kw=22, blocking_fee=6)
    resting, other = await site.driver(1, kw=22), await site.driver(2, kw=22)
    await resting.start()
    await other.start()
    await resting.draw(0, 12 * MINUTE)
    assert resting.outlet.limit_w == 0
    resting.unplug()
    await resting.check_price(resting.got_wh / 1000 * resting.price + 0.3, tolerance=0.1)
