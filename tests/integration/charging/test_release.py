"""The doctor and `tangleway site release` leave a station as they have found it."""

import asyncio
import contextlib
import json

import pytest

from charger_agent import ChargerSettings, CheckVerdict, check_up
from charger_agent.devices import close_all, new_drivers
from tangleway.lab.fakes.ocpp_link import RefusedCallError
from tangleway.runtime import DevicePorts, SqlJournal, SystemClock
from tangleway.settings import load
from tests.support.ocpp.socket_point import open_driver, point_at
from tests.support.patience import until
from tests.support.processes.fake_station import fake_station
from tests.support.processes.ocpp_central import central
from tests.support.processes.running_command import run_command
from tests.support.processes.servers import free_port

VERSIONS = pytest.mark.parametrize(
    ("driver", "protocol"), [("ocpp16", "ocpp1.6"), ("ocpp201", "ocpp2.0.1")], ids=["1.6", "2.0.1"]
)

SITE = """
name = "site"
network = "pilot"
key_file = "site.key"
journal = "journal.db"
position_m = [0, 0]
site_power_w = 22_000
ledger = {{ endpoint = "tcp://127.0.0.1:9", node_key = "{key}" }}
pricing = {{ tariff = {{ elements = [ {{ kind = "energy", price = 300_000 }} ] }} }}
drivers.{driver} = {{ station = "CP1", listen = "{url}" }}
outlets = [
    {{ name = "left", power_w_max = 22_000, driver = "{driver}" }},
    {{ name = "right", power_w_max = 22_000, driver = "{driver}", options = {{ connector = 2 }} }},
]
"""

SPEED = 60.0


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    for name, value in (("LIMIT_LIFE_S", 0.3), ("POLL_S", 0.02), ("STEPS", 1)):
        monkeypatch.setattr(f"charger_agent.commissioning.powered_tests.{name}", value)


@contextlib.asynccontextmanager
async def site_and_station(folder, driver, protocol):
    """Yield a site's settings file, and a station whose owner has set a maximum of 20 kW."""
    url, file = f"ws://127.0.0.1:{free_port()}/ocpp", folder / "site.toml"
    file.write_text(SITE.format(key="0" * 64, driver=driver, url=url))
    async with fake_station(protocol, url, clock=SystemClock(speed=SPEED)) as station:
        install(station, 0, number=7, purpose="ChargePointMaxProfile", limit_w=20_000)
        station.found = dict(station.values), list(station.profiles)
        yield file, station


def install(station, connector, *, number, purpose, limit_w):
    periods = [{"startPeriod": 0, "limit": limit_w}]
    profile = {
        "id": number,
        "stackLevel": 0,
        "chargingProfilePurpose": purpose,
        "chargingProfileKind": "Relative",
        "chargingSchedule": {"chargingRateUnit": "W", "chargingSchedulePeriod": periods},
    }
    assert station.install_profile(connector, profile) == {"status": "Accepted"}


async def release(file, name="CP1"):
    arguments = ("site", "release", name, "--config", str(file), "--json")
    done = await asyncio.to_thread(run_command, *arguments)
    return done.returncode, json.loads(done.stdout or "{}"), done.stderr


@VERSIONS
async def test_doctor_command_leaves_the_stations_settings_and_profiles_as_it_found_them(
    tmp_path, driver, protocol
):
    async with site_and_station(tmp_path, driver, protocol) as (file, station):
        station.plug_in(1, 22_000)
        found = await check_up(load(file, ChargerSettings), SystemClock(speed=SPEED))
        assert not [check for each in found for check in each.checks if check.verdict == "failed"]
        assert station.writes > 5
        assert (station.values, station.profiles) == station.found


async def test_doctor_command_answers_a_late_status_notification_before_disconnecting():
    """MicroOcpp would wait for that answer until its next reboot."""
    async with open_driver() as charger, point_at(charger) as point:
        await charger.arrive()
        await point.say("Heartbeat")
        hanging_up = asyncio.create_task(charger.reconnect())
        await asyncio.sleep(0)
        status = {"connectorId": 1, "errorCode": "NoError", "status": "Finishing"}
        assert await point.say("StatusNotification", **status) == {}
        hanging_up.cancel()


