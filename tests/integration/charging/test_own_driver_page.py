"""The page "Write a driver": its driver passes the doctor, and sells under `site run`."""

import json
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from tests.integration.support.whole_site import owner_in
from tests.released.manual import with_both_manuals
from tests.support.processes.running_command import COMMAND, run_here
from tests.support.processes.servers import free_port


class Wallbox(HTTPServer):
    """A one-phase wallbox that takes 6 to 32 A, and whose meter counts by 10 Wh."""

    has_car, amperes, energy_wh, counted_at_s = True, 0, 812_340.0, 0.0

    def state(self):
        now_s, watts = time.monotonic(), self.amperes * 230 * self.has_car
        self.energy_wh += watts * (now_s - self.counted_at_s) / 3_600
        self.counted_at_s = now_s
        pilot = "C" if watts else "B" if self.has_car else "A"
        return {"cp": pilot, "watts": watts, "wh": self.energy_wh // 10 * 10}


class Requests(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(self.server.state()).encode())

    def do_POST(self):
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.headers["Content-Type"] != "application/json" or not 6 <= order["amps"] <= 32:
            self.send_error(400)
            return
        self.server.state()
        self.server.amperes = order["amps"] * order["on"]
        self.do_GET()

    def log_message(self, *_):
        pass


@pytest.fixture
def wallbox():
    with Wallbox(("127.0.0.1", 0), Requests) as server:
        threading.Thread(target=server.serve_forever).start()
        yield server
        server.shutdown()


@with_both_manuals
def test_example_driver_from_the_docs_passes_the_doctor_and_sells_a_charge(
    tmp_path, wallbox, programs_of
):
    [driver] = programs_of("docs/charging/own-driver.md")
    assert len(driver.splitlines()) <= 30

    with owner_in(tmp_path, "yard") as owner:
        options = ["--price", "10", "--address", f"http://127.0.0.1:{free_port()}"]
        assert (
            run_here("site", "new", owner.folder, "--driver", "box:Box", *options).returncode == 0
        )
        assert "class Box(SimpleCharger)" in (owner.folder / "box.py").read_text()
        (owner.folder / "box.py").write_text(driver)
        owner.edit("19305", str(wallbox.server_port))
        owner.edit(r'power_w_max = "\d+ kW"', 'power_w_max = "7.4 kW"')
        said = subprocess.check_output([COMMAND, "doctor", "charger"], cwd=owner.folder, text=True)
        assert "WARNING limit expiry" in said
        assert "WARNING fallback" in said
        assert "1883" not in said
        assert "by 10 Wh" in said

        before_wh = wallbox.energy_wh
        owner.start()
        owner.pay("yard/1", owner.ask("kiosk card 20")["code"])
        owner.until_charged("1")
        wallbox.has_car = False
        [sale] = owner.until_sales(1)

    billed_wh = float(sale["EUR"]) * 100
    assert billed_wh > 0
    assert billed_wh == pytest.approx(wallbox.energy_wh - before_wh, abs=20)
    assert wallbox.amperes == 0
