"""`doctor FOLDER` names or summarises a site's mistakes, and has nothing against healthy sites."""

import datetime as dt
import json
import threading
import time
from contextlib import chdir
from zoneinfo import ZoneInfo

import paho.mqtt.publish
import pytest

from tangleway.cli.doctor import address_checks, commands
from tangleway.supervision import delivery
from tests.doctor.site_files import (
    DEVICES,
    PARK,
    end,
    lane,
    outlets,
    park,
    pricing,
    tls,
    top,
    wallboxes,
    write_site,
)
from tests.support.processes.running_command import run_here

NIGHT = pricing("hours = [{ from_hour = 22, until_hour = 6, percent = 50 }]")
LOCKED = "mqtt://site:PASSWORD@127.0.0.1:{locked_broker}"
OWN_BROKER = "mqtt://127.0.0.1:{own_broker}"
PAGE = "http://charge.example:{web}"
GOES = 'serial = "012345"', 'serial = "012346"'
BOX = 'map = "heidelberg", address = "rtu://127.0.0.1:{silent}"'
SDM = 'map = "eastron_sdm630", address = "rtu://127.0.0.1:{silent}"'
MARGIN = 'prices_plus = "0.18"'
TOLL = '[toll_gate]\npricing.classes.car = "2.50"\n'


def meter(driver, options):
    return end(f'[meter]\ndriver = "{driver}"\nsilent_w = "4.2 kW"\noptions = {{ {options} }}')


def metered(*units):
    rows = (f"{BOX}, unit = {n}, meter = {{ {SDM}, unit = {it} }}" for n, it in enumerate(units, 1))
    return outlets("modbus", *rows)


