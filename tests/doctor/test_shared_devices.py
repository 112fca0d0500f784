"""A running site whose file names one device twice bills its energy once, and says so."""

import asyncio
import random
import subprocess
import threading
import time
from contextlib import contextmanager
from types import SimpleNamespace
from unittest import mock

import pytest

from charger_agent import OutletSettings, SharedParts
from charger_agent.duplicate_outlets import distinct_drivers
from scenarios.simulation.clock import SimulatedClock
from scenarios.simulation.loop import VirtualLoop
from tangleway.runtime import DevicePorts
from tests.doctor.site_files import DEVICES, outlets, park, wallboxes, write_site
from tests.integration.support.whole_site import owner_in, released_sources, wait_for
from tests.support.chargers.virtual_site import virtual_loop
from tests.support.modbus.device import Connection, ModbusBox
from tests.support.modbus.modbus_site import Wires
from tests.support.modbus.vendor_boxes import HeidelbergEnergyControl
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND
from tests.support.town.shops import charger

PAGE = [("http://charge.example:{web}", "http://127.0.0.1:{page}"), ('"0.49"', '"4.9"')]
BOX = 'map = "heidelberg", address = "rtu://127.0.0.1:{PORT}"'


def alerts(owner):
    return {each["kind"]: each["text"] for each in owner.ask("status")["alerts"]}


def buy(owner, outlet):
    owner.pay(f"mill/{outlet}", owner.ask("kiosk card 200")["code"])
    owner.until_charged(outlet)


def assert_is_not_for_sale(owner, outlet):
    async def look(phone):
        await phone.load(f"/at/mill/{outlet}")
        await phone.until("out of order")

    owner.on_phone(look)


@contextmanager
def heidelbergs(*names):
    """Yield wallboxes on loopback ports, by name. Each has `port`, and `do` for its controls."""
    began_s = time.monotonic()
    clock = SimpleNamespace(story_s=lambda: time.monotonic() - began_s)
    loop = asyncio.new_event_loop()
    boxes = {name: HeidelbergEnergyControl(clock) for name in names}
    servers = []
    for box in boxes.values():
        serving = loop.create_server(lambda box=box: Connection(box, is_rtu=True), "127.0.0.1", 0)
        servers.append(loop.run_until_complete(serving))
        box.port = servers[-1].sockets[0].getsockname()[1]
        box.do = lambda word, box=box: asyncio.run_coroutine_threadsafe(
            box.controls[word].act([]), loop
        ).result()
    (thread := threading.Thread(target=loop.run_forever)).start()
    try:
        yield boxes
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        for server in servers:
            server.close()
        loop.run_until_complete(asyncio.sleep(0))
        loop.close()


@contextmanager
def running_command(*words):
    process = forked_process.start([COMMAND, *words], stdin=subprocess.PIPE, text=True)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def modbus(*names):
    return outlets("modbus", *(BOX.replace("PORT", each) for each in names)) + PAGE


@pytest.mark.alerts("device-shared", in_process=False)
def test_open_sale_keeps_its_wallbox_after_an_edit_and_its_energy_is_billed_once(tmp_path):
    with heidelbergs("a", "b") as boxes, owner_in(tmp_path) as owner:
        box = boxes["b"]
        first_wh = box.outlet.energy_wh
        ports = write_site(owner.folder, modbus("a", "b"), a=boxes["a"].port, b=box.port)
        owner.start()
        box.do("plug")
        buy(owner, "2")

        write_site(owner.folder, modbus("b", "b"), **ports)
        assert owner.attempt("doctor --site .").stdout.count("failed") == 1  # not its own ports
        owner.restart()
        wait_for(lambda: "device-shared" in alerts(owner), "the alert")
        assert "outlet 2 also uses the wallbox" in alerts(owner)["device-shared"]
        assert_is_not_for_sale(owner, "1")
        restarted_wh = box.outlet.energy_wh
        wait_for(lambda: box.outlet.energy_wh > restarted_wh + 10, "more energy")

        box.do("unplug")
        (sale,) = owner.until_sales(1)
        assert float(sale["kWh"]) * 1000 == pytest.approx(box.outlet.energy_wh - first_wh, abs=12)
        owner.until_books_agree()

        write_site(owner.folder, modbus("a", "b"), **ports)  # as the alert says
        owner.restart()
        owner.until_outlet("1", "free")
        assert alerts(owner) == {}


