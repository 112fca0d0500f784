"""The last release's examples that need a seller or a device run unchanged on today's code.

Only their ports change. The drivers of its manual run in `test_own_driver_page.py` and
`test_barrier_faults.py`, beside today's.
"""

import asyncio
import json
import re
import runpy
import subprocess
import sys
from collections import defaultdict
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

import tangleway as tw
from tangleway.cli.processes import settings_class
from tangleway.extras.channels import Channel, Subscriber
from tangleway.runtime import BrokerSettings, embedded_broker
from tangleway.settings import load
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import Owner, wait_for
from tests.released.manual import copy_example, released_files, released_programs
from tests.released.towns import JOIN
from tests.support.processes import forked_process
from tests.support.processes.foreign_station import foreign_package
from tests.support.processes.running_command import COMMAND, RUN_S, run_here
from tests.support.processes.servers import free_port
from tests.support.shares import slow_after

SELLERS = {
    "ocpp16/charger.toml": "charger",
    "gates/parking.toml": "parking",
    "gates/toll.toml": "toll",
    "ocpp201/charger.toml": "charger",
    "evcc/charger.toml": "charger",
    "everest/charger.toml": "charger",
    "goe/charger.toml": "charger",
    "openevse/charger.toml": "charger",
    "web_charger/charger.toml": "charger",
}
"""The verb of each seller that starts without its device."""

OTHER_SETTINGS = {
    "gates/parking_car.toml": "vehicle",
    "gates/toll_car.toml": "vehicle",
    "serial_charger/car.toml": "vehicle",
    "serial_charger/charger.toml": "charger",
    "javascript_car/charger.toml": "charger",
}


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@contextmanager
def running(*command):
    with forked_process.start(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


@contextmanager
def selling(verb, file, *, is_public=False):
    """Run a seller with its own ledger at free ports, and write `card.toml` for that ledger."""
    ports = defaultdict(free_port)
    text = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda old: str(ports[old[0]]), file.read_text())
    file.write_text(text)
    command = (COMMAND, verb, file.name, "--with-ledger", "--data", "data")
    if is_public:
        with running(*command) as seller:  # Its first start writes the node's settings.
            assert any('"ready"' in line for line in seller.stdout)
            seller.terminate()
            seller.wait(RUN_S)
        node = Path("data/node.toml")
        node.write_text("public = true\n" + re.sub(r"(?m)^public = .*\n", "", node.read_text()))
    with running(*command) as seller:
        assert any('"ready"' in line for line in seller.stdout)
        assert run_here("ledger", "card", "data", "100", "-o", "card.toml").returncode == 0
        yield


def output_of(*words):
    done = forked_process.run([sys.executable, *words], timeout=RUN_S)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_each_settings_file_of_the_last_releases_examples_loads(tmp_path):
    verbs = SELLERS | OTHER_SETTINGS
    paths = {it.removeprefix("examples/") for it in released_files() if it.startswith("examples/")}
    used_by_scripts = ("drive/", "scenarios/")
    files = {it for it in paths if it.endswith(".toml") and not it.startswith(used_by_scripts)}
    assert files == verbs.keys()
    for path, verb in verbs.items():
        example, name = path.split("/")
        file = copy_example(example, tmp_path / example) / name
        file.write_text(file.read_text().replace('"HEX"', f'"{"ab" * 32}"'))
        assert load(file, settings_class(verb)).network == "pilot"


@pytest.mark.parametrize("path", slow_after(1, SELLERS))
def test_seller_of_the_last_releases_example_starts(path, tmp_path):
    example, name = path.split("/")
    with selling(SELLERS[path], copy_example(example, tmp_path) / name):
        assert run_here("wallet", "show", "--card", "card.toml").returncode == 0


