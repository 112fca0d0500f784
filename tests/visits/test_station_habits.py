"""Cars of 11 kW on a connection of 11 kW, at a station with the habit of a real one."""

import pytest

from tangleway.alerts.alert import fault_alerts
from tangleway.lab.fakes.ocpp_profiles import MAXIMUM, Profile
from tests.support.shares import slow_after
from tests.visits.habit_stage import (
    Watch,
    alerts_of,
    arrive,
    having,
    overpaid,
    power_cut,
    record_requests,
)
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait

RESUMES = {"resumes": "true", "forgets_tx": "true"}
WAITS = "your car charges when its turn comes"


def reporting(**values):
    class Reports:
        def __init__(self, setup):
            super().__init__(setup)
            self.values |= values

    return Reports


class IgnoresRelative:
    def install_profile(self, number, request):
        is_relative = request["chargingProfileKind"] == "Relative"
        return {"status": "Accepted"} if is_relative else super().install_profile(number, request)


class IgnoresAll:
    def _read_profile(self, number, request, key=""):
        return None

    def install_profile(self, number, request):
        return {"status": "Accepted"}


class AlwaysCharging:
    def status(self, connector):
        return "Charging" if connector.transaction else super().status(connector)


class OwnTagsOnly:
    def start(self, *_, **__):
        return {"status": "Rejected"}


async def reconnect(site):
    site.station.link.drop()


async def long_outage(site):
    site.station.link.cut()
    await wait(19 * MINUTE)
    site.station.link.restore()


async def charge(site, habit, *, cars=2, meanwhile=None, minutes=4, timer_s=0, **station):
    """Let cars come two minutes apart, and check their bills; return the watch, alerts and cars."""
    await site.charger(kw=11, outlets=cars, site_kw=11, habit=habit, **station)
    seen, drivers = Watch(site), []
    for number in range(1, cars + 1):
        drivers.append(await arrive(site, number, timer_s=timer_s))
        await wait(2 * MINUTE if number < cars else 30)
    if meanwhile:
        await meanwhile(site)
    await wait(minutes * MINUTE)

    latest_w, pauses, alerts = seen.latest_w, seen.pauses, " ".join(alerts_of(site).values())
    for each in drivers:
        each.unplug()
    await wait(2 * MINUTE)
    for each in drivers:
        assert await overpaid(site, each, each.got_wh) == pytest.approx(0, abs=0.035)
    seen.end_w, seen.paused, seen.open_alerts, seen.drivers = latest_w, pauses, alerts, drivers
    return seen


async def check_shares(site, habit, *, overload_s=0, cars=2, **more):
    seen = await charge(site, habit, cars=cars, **more)
    assert min(seen.end_w) >= (4_000 if cars > 1 else 10_000)
    assert (seen.open_alerts, WAITS in seen.drivers[-1].offer) == ("", False)
    assert seen.overload_s <= overload_s
    assert seen.paused <= 4


SHARING = {
    "none": (having(), {}),
    "none, power cut": (having(**RESUMES), {"meanwhile": power_cut}),
    "no_relative, power cut": (having("no_relative", **RESUMES), {"meanwhile": power_cut}),
    "watts only": (having(unit="W"), {}),
    "empty feature list": (having("", reporting(SupportedFeatureProfiles="")), {}),
    "full_after_pause": (having("full_after_pause"), {"overload_s": 20}),
    "reboots_on_measurands": (having("reboots_on_measurands"), {"cars": 1, "meanwhile": reconnect}),
    "19 minutes offline": (having(), {"cars": 1, "meanwhile": long_outage}),
    "a value a minute": (having(), {"every_s": 60}),
} | {
    habits: (having(habits), {})
    for habits in (
        "level_zero", "no_relative", "no_absolute", "ignores_absolute", "no_tx_profile",
        "ignores_tx_profile", "hidden_watts", "current_steps", "stops_at_zero", "least_6a",
        "unlisted_smart_charging", "spaced_features", "lower_case_keys", "few_measurands",
        "few_measurands,quoted_measurands", "drops_on_availability", "no_boot", "no_vendor",
        "values_on_request", "neutral_currents", "level_zero,hidden_watts,ignores_tx_profile",
        "level_zero,least_6a,unlisted_smart_charging",
    )
}  # fmt: skip


@pytest.mark.parametrize("name", slow_after(3, SHARING))
@visit(usual=4, drivers=["ocpp16"])
async def test_cars_get_fair_power_shares_despite_each_station_quirk(site, name):
    habit, more = SHARING[name]
    await check_shares(site, habit, **more)