async def test_interrupted_doctor_command_stops_its_test_charge_and_restores_the_station(tmp_path):
    async with site_and_station(tmp_path, "ocpp16", "ocpp1.6") as (file, station):
        station.plug_in(1, 22_000)
        doctor = asyncio.create_task(check_up(load(file, ChargerSettings), SystemClock()))
        await until(lambda: station.connectors[1].outlet.power_w, "the doctor's charge")
        doctor.cancel()
        await asyncio.wait({doctor})
        assert (station.values, station.profiles) == station.found
        assert station.connectors[1].transaction is None


async def test_doctor_command_warns_if_the_station_does_not_implement_charging_profiles(tmp_path):
    def refuse(_):
        asked.append(1)
        raise RefusedCallError("NotImplemented", "")

    async with site_and_station(tmp_path, "ocpp201", "ocpp2.0.1") as (file, station):
        asked, station.on_SetChargingProfile = [], refuse
        station.plug_in(1, 22_000)
        left, _ = await check_up(load(file, ChargerSettings), SystemClock(speed=SPEED))
    verdicts = {check.name: check.verdict for check in left.checks}
    assert verdicts["limit"] is verdicts["fallback"] is CheckVerdict.WARNING
    assert "at_risk" not in verdicts
    assert len(asked) == 1


@VERSIONS
async def test_site_release_restores_the_stations_original_settings_and_profiles(
    tmp_path, driver, protocol
):
    async with site_and_station(tmp_path, driver, protocol) as (file, station):
        for _ in range(2):  # The second start must not save its own values as the old ones.
            journal = await SqlJournal.open(tmp_path / "journal.db")
            ports = DevicePorts(clock=SystemClock(), random=None, journal=journal)
            drivers = new_drivers(load(file, ChargerSettings), ports).values()
            for each in drivers:
                await each.open()
            await next(iter(drivers)).arrive()
            await close_all(drivers)
            await journal.close()
        assert station.values != station.found[0]

        code, reply, _ = await release(file)
        assert (code, reply["cleared_profiles"]) == (0, [2001, 2002])
        assert (station.values, station.profiles) == station.found


async def test_station_forwarded_to_its_own_backend_keeps_its_profiles_and_settings(tmp_path):
    async with site_and_station(tmp_path, "ocpp16", "ocpp1.6") as (file, station):
        async with central("ocpp1.6") as theirs:
            text = file.read_text().replace("listen =", f'forward = "{theirs.url}", listen =')
            file.write_text(text.replace("site_power_w = 22", "site_power_w = 44"))
            ports = DevicePorts(clock=SystemClock(), random=None, journal=None)
            drivers = new_drivers(load(file, ChargerSettings), ports).values()
            for each in drivers:
                await each.open()
            await next(iter(drivers)).arrive()
            await close_all(drivers)
        values, profiles = station.found
        assert station.profiles == profiles
        assert {name for name in values if station.values[name] != values[name]} <= {
            "MeterValuesSampledData"
        }


async def test_site_release_clears_profiles_left_by_an_earlier_version(tmp_path):
    async with site_and_station(tmp_path, "ocpp16", "ocpp1.6") as (file, station):
        install(station, 0, number=3000, purpose="ChargePointMaxProfile", limit_w=44_000)
        install(station, 1, number=2001, purpose="TxDefaultProfile", limit_w=0)
        code, reply, _ = await release(file, "left")
        assert (code, station.profiles, station.values) == (0, [], station.found[0])
        assert "those releases saved nothing" in reply["text"]
        assert not (tmp_path / "journal.db").exists()

        code, _, remarks = await release(file, "CP2")
        assert code == 2
        assert "there is no station 'CP2': choose CP1" in remarks