@pytest.mark.parametrize(
    "driver", slow_after(1, ["web_charger:WebCharger", "serial_charger:SerialCharger"])
)
def test_driver_of_the_last_releases_example_passes_the_conformance_suite(driver, tmp_path):
    copy_example(driver.partition(":")[0], tmp_path)
    words = ["-m", "pytest", "-q", "--driver", driver, "--driver-rig", "rig:Rig"]
    done = subprocess.run(
        [sys.executable, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"\d\d passed", done.stdout)


def test_javascript_car_of_the_last_release_pays_a_charge_on_a_public_ledger(tmp_path):
    node, package = foreign_package("zeromq")
    (copy_example("javascript_car", tmp_path) / "node_modules").symlink_to(package.parent)
    with selling("charger", tmp_path / "charger.toml", is_public=True):
        command = [node, "buy.mjs", "card.toml", "site", "--wh", "10"]
        said = subprocess.check_output(command, text=True, timeout=RUN_S)
        assert "paid 0.03 tokens for 10 Wh" in said
        receipt = re.search(r"saved (\S+)", said)[1]
        subprocess.run([node, "verify.mjs", "card.toml", receipt], check=True, timeout=RUN_S)
    assert run_here("receipt", "verify", receipt, "--policy", "data/policy.toml").returncode == 0


def test_reading_of_the_last_releases_sensor_is_accepted(tmp_path):
    """Its channel's code also runs on CPython. `tests/sensor` has the chip and the meter."""
    copy_example("sensor", tmp_path)
    program = """
import json, time, signed_channel
channel = signed_channel.SignedChannel("street", "anna", bytes(32))
sent = channel.slice_of(b"21.5", time.time_ns() // 1000, bytes(32))
print(json.dumps([channel.channel_key, [(topic, data.hex()) for topic, data, _ in sent]]))
"""
    key, publications = json.loads(output_of("-c", program))

    listeners, received, problems = {}, [], []
    subscriber = Subscriber(Channel.parse(key), heard=received.append, told=problems.append)
    subscriber.listen(SimpleNamespace(listen=listeners.__setitem__))
    for topic, payload in publications:
        listeners[topic](topic, bytes.fromhex(payload))

    assert ([each.content for each in received], problems) == ([b"21.5"], [])


async def test_publisher_of_the_last_releases_manual_publishes(monkeypatch, capsys):
    (program,) = released_programs("docs/extras/channels.md")
    Path("air.py").write_text(program)
    assert (await asyncio.to_thread(run_here, "key", "new", "air.key")).returncode == 0
    async with embedded_broker() as url:
        monkeypatch.setattr("tangleway.runtime.BrokerSettings", partial(BrokerSettings, url=url))
        await asyncio.to_thread(runpy.run_path, "air.py")
    assert "tangleway/berlin/data/air+" in capsys.readouterr().out


def test_buyers_and_car_wash_of_the_last_release_trade_in_a_town(tmp_path, monkeypatch):
    copy_example("scenarios", tmp_path)
    trip, report = released_programs("docs/cars/programs.md")
    Path("trip.py").write_text(f"{trip}\nimport asyncio\nasyncio.run(trip())\n")
    Path("charge.py").write_text(released_programs("docs/start/scripts.md")[4])
    mill = Owner(tmp_path / "mill", tmp_path / "mill.log")

    async def send_reports():
        async with tw.Vehicle.open(card="anna.toml") as car:
            exec(report, {"car": car})

    with owners_in(tmp_path, monkeypatch) as town:
        town.found()
        page = f"--address http://127.0.0.1:{free_port()}"
        town.type(f"site new mill --emulated --yes --price 0.40 --time-zone UTC {page} {JOIN}")
        mill.edit(r'ws://127.0.0.1:\d+/ocpp"', f'ws://127.0.0.1:{free_port()}/ocpp"\nsample_s = 1')
        town.type("site run mill &")
        town.type(f"toll --name bridge --price 0.25 {JOIN} &")
        town.type(f"parking --name square --price 2 --bays 3 {JOIN} &")
        town.type("ledger card street 1 -o foam.toml")
        town.type("ledger card street 100 -o anna.toml")
        with running(sys.executable, "car_wash.py"):
            wait_for(lambda: "foam" in run_here("buy", "--card", "anna.toml").stdout, "the advert")
            assert output_of("buy_wash.py").startswith("Paid 8.00 for a wash.")

            mill.do("site plug 1")
            energy_wh, paid, _ = output_of("charge.py").split()
            assert 40 <= float(energy_wh) <= 50
            assert float(paid) == pytest.approx(float(energy_wh) * 0.40 / 1_000)
            mill.do("site unplug 1")

            mill.until_outlet("1", "free")
            mill.do("site plug 2")
            with running(sys.executable, "trip.py") as car:
                mill.until_outlet("2", r"charging +\S+ +\S+ +(?!0\.0+ )\d")  # with some energy
                mill.do("site unplug 2")  # Its 10 kWh would take an hour.
                assert car.wait(RUN_S) == 0
        asyncio.run(send_reports())

        assert len(list(Path("washed").iterdir())) == 2
        assert town.facts("wallet show --key-file bridge/toll.key")["balance"] == 250_000
        assert [each["place"] for each in mill.until_sales(2)] == ["1", "2"]