@pytest.mark.parametrize("habits", slow_after(1, ["drops_while_suspended", "", "level_zero"]))
@visit(usual=4, drivers=["ocpp201"])
async def test_cars_that_start_slowly_get_fair_power_shares(site, habits):
    await check_shares(site, having(habits), timer_s=8)


@pytest.mark.parametrize(
    ("habits", "advice"),
    [("no_profiles", "install newer firmware"), ("no_default", "lower power_w_max")],
)
@visit(usual=4, drivers=["ocpp16", "ocpp201"])
async def test_second_car_waits_if_the_station_would_charge_unlimited_after_a_power_cut(
    site, habits, advice
):
    seen = await charge(site, having(habits, **RESUMES), meanwhile=power_cut)
    assert (seen.end_w, seen.overload_s) == ([11_000, 0], 0)
    assert [WAITS in each.offer for each in seen.drivers] == [False, True]
    assert "station 'CP1'" in seen.open_alerts
    assert advice in seen.open_alerts


@pytest.mark.alerts("station-ignores-limits-offline", "car-held-up")
@visit(usual=4, drivers=["ocpp16"])
async def test_station_that_ignores_limits_offline_is_budgeted_at_its_full_rating(site):
    seen = await charge(site, reporting(IgnoredProfilePurposesOffline="TxDefaultProfile,TxProfile"))
    assert seen.end_w == [11_000, 0]
    assert "clear IgnoredProfilePurposesOffline" in seen.open_alerts


@visit(usual=4, drivers=["ocpp16"])
async def test_cars_take_turns_at_a_station_without_a_default_profile(site):
    seen = await charge(site, having("no_default"), minutes=16)
    assert (seen.end_w, seen.overload_s) == ([0, 11_000], 0)


@pytest.mark.parametrize(
    ("habits", "after_a_minute"),
    [("no_default", "station-loses-limits"), ("no_profiles", "station-without-limits")],
)
@visit(usual=4, drivers=["ocpp16"])
async def test_fact_about_the_firmware_is_only_a_warning_while_a_car_waits_for_its_turn(
    site, habits, after_a_minute
):
    """A fair turn is no alert. Without any limits, a long wait is: see `test_charging_outcomes`."""
    await site.charger(kw=11, outlets=2, site_kw=11, habit=having(habits))
    await arrive(site, 1)
    await wait(2 * MINUTE)
    assert [each.is_warning for each in fault_alerts(alerts_of(site))] == [True]

    second = await arrive(site, 2)
    await wait(MINUTE)
    assert [each.kind for each in fault_alerts(alerts_of(site))] == [after_a_minute]

    second.unplug()
    await wait(MINUTE)
    assert [each.is_warning for each in fault_alerts(alerts_of(site))] == [True]


@pytest.mark.alerts("fuse-at-risk", "station-loses-limits")
@visit(usual=4, drivers=["ocpp16"])
async def test_outlet_rated_above_the_site_limit_is_throttled_even_without_a_default_profile(site):
    await site.charger(kw=22, site_kw=11, habit=having("no_default"))
    seen = Watch(site)
    await arrive(site, 1, kw=22)
    await wait(3 * MINUTE)
    assert (seen.latest_w, seen.overload_s) == ([11_040], 0)
    assert "keeps no default limit" in alerts_of(site)["CP1"]


@pytest.mark.alerts("station-without-limits")
@visit(usual=4, drivers=["ocpp16"])
async def test_outlet_rated_above_the_site_limit_is_not_sold_if_it_takes_no_profiles(site):
    await site.charger(kw=22, site_kw=11, habit=having("no_profiles"))
    seen = Watch(site)
    (await arrive(site, 1, kw=22, timer_s=4)).unplug()
    await wait(2 * MINUTE)
    second = await arrive(site, 1, kw=22, timer_s=4)
    await wait(3 * MINUTE)
    assert (second.got_wh, seen.overload_s) == (0, 0)
    assert any("in the device, lower power_w_max" in each for each in alerts_of(site).values())


@visit(usual=4, drivers=["ocpp16"])
async def test_station_ignoring_relative_profiles_overloads_the_site_only_in_the_first_power_cut(
    site,
):
    overloads_s = []

    async def cut_twice(site):
        for _ in range(2):
            seen = Watch(site)
            await power_cut(site)
            await wait(MINUTE)
            overloads_s.append(seen.overload_s)

    await charge(site, having("", IgnoresRelative, **RESUMES), meanwhile=cut_twice, minutes=1)
    assert overloads_s[0] >= 180
    assert overloads_s[1] == 0