FAILURES = {
    "connector twice": ([("connector = 2", "connector = 1")], "connector 1 of station CP1"),
    "go-e twice": (wallboxes("goe", GOES[0], GOES[0]), "outlet 1 also uses the go-e 012345"),
    "go-e by another name": (
        outlets(
            "goe",
            *(
                f'{GOES[0]}, broker = "{it}"'
                for it in (DEVICES, DEVICES.replace("127.0.0.1", "localhost"))
            ),
        ),
        "go-e 012345",
    ),
    "evcc twice": (wallboxes("evcc", "", ""), "loadpoint 1"),
    "OpenEVSE twice": (wallboxes("openevse", *['base_topic = "box"'] * 2), "OpenEVSE box"),
    "EVerest twice": (wallboxes("everest", "", ""), "EVerest module"),
    "EVerest's limits twice": (wallboxes("everest", "", 'evse_manager = "b"'), "limits_consumer"),
    "EVerest's connector twice": (
        wallboxes("everest", "", 'evse_manager = "b", limits = "c"'),
        "connector 1 of the EVerest module",
    ),
    "unit twice": (outlets("modbus", BOX, f"{BOX}, unit = 1"), "the wallbox with unit 1"),
    "meter twice": (metered(7, 7), "the meter with unit 7"),
    "outlet's meter for the building": (
        metered(7, 8) + meter("modbus", f"{SDM}, unit = 8"),
        "the building's load is not measured",
    ),
    "relay twice": (park('prefix = "s"', 'prefix = "s", edge_s = 0.5'), "relay 0 of s"),
    "Tasmota twice": (park('topic = "t"', 'topic = "t"', "tasmota"), "relay 1 of t"),
    "relay of two sellers": (
        park('prefix = "a"', 'prefix = "b"') + end(TOLL + lane("toll_gate.gate", 'prefix = "a"')),
        "toll_gate.gate: car_park.entry also uses",
    ),
    "price with a typo": ([('"0.49"', '"0.4.9"')], "is not a number"),
    "certificate expired": (tls("expired"), "expired on"),
    "certificate missing": (tls("absent"), "no such file"),
    "broker's password": ([(OWN_BROKER, LOCKED)], "refuses the user site or the password"),
    "devices' password": (wallboxes("goe", *GOES, broker=LOCKED), "the devices' broker at"),
    "no user": (wallboxes("goe", *GOES, broker=LOCKED.replace("site:PASSWORD@", "")), "without a"),
    "password file": ([(OWN_BROKER, LOCKED.replace(":PASSWORD", "") + "?password_file=x")], "x"),
    "kiosk's port taken": ([("{page}", "{silent}")], "kiosk.listen: port"),
    "stations' port taken": ([("{stations}", "{web}")], "listen: port"),
    "one port twice": ([("{page}", "{stations}")], "is used by the stations' listen"),
    "meter's map": (meter("modbus", SDM.replace("sdm630", "sdm63O")), "sdm63O"),
    "camera": (end(TOLL + '[toll_gate.gate.camera]\ndriver = "frigate"'), "no vehicle sensor"),
    "price function": (pricing('hook = "absent:price"'), "pricing.hook"),
}
WARNINGS = {
    "VAT as a fraction": ([('"19"', '"0.19"')], "write 19"),
    "kWh in cents": ([('"0.49"', '"49"')], 'write "0.49"'),
    "parking in cents": (end(PARK.replace("2.00", "200")), 'write "2.00"'),
    "toll in cents": (end(TOLL.replace("2.50", "250")), 'write "2.50"'),
    "supply without unit": ([('site_power_w = "22 kW"', "site_power_w = 22")], '"22 kW"'),
    "certificate expiring": (tls("expiring"), "expires on"),
    "page on loopback": ([(PAGE, "http://127.0.0.1:{page}")], "phones cannot reach"),
    "no web server": ([(PAGE, "https://charge.example:{absent}")], "set up a web server"),
    "web server without TLS": ([(PAGE, "https://charge.example:{web}")], "does not speak TLS"),
    "unknown host": ([(PAGE, "https://chrage.example")], "its name is unknown"),
    "heartbeat": (top('heartbeat = "http://127.0.0.1:{absent}/SECRET"'), "heartbeat's receiver"),
    "notify": (top('notify = "http://127.0.0.1:{absent}/SECRET"'), "receiver of notify"),
    "back end": ([("password_file", 'forward = "ws://127.0.0.1:{absent}"\npassword_file')], "back"),
    "broker absent": (wallboxes("goe", *GOES, broker="mqtt://127.0.0.1:{absent}"), "broker at"),
    "own broker's port taken": ([("{own_broker}", "{silent}")], "the site's broker at"),
    "wallbox absent": (outlets("modbus", BOX.replace("silent", "absent")), "Modbus device at"),
    "serial port": (outlets("modbus", 'map = "heidelberg", address = "/dev/absent"'), "serial"),
    "price file": (pricing(f'prices_file = "prices.csv"\n{MARGIN}'), "prices.csv cannot be read"),
    "price feed": (pricing(f'prices_url = "http://127.0.0.1:{{web}}/missing"\n{MARGIN}'), "404"),
    "customers": (pricing('customers_file = "stations.password"'), "customers' file is ignored"),
    "meter's topic": (meter("mqtt", f'broker = "{DEVICES}", topic = "house/powr"'), "house/powr"),
    "exit's wiring": (end(PARK + lane("car_park.exit", 'prefix = "s"')), "opens_on_fault"),
}
SUMMARIES = {
    "UTC": ([("Europe/Berlin", "Etc/UTC"), *NIGHT], "in Etc/UTC (UTC+00:00)"),
    "offset's sign": ([("Europe/Berlin", "Etc/GMT+1"), *NIGHT], "(UTC-01:00)"),
    "night": (NIGHT, "50 % of it from 22:00 to 06:00"),
    "comma": ([('"0.49"', '"0,49"')], "0.49 €"),
    "barriers": (end(PARK), "simulated: the barrier car_park.entry, the barrier car_park.exit"),
    "emulated": ([("emulated = false", "emulated = true")], "emulated = true: station CP1"),
    "outlet": (
        [('"ocpp16", options = { station = "CP1", connector = 2 }', '"simulated"')],
        "outlet 2",
    ),
}
HEALTHY = {
    "plain": [],
    "forint": [("EUR", "HUF"), ('"0.49"', '"189"'), ('"80"', '"30000"'), ("Berlin", "Budapest")],
    "free": [('"0.49"', '"0"'), ("taxes =", "# taxes =")],
    "direct current": [('"22 kW"', '"150 kW"'), ('"11 kW"', '"150 kW"'), ('"0.49"', '"0.89"')],
    "small supply": [('site_power_w = "22 kW"', 'site_power_w = "11 kW"')],
    "one board": park('prefix = "s"', 'prefix = "s", switch = 1'),
    "certificate": tls("valid"),
    "password": wallboxes("goe", *GOES, broker=LOCKED.replace("PASSWORD", "secret")),
    "devices at the site's broker": wallboxes("goe", *GOES, broker=OWN_BROKER),
    "loadpoints": wallboxes("evcc", "", "loadpoint = 2"),
    "units and meters": metered(7, 8),
    "meter": meter("http", 'url = "http://127.0.0.1:{web}/meter", path = "power"'),
}