@pytest.mark.parametrize(
    ("driver", "options", "name"),
    [
        ("goe", 'serial = "012345"', "012345"),
        pytest.param(
            "openevse",
            'base_topic = "box", cars_use_all_phases = true',
            "box",
            marks=pytest.mark.slow,
        ),
    ],
)
def test_only_the_first_outlet_sells(tmp_path, servers, driver, options, name):
    broker = DEVICES.format(**servers.ports)
    with (
        owner_in(tmp_path) as owner,
        running_command("fake", driver, "--name", name, "--broker", broker) as box,
    ):
        write_site(owner.folder, wallboxes(driver, options, options) + PAGE, **servers.ports)
        owner.start()
        owner.until_outlet("1", "free")
        box.stdin.write("plug 11000\n")
        box.stdin.flush()
        buy(owner, "1")

        assert_is_not_for_sale(owner, "2")
        assert alerts(owner).keys() == {"device-shared"}
        powers_w = [each["power_w"] for each in owner.ask("site show")["outlets"]]
        assert powers_w == [pytest.approx(11_000, rel=0.1), 0]


def test_connector_that_is_named_twice_sells_at_one_outlet(tmp_path):
    edits = [("connector = 2", "connector = 1"), ("emulated = false", "emulated = true"), *PAGE]
    with owner_in(tmp_path) as owner:
        write_site(
            owner.folder,
            [*edits, ('"4.9"', '"49"'), ("password_file", "sample_s = 1\npassword_file")],
        )
        owner.start()
        owner.until_said('49 EUR for a kWh is probably meant in cents: write "0.49"')

        assert len(owner.charge("1")) == 1
        assert "connector 1 of station CP1" in alerts(owner)["device-shared"]


@pytest.mark.alerts("relay-shared", in_process=False)
@pytest.mark.cures("relay-shared", in_process=False)
def test_barriers_that_share_a_relay_keep_working(tmp_path, servers):
    broker = DEVICES.format(**servers.ports)
    with (
        owner_in(tmp_path) as owner,
        running_command("fake", "shelly", "--name", "s", "--broker", broker),
    ):
        ports = write_site(
            owner.folder, park('prefix = "s"', 'prefix = "s", edge_s = 0.5') + PAGE, **servers.ports
        )
        assert "has the same relay" in owner.attempt("doctor gate").stdout
        owner.start()

        assert "car_park.entry also uses relay 0 of s" in owner.said
        wait_for(lambda: "also uses" in owner.attempt("status").stdout, "the warning")
        assert "relay-shared" in owner.attempt("status --json").stdout
        for barrier in ("entry", "exit"):
            owner.do(f"gate open {barrier} --reason test")

        write_site(owner.folder, park('prefix = "s"', 'prefix = "t"') + PAGE, **ports)
        owner.restart()
        assert "also uses" not in owner.said + owner.attempt("status").stdout


@pytest.mark.slow
def test_only_the_older_of_two_sales_at_one_wallbox_goes_on_after_an_upgrade(tmp_path):
    with heidelbergs("a") as boxes, owner_in(tmp_path) as owner:
        box = boxes["a"]
        write_site(owner.folder, modbus("a", "a"), a=box.port)
        owner.sources = released_sources("00e2073c", tmp_path / "released")
        owner.start()
        box.do("plug")
        buy(owner, "2")
        buy(owner, "1")

        owner.sources = None
        owner.restart()
        (ended,) = owner.until_sales(1)
        restarted_wh = box.outlet.energy_wh
        wait_for(lambda: box.outlet.energy_wh > restarted_wh + 10, "more energy")
        owner.until_charged("2")

        box.do("unplug")
        assert ended["place"] == "1"
        assert {each["place"] for each in owner.until_sales(2)} == {"1", "2"}
        owner.until_books_agree()


class IdleMeter(ModbusBox):
    def registers(self, table):
        return dict.fromkeys(range(0x200), 0)


def test_wallbox_that_only_shares_its_meter_is_kept_off():
    def outlet(name):
        meter = {"map": "eastron_sdm630", "address": "meter"}
        options = {"map": "heidelberg", "address": f"rtu://{name}:4196", "meter": meter}
        return OutletSettings(name=name, power_w_max=11_040, driver="modbus", options=options)

    async def check(clock):
        box = HeidelbergEnergyControl(clock)
        box.outlet.plug_in(11_040)
        box.offer(16)
        connect = staticmethod(Wires(b=box, meter=IdleMeter(clock)).connect)
        ports = DevicePorts(clock=clock, random=random.Random(0))
        drivers = distinct_drivers(
            charger(outlets=(outlet("a"), outlet("b"))), ports, SharedParts()
        )
        with mock.patch.object(VirtualLoop, "create_connection", connect):
            await drivers["b"].open()
            for _ in range(120):
                assert "also uses the meter" in (await drivers["b"].status()).fault
                await clock.sleep(1)
            first_wh = box.outlet.energy_wh
            await clock.sleep(5)
            assert box.outlet.energy_wh == first_wh
            await drivers["b"].close()

    with virtual_loop() as loop:
        loop.run_until_complete(
            check(SimulatedClock(loop, began_us=0, began_simulated_s=0, speed=1))
        )
