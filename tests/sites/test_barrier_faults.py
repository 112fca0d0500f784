"""Sites with real processes whose barriers fail: a dead relay, and a team's own barrier."""

import asyncio
import json
import re
import subprocess
import threading
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.manual import with_both_manuals
from tests.support.drivers.relay_bench import do, relay_bench
from tests.support.manual_pages import FENCE, ROOT
from tests.support.patience import until
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, run_here
from tests.support.processes.servers import free_port

CAR_PARK = """
[car_park]
bays = 3
pricing.published = true
pricing.tariff.elements = [{{ kind = "time", price = "36", whole_stay = true }}]

[car_park.exit]
driver = "shelly"
opens_on_fault = true
options = {{ broker = "{broker}", prefix = "exit" }}
"""


def add_to_site(owner, tables):
    with (owner.folder / "site.toml").open("a") as file:
        file.write(f"\n{tables}")


def status_of(owner):
    return " ".join(owner.attempt("status").stdout.split())


def sell_with_a_dead_exit(owner, broker):
    owner.create()
    add_to_site(owner, CAR_PARK.format(broker=broker))
    owner.start()
    wait_for(lambda: "exit: no answer" in status_of(owner), "the alert")
    assert len(owner.charge()) == 1

    async def park_and_pay(phone):
        await phone.load("/at/mill-parking")
        await phone.until("Park for up to")
        await phone.tap(code=owner.card)
        await phone.until("I am at the exit")

        async def owes_money():
            return bool(re.search(r'data-sum="cost" data-amount="[1-9]', await phone.load()))

        await until(owes_money, "the first cent")
        await phone.tap(do="stop")

    owner.on_phone(park_and_pay)
    owner.until_sales(2)


async def test_site_starts_with_an_offline_relay_and_lets_a_paid_car_out_when_it_is_back(tmp_path):
    async with relay_bench() as bench:
        relay = await bench.relay("shelly", "exit", initial_state="on")
        await do(relay, "off")
        with owner_in(tmp_path) as owner:
            await asyncio.to_thread(sell_with_a_dead_exit, owner, bench.url)
            moves = relay.gate.moves
            await do(relay, "on")
            await until(lambda: relay.gate.moves > moves, "the exit's opening")
            await asyncio.to_thread(
                wait_for, lambda: "exit:" not in status_of(owner), "the end of the alert"
            )


class ArmRequests(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path in ("/status", "/open") else 404)
        self.end_headers()

    def do_POST(self):
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.pulses.append(order["seconds"])
        self.do_GET()

    def log_message(self, *_):
        pass


@contextmanager
def http_barrier(port):
    """Run a barrier's web server during a block, and yield the list of its pulses."""
    with HTTPServer(("127.0.0.1", port), ArmRequests) as server:
        server.pulses = []
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.pulses
        finally:
            server.shutdown()


def doctor(owner, answers, *words):
    command = [COMMAND, "doctor", "gate", *words]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with forked_process.start(command, cwd=owner.folder, text=True, **pipes) as process:
        output, errors = process.communicate(answers)
    return subprocess.CompletedProcess(command, process.returncode, output, errors)


@with_both_manuals
def test_barrier_driver_from_the_docs_passes_doctor_sells_a_toll_and_reports_outages(
    tmp_path, programs_of
):
    blocks = dict(FENCE.findall((ROOT / "docs/parking/own-barrier.md").read_text("utf-8")))
    [driver] = programs_of("docs/parking/own-barrier.md")
    assert len(driver.splitlines()) <= 15
    port = free_port()

    async def pay(phone):
        await phone.load("/at/mill-toll")
        await phone.until("Pay the toll of")
        await phone.tap(code=card)
        await phone.until("The toll is paid")

    with owner_in(tmp_path) as owner:
        options = ["--toll", "2.50", "--yes", "--address", f"http://127.0.0.1:{free_port()}"]
        assert run_here("site", "new", owner.folder, *options).returncode == 0
        (owner.folder / "arm.py").write_text(driver)
        add_to_site(owner, blocks["toml"].replace("192.168.1.50", f"127.0.0.1:{port}"))
        offline = doctor(owner, "", "--json")
        assert (offline.returncode, json.loads(offline.stdout)["ok"]) == (3, False)

        with http_barrier(port) as pulses:
            checked = doctor(owner, "y\nwhat?\ny\ny\ny\n")
            assert (checked.returncode, pulses) == (0, [5])
            assert "All checks passed" in checked.stdout
            owner.start()
            card = owner.ask("kiosk card 20")["code"]
            owner.on_phone(pay)
            assert pulses == [5, 5]

        off_s = time.monotonic()
        wait_for(lambda: "refuses the connection" in status_of(owner), "the alert")
        assert time.monotonic() - off_s < 60