@pytest.fixture
def doctor(tmp_path, servers, monkeypatch):
    """Return a function that writes a site, and runs the doctor without the machine's checks."""
    monkeypatch.setattr(commands, "findings", lambda *_, **__: iter(()))

    def run(edits, *options, **more):
        write_site(tmp_path / "my mill", edits, **servers.ports, **more)
        before = sorted(tmp_path.rglob("*"))
        with chdir(tmp_path):
            done = run_here("doctor", "my mill", *options)
        assert sorted(tmp_path.rglob("*")) == before
        assert not any(each in done.stdout + done.stderr for each in ("PASSWORD", "SECRET"))
        return done

    return run


def notable(done, standing):
    checks = json.loads(done.stdout)["checks"]
    return [f"{it['text']} {it['advice']}" for it in checks if it["standing"] == standing]


@pytest.mark.parametrize("case", FAILURES)
def test_site_that_would_not_sell_rightly_is_not_ready(doctor, case):
    edits, words = FAILURES[case]
    done = doctor(edits, "--json")

    (failure,) = notable(done, "failed")
    assert words in failure
    assert done.returncode == 6


@pytest.mark.parametrize("case", WARNINGS)
def test_doubtful_setting_or_silent_address_is_a_warning(doctor, case, monkeypatch):
    monkeypatch.setattr(address_checks, "SAMPLED_S", address_checks.ANSWER_S)
    edits, words = WARNINGS[case]
    done = doctor(edits, "--json")

    (warning,) = notable(done, "warning")
    assert words in warning
    assert done.returncode == 0


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ("name,badge\nFlat 1,04A1B2C3\nFlat 2,04A1B2C3\n", "Flat 1 has the same badge"),
        ("name,badge,group\nFlat 1,04A1B2C3,staff\n", "no group 'staff'"),
        ("name,badge,own outlet\nFlat 1,04A1B2C3,3\n", "own outlet '3' does not exist"),
    ],
)
def test_mistake_in_the_members_file_is_a_warning(doctor, members, words):
    (warning,) = notable(doctor([], "--json", members=members), "warning")
    assert words in warning


@pytest.mark.parametrize("case", SUMMARIES)
def test_summary_shows_what_only_a_person_can_judge(doctor, case):
    edits, words = SUMMARIES[case]
    assert words in doctor(edits).stdout.partition("Compare")[2]


def test_summary_has_the_local_time_of_the_site(doctor):
    moments = [dt.datetime.now(ZoneInfo("Asia/Tokyo"))]
    summary = json.loads(doctor([("Europe/Berlin", "Asia/Tokyo")], "--json").stdout)["summary"]
    moments.append(dt.datetime.now(ZoneInfo("Asia/Tokyo")))

    assert any(f"{each:%Y-%m-%d %H:%M}" in summary["local time"] for each in moments)
    assert summary["not real"] == "nothing"


