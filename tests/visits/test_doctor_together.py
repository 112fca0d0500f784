"""The doctor checks stations side by side, and passes only what it has seen."""

import pytest
from msgspec.structs import replace

from charger_agent import CheckVerdict, OutletSettings, check_up
from charger_agent.devices import DRIVER_NOTE
from tangleway.lab.fakes.ocpp_link import RefusedCallError
from tangleway.runtime import MemoryJournal
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.support.town.shops import charger
from tests.visits.small_site import Fuse
from tests.visits.stage import PROTOCOLS, visit
from tests.visits.virtual_time import now, wait


def open_stations(site, count, *, connectors=1, retry_s=5, **options):
    """Return settings of 22 kW, and stations of 11 kW that take some time to reconnect."""
    url, stations, outlets = f"ws://127.0.0.1:{free_port()}/ocpp", [], []
    for number in range(count):
        own = {"unit": "A", "connectors": str(connectors)} | options
        setup = fake_setup(url, name=f"CP{number}", clock=site.clock, power_w=11_000, options=own)
        stations.append(KINDS[PROTOCOLS[site.driver_name]](setup))
        delay_connections(stations[-1], retry_s)
        site.beside(stations[-1].run())
        outlets += [
            OutletSettings(
                name=f"{number}/{each}",
                driver=site.driver_name,
                power_w_max=11_000,
                options={"station": f"CP{number}", "listen": url, "connector": each},
            )
            for each in range(1, connectors + 1)
        ]
    return charger(outlets=tuple(outlets), site_power_w=22_000), stations


def delay_connections(station, retry_s):
    connect, station.attempts = station.link._connect_and_receive, 0

    async def connect_later():
        await wait(retry_s)
        station.attempts += 1
        return await connect()

    station.link._connect_and_receive = connect_later


def verdicts(outlet):
    return {each.name: each.verdict for each in outlet.checks}


@pytest.mark.parametrize(("count", "connectors"), [(12, 1), (6, 2), (1, 12)])
@visit(usual=0, drivers=["ocpp16"])
async def test_checking_twelve_outlets_takes_at_most_twice_as_long_as_checking_one(
    site, count, connectors
):
    began_s = now()
    await check_up(open_stations(site, 1)[0], site.clock)
    one_s = now() - began_s

    settings, stations = open_stations(site, count, connectors=connectors)
    found = await check_up(settings, site.clock)
    assert now() - began_s - one_s <= 2 * one_s
    assert {verdicts(each)["reconnect"] for each in found} == {CheckVerdict.OK}
    assert not any(each.has_failed for each in found)
    assert {each.attempts for each in stations} == {2}


@visit(usual=0, drivers=["ocpp16"])
async def test_cars_are_tested_together_only_within_the_sites_limit(site):
    settings, stations = open_stations(site, 3)
    for each in stations:
        each.plug_in(1, 11_000)
    fuse = Fuse(site, stations, site_kw=22)
    found = await check_up(settings, site.clock)
    assert {verdicts(each)["limit"] for each in found} == {CheckVerdict.OK}
    fuse.check()


@visit(usual=0, drivers=["ocpp16"])
async def test_a_slow_reconnection_is_a_warning(site):
    (found,) = await check_up(open_stations(site, 1, retry_s=45)[0], site.clock)
    assert (verdicts(found)["reconnect"], found.has_failed) == (CheckVerdict.WARNING, False)


@visit(usual=0, drivers=["ocpp16", "ocpp201"])
async def test_station_that_sends_no_boot_notification_and_refuses_calls_is_reported_as_absent(
    site,
):
    def refuse(*_):
        raise RefusedCallError("SecurityError", "not registered")

    settings, (station,) = open_stations(site, 1)
    station._try_to_register, station.link._answer = lambda: wait(3_600), refuse
    (found,) = await check_up(settings, site.clock)
    assert found.is_away
    assert "sent no BootNotification" in found.checks[0].text


@visit(usual=0, drivers=["ocpp16"])
async def test_doctor_shows_the_charging_profile_type_that_the_site_has_learned(site):
    journal, learned = MemoryJournal(), b"\x82\xa3way\x07\xadis_way_proven\xc3"
    await journal.note(f"{DRIVER_NOTE}ocpp habits/CP0", learned)
    (found,) = await check_up(open_stations(site, 1)[0], site.clock, journal=journal)
    text = next(each.text for each in found.checks if each.name == "profiles")
    assert text.startswith("TxDefaultProfile in A at stack level 0")
    assert await journal.notes("") == {f"{DRIVER_NOTE}ocpp habits/CP0": learned}


@visit(usual=0, drivers=["ocpp201"])
async def test_station_that_ignores_trigger_requests_fails_no_check(site):
    settings, _ = open_stations(site, 1, habits="microocpp")
    (outlet,) = await check_up(settings, site.clock)
    assert CheckVerdict.FAILED not in verdicts(outlet).values()
    assert verdicts(outlet)["clock"] is CheckVerdict.SKIPPED


@visit(usual=0, drivers=["ocpp16"])
async def test_outlet_with_the_connector_of_another_fails_and_disturbs_no_test(site):
    settings, (station,) = open_stations(site, 1)
    station.plug_in(1, 11_000)
    outlets = (*settings.outlets, replace(settings.outlets[0], name="again"))

    first, again = await check_up(replace(settings, outlets=outlets), site.clock)

    assert (verdicts(first)["limit"], first.has_failed) == (CheckVerdict.OK, False)
    assert again.has_failed
    assert "outlet 0/1 also uses connector 1 of station CP0" in again.checks[0].text
