"""Where EVerest's libocpp is stricter about charging profiles than most stations."""

import pytest

from tangleway.lab.fakes.ocpp_profiles import TX_DEFAULT, Profile
from tests.visits.habit_stage import Watch, alerts_of, arrive, having, record_requests
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait

OWNERS = Profile(number=7, connector=0, level=0, word=TX_DEFAULT, periods=((0, 11_000),))


def owned(**values):
    class Owned:
        def __init__(self, setup):
            super().__init__(setup)
            self.values |= values
            self.profiles.append(OWNERS)

    return Owned


@pytest.mark.alerts("station-profile-conflict")
@visit(usual=0, drivers=["ocpp201"])
async def test_alert_names_a_conflicting_charging_profile(site):
    await site.charger(site_kw=11, habit=owned(**{"SmartChargingCtrlr.ProfileStackLevel": "0"}))
    (alert,) = alerts_of(site).values()
    assert "another charging profile at stack level 0: remove" in alert
    assert OWNERS in site.station.profiles


@visit(usual=3, drivers=["ocpp201"])
async def test_charging_profiles_of_a_single_phase_outlet_set_number_phases_to_1(site):
    await site.charger(kw=7.4, phases=1, site_kw=5, habit=having(unit="W"))
    requests = record_requests(site.station)
    await arrive(site, 1, kw=7.4)
    await wait(30)
    profiles = [each["chargingProfile"] for _, each in requests if "chargingProfile" in each]
    periods = [
        it for each in profiles for it in each["chargingSchedule"][0]["chargingSchedulePeriod"]
    ]
    assert {each.get("numberPhases") for each in periods} == {1}


@visit(usual=3, drivers=["ocpp16"])
async def test_station_at_its_maximum_number_of_profiles_still_gets_new_limits(site):
    full = owned(MaxChargingProfilesInstalled="5")
    await site.charger(kw=11, outlets=2, site_kw=11, habit=full)
    seen = Watch(site)
    for number in (1, 2):
        await arrive(site, number)
        await wait(MINUTE)
    await wait(2 * MINUTE)
    assert min(seen.latest_w) > 4_000
    assert (seen.overload_s, seen.alerts) == (0, set())