@pytest.mark.parametrize("case", HEALTHY)
def test_healthy_site_has_no_finding(doctor, case):
    done = doctor(HEALTHY[case], "--json")
    assert notable(done, "warning") + notable(done, "failed") == []


def test_meter_that_publishes_more_rarely_than_other_addresses_answer_is_read(
    doctor, servers, monkeypatch
):
    monkeypatch.setattr(address_checks, "ANSWER_S", 0.1)
    is_done = threading.Event()

    def publish():
        while not is_done.wait(2):
            port = servers.ports["open_broker"]
            paho.mqtt.publish.single("house/power", "1200", hostname="127.0.0.1", port=port)

    (thread := threading.Thread(target=publish)).start()
    try:
        done = doctor(meter("mqtt", f'broker = "{DEVICES}", topic = "house/power"'), "-v")
    finally:
        is_done.set()
        thread.join()
    assert "house/power reads 1.2 kW" in done.stdout


def test_silent_addresses_are_waited_for_together(doctor):
    brokers = (f"mqtt://user{n}@127.0.0.1:{{silent}}" for n in range(20))
    edits = outlets(
        "goe", *(f'serial = "0123{n:02}", broker = "{it}"' for n, it in enumerate(brokers))
    )

    began_s = time.monotonic()
    done = doctor(edits, "--json")

    assert time.monotonic() - began_s < 10 * address_checks.ANSWER_S
    assert done.returncode == 0
    assert "no answer within" in notable(done, "warning")[0]


def test_nothing_is_sent_until_the_printed_command_asks_for_a_test(doctor, servers, tmp_path):
    servers.requests.clear()
    web = "http://127.0.0.1:{web}"
    done = doctor(top(f'heartbeat = "{web}/beat/SECRET"\nnotify = "{web}/alerts/SECRET"'))
    assert servers.requests == []

    command = "tangleway doctor 'my mill' --test-notification"
    assert command in done.stdout
    with chdir(tmp_path):
        done = run_here("doctor", "my mill", "--test-notification")
    assert (done.returncode, "check that it has arrived" in done.stdout) == (0, True)
    ((path, text),) = servers.requests
    assert (path, b"This is a test" in text) == ("/alerts/SECRET", True)


@pytest.mark.parametrize(
    ("edits", "words"),
    [([], "set notify"), (top('notify = "http://127.0.0.1:{web}/missing/SECRET"'), "status 404")],
)
def test_test_notification_that_is_not_delivered_fails(doctor, edits, words):
    done = doctor(edits, "--test-notification")
    assert (done.returncode, words in done.stdout) == (6, True)


def test_test_notification_needs_a_site(tmp_path):
    with chdir(tmp_path):
        done = run_here("doctor", "--test-notification")
    assert (done.returncode, "name its folder" in done.stderr) == (2, True)


def test_test_notification_reaches_a_service_of_apprise(doctor, servers):
    servers.requests.clear()
    done = doctor(top('notify = "json://127.0.0.1:{web}/SECRET"'), "--test-notification")

    assert done.returncode == 0
    assert json.loads(servers.requests[0][1])["title"] == "mill: test"


@pytest.mark.parametrize(
    "address", ["tgram://1:SECRET/2", "https://hooks.slack.com/services/SECRET"]
)
def test_address_that_needs_the_missing_extra_is_a_warning(doctor, monkeypatch, address):
    monkeypatch.setattr(delivery, "find_spec", lambda _: None)
    done = doctor(top(f'notify = "{address}"'), "--json")
    assert "needs the extra notify" in notable(done, "warning")[-1]


def test_site_verifies_with_libsodium_even_where_the_vector_engine_runs(tmp_path, servers):
    write_site(tmp_path / "mill", [], **servers.ports)
    assert "verified by libsodium\n" in run_here("doctor", tmp_path / "mill").stdout
