"""The owner's own CSMS can lower the limit of its customers, but not raise it above the site's."""

from ocpp.v16 import call as call16
from ocpp.v201 import call as call201

from tests.support.processes.ocpp_central import central
from tests.visits.small_site import small_site
from tests.visits.stage import PROTOCOLS, visit
from tests.visits.virtual_time import MINUTE, wait


def set_profile(station, amperes, *, purpose="TxProfile", level=3):
    """Return the request with which a CSMS limits the first connector of a station."""
    periods = [{"startPeriod": 0, "limit": amperes}]
    schedule = {"chargingRateUnit": "A", "chargingSchedulePeriod": periods}
    profile = {"stackLevel": level, "chargingProfilePurpose": purpose}
    profile["chargingProfileKind"] = "Relative"
    is_16, running = station.protocol == "ocpp1.6", station.connectors[1].transaction
    if purpose == "TxProfile":
        profile["transactionId"] = 42 if is_16 else running.key
    if is_16:
        profile |= {"chargingProfileId": 7, "chargingSchedule": schedule}
        return call16.SetChargingProfile(1, profile)
    profile |= {"id": 7, "chargingSchedule": [schedule | {"id": 7}]}
    return call201.SetChargingProfile(1, profile)


@visit(usual=0, drivers=["ocpp16", "ocpp201"])
async def test_profiles_of_the_owners_csms_never_exceed_the_sites_limit(site):
    async with central(PROTOCOLS[site.driver_name]) as theirs:
        options = {"forward": theirs.url, "forward_read_only": False}
        stations, fuse = await small_site(site, outlets=2, site_kw=22, options=options)
        first, ask = stations[1], theirs.stations["CP1"].call

        async def amperes_after(request):
            assert (await ask(request)).status == "Accepted"
            await wait(10)
            return fuse.amperes[0]

        async def arrive(station):
            station.plug_in(1, 22_080)
            station.tap(1, "THEIRS")
            await wait(30)

        await arrive(first)
        assert await amperes_after(set_profile(first, 25)) == 25
        await arrive(stations[2])
        assert fuse.amperes == [16, 16]
        assert await amperes_after(set_profile(first, 32)) == 16
        assert await amperes_after(set_profile(first, 14)) == 14

        default = set_profile(first, 32, purpose="TxDefaultProfile", level=8)
        assert (await ask(default)).status == "Rejected"
        calls = call16 if first.protocol == "ocpp1.6" else call201
        assert await amperes_after(calls.ClearChargingProfile()) == 16

        await amperes_after(set_profile(first, 25))
        stations[2].unplug(1)
        await wait(MINUTE)
        assert fuse.amperes == [25, 0]
        fuse.check()