@visit(usual=4, drivers=["ocpp16"])
async def test_station_that_ignores_every_profile_type_is_stopped_and_reported(site):
    seen = await charge(site, IgnoresAll)
    assert seen.overload_s <= 120
    assert "station 'CP1' exceeds its power limits" in seen.open_alerts


@visit(usual=4, drivers=["ocpp16"])
async def test_slow_starting_station_raises_no_alert_and_is_sent_another_profile_kind_only_once(
    site,
):
    await site.charger(kw=11, site_kw=7, habit=having("start_delay"))
    seen, requests = Watch(site), record_requests(site.station)
    for may_search in (True, False):
        requests.clear()
        driver = await arrive(site, 1)
        await wait(7 * MINUTE)
        assert "does not work" not in await driver.phone.open()
        await wait(3 * MINUTE)
        assert (seen.latest_w, seen.alerts) == ([6_900], set())

        profiles = [it["csChargingProfiles"] for _, it in requests if "csChargingProfiles" in it]
        ways = [
            (each["chargingProfileKind"], each["stackLevel"])
            for each in profiles
            if each["chargingProfilePurpose"] == "TxProfile"
        ]
        others = [each for each in ways if each != ways[0]]
        assert (len(others), len(set(others))) == (may_search, may_search)
        assert ways[-1] == ways[0]
        driver.unplug()
        await wait(MINUTE)


@visit(usual=4, drivers=["ocpp16"])
async def test_slow_or_timer_delayed_car_does_not_make_the_site_change_its_charging_profile_kind(
    site,
):
    await site.charger(kw=11, site_kw=7, habit=AlwaysCharging)
    requests = record_requests(site.station)
    for car in ({"kw": 2}, {"timer_s": 90}):
        driver = await arrive(site, 1, **car)
        await wait(4 * MINUTE)
        assert driver.got_wh > 100
        driver.unplug()
        await wait(MINUTE)
    profiles = [it["csChargingProfiles"] for _, it in requests if "csChargingProfiles" in it]
    assert {(it["chargingProfileKind"], it["stackLevel"]) for it in profiles} == {("Absolute", 7)}


@pytest.mark.parametrize(
    ("habit", "advice"),
    [(having("inoperative"), "tangleway site resume"), (OwnTagsOnly, "set id_tag")],
    ids=["inoperative", "own tags"],
)
@visit(usual=4, drivers=["ocpp16"])
async def test_alert_for_a_station_that_will_not_start_names_the_remedy(site, habit, advice):
    await site.charger(kw=11, habit=habit)
    site.station.plug_in(1, 11_000)
    await arrive(site, 1, is_plugged=True)
    await wait(MINUTE)
    assert advice in " ".join(alerts_of(site).values())


@pytest.mark.parametrize(
    ("habits", "keeps_cable"),
    slow_after(
        3,
        [
            ("", True),
            ("locks_after_stop", True),
            ("available_after_stop", True),
            ("stale_status", False),
            ("no_stop", False),
            ("long_tags", False),
            ("value_after_stop", False),
        ],
    ),
)
@visit(usual=6, drivers=["ocpp16"])
async def test_next_driver_charges_and_pays_only_for_their_own_energy_despite_quirks(
    site, habits, keeps_cable
):
    await site.charger(kw=11, habit=having(habits))
    seen, first = Watch(site), await arrive(site, 1)
    await wait(MINUTE)
    if keeps_cable:
        await first.phone.open()
        await first.press("Stop")
    else:
        first.unplug()
    await wait(MINUTE)
    first_wh, second = first.got_wh, await arrive(site, 1, is_plugged=keeps_cable)
    await wait(2 * MINUTE)
    if "plug it in again" in await second.phone.open():
        await second.replug()
    await wait(2 * MINUTE)

    assert seen.powers[-1] == [11_000]
    assert any("once for each cable" in it for it in seen.alerts) == (habits == "locks_after_stop")
    assert alerts_of(site) == {}
    second.unplug()
    await wait(3 * MINUTE)
    assert await overpaid(site, first, first_wh) == pytest.approx(0, abs=0.035)
    assert await overpaid(site, second, second.got_wh) == pytest.approx(0, abs=0.035)


@pytest.mark.alerts("station-withholds-power")
@visit(usual=4, drivers=["ocpp16"])
async def test_station_whose_own_schedule_allows_no_power_raises_an_alert(site):
    await site.charger(kw=11, outlets=2, site_kw=11)
    site.station.profiles.append(
        Profile(number=99, connector=0, level=0, word=MAXIMUM, periods=((0, 0),))
    )
    await arrive(site, 1)
    await wait(15 * MINUTE)
    assert "station-withholds-power" in [each.kind for each in fault_alerts(alerts_of(site))]
