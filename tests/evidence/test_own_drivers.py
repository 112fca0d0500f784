"""A correct own driver passes the doctor, and a wrong one is told why."""

import asyncio
import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.error import HTTPError

import pytest

from charger_agent import (
    ChargerReading,
    CheckVerdict,
    DriverError,
    SimpleCharger,
    web_request,
)
from charger_agent.commissioning import Checkup
from charger_agent.commissioning.side_by_side import SharedChecks
from charger_agent.commissioning.site_checkup import _run_side_by_side
from scenarios.simulation.clock import SimulatedClock
from tangleway.lab.driver_suite import WireClock
from tangleway.lab.fakes import OutletPhysics
from tests.support.chargers.virtual_site import virtual_loop
from tests.support.drivers.setups import driver_setup


class Box(SimpleCharger):
    """A wallbox with a car. It answers `per_s` requests a second, in bursts of twice as many."""

    per_s = 1_000
    requests_per_read = 1
    power_unit_w = 1
    energy_unit_wh = 1

    def __init__(self, setup):
        super().__init__(setup)
        self.now_s = setup.clock.story_s
        self.outlet = OutletPhysics(setup.clock, rated_w=22_080)
        self.outlet.plug_in(11_000)
        self.left = 2 * self.per_s
        self.asked_s = self.now_s()
        self.reads = 0

    def request(self):
        self.left = min(2 * self.per_s, self.left + (self.now_s() - self.asked_s) * self.per_s)
        self.asked_s = self.now_s()
        if self.left < 1:
            raise HTTPError("", 429, "", None, None)
        self.left -= 1

    async def read(self):
        self.reads += 1
        for _ in range(self.requests_per_read):
            self.request()
        return ChargerReading(
            has_car=True,
            power_w=self.outlet.power_w / self.power_unit_w,
            energy_wh=int(self.outlet.energy_wh) / self.energy_unit_wh,
        )

    async def set_current(self, amperes):
        self.request()
        self.outlet.limit(amperes * 690)
        self.outlet.switch(on=amperes > 0)


def box_with(clock, **members):
    return type("Box", (Box,), members)(driver_setup(clock=clock))


def failures(*boxes, blocked_s=None):
    """Check boxes side by side; return the texts of each one's failures."""
    with virtual_loop() as loop:
        clock = SimulatedClock(loop, began_us=0, began_simulated_s=0, speed=1)
        shared = SharedChecks(None, dict.fromkeys("12", 22_000))
        if blocked_s is not None:
            now_us = clock.now_us
            clock.now_us = lambda: now_us() + round(sum(blocked_s) * 1e6)
        usual = {"kind": "box:Box", "power_w_max": 22_000, "fallback_w": 0, "clock": clock}
        checkups = [
            Checkup(str(number), box_with(clock, **members), shared=shared, **usual)
            for number, members in enumerate(boxes, 1)
        ]
        loop.run_until_complete(_run_side_by_side(checkups, None))
    results = [each.result().checks for each in checkups]
    return [[it.text for it in each if it.verdict is CheckVerdict.FAILED] for each in results]


@pytest.mark.parametrize(
    "members",
    [
        {"requests_per_read": 3},
        {"requests_per_read": 2, "per_s": 5},
        {"requests_per_read": 3, "per_s": 5},
        {"requests_per_read": 3, "per_s": 4, "read_s": 5},
        {"read_s": 10},
    ],
)
def test_correct_driver_passes_the_device_check_although_its_wallbox_is_rate_limited(members):
    assert failures(members) == [[]]


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ({"power_unit_w": 1_000}, "the power seems to be in kW"),
        ({"power_unit_w": 0.001}, "the power seems 1,000 times too high"),
        ({"energy_unit_wh": 1_000}, "the energy seems to be in kWh"),
        ({"energy_unit_wh": 0.001}, "let the driver return Wh"),
        ({"requests_per_read": 3, "per_s": 2}, "raise the driver's read_s"),
    ],
)
def test_doctor_command_reports_wrong_units_and_too_frequent_reads(members, words):
    (found,) = failures(members)

    assert words in found[0]


@pytest.mark.parametrize("method", ["read", "set_current"])
def test_doctor_command_fails_only_the_driver_that_blocks_the_event_loop(method):
    blocked_s = []

    async def blocking(box, *arguments):
        blocked_s.append(1.5)
        return await getattr(Box, method)(box, *arguments)

    healthy, blocker = failures({}, {method: blocking}, blocked_s=blocked_s)

    assert healthy == []
    assert "blocks the event loop for up to" in blocker[-1]


@pytest.mark.parametrize("members", [{}, {"read_s": 5}, {"per_s": 0}])
async def test_wallbox_is_polled_once_per_interval_even_if_reads_fail(members):
    box = box_with(clock := WireClock(), **members)

    for _ in range(40):
        results = await asyncio.gather(box.status(), box.meter(), return_exceptions=True)
        assert {isinstance(each, DriverError) for each in results} == {not box.per_s}
        await clock.pass_time(0.25)

    assert box.reads == 10 / box.read_s


class Echo(BaseHTTPRequestHandler):
    def do_PATCH(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.send_response(200)
        self.end_headers()
        sent = [self.headers["Authorization"], self.headers["Content-Type"], body]
        self.wfile.write(json.dumps(sent).encode())

    def do_GET(self):
        self.send_response(200 if self.path == "/moved" else 302)
        self.send_header("Location", "/moved")
        self.end_headers()

    def log_message(self, *_):
        pass


def test_web_request_sends_headers_and_method_and_follows_no_redirect_with_a_token():
    login = {"Authorization": "Bearer x"}
    with HTTPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        url = f"http://127.0.0.1:{server.server_port}/"
        try:
            answer = web_request(url, {"a": 6}, headers=login, method="patch")
            assert web_request(url) == ""
            with pytest.raises(HTTPError, match="302"):
                web_request(url, headers=login)
        finally:
            server.shutdown()

    assert answer == ["Bearer x", "application/json", '{"a": 6}']
