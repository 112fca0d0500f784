"""`site run` behind a building's meter that reports late, through a real broker."""

import json
import time
from collections import deque

from paho.mqtt.publish import single

from tests.integration.support.whole_site import owner_in, wait_for

AMPERE_W = 690
FUSE_A = 32
LAG_S = 4


class LaggingMeter:
    """Publishes the building's load and the car's power of some seconds ago."""

    def __init__(self, owner, port):
        self._owner, self._port = owner, port
        self._history = deque([(0.0, 0)])
        self.building_a, self.car_w, self.alerts = FUSE_A - 10.2, [], []
        self.shown_car_w = 0

    def report(self):
        site, now_s = self._owner.ask("site show"), time.monotonic()
        self.car_w.append(sum(each["power_w"] for each in site["outlets"]))
        self.alerts += [each for each in site["alerts"] if "building meter" in each["about"]]
        self._history.append((now_s, self.car_w[-1]))
        while self._history[1][0] <= now_s - LAG_S:
            self._history.popleft()

        self.shown_car_w = self._history[0][1]
        phase_w = (self.building_a * AMPERE_W + self.shown_car_w) / 3 + len(self.car_w) % 7
        report = json.dumps(dict.fromkeys(("l1", "l2", "l3"), phase_w))
        single("house/meter", report, hostname="127.0.0.1", port=self._port)

    def until_it_shows(self, amperes):
        def shows():
            self.report()
            return abs(self.shown_car_w - amperes * AMPERE_W) < 200

        wait_for(shows, f"a car with {amperes} A")


def test_charging_power_follows_a_lagging_building_meter_without_pausing(tmp_path, server):
    with owner_in(tmp_path) as owner:
        owner.create()
        options = f'broker = "{server.url}", topic = "house/meter"'
        paths = 'phase_paths = ["l1", "l2", "l3"]'
        owner.edit("^site_power_w.*", f"site_power_w = {FUSE_A * AMPERE_W}")
        owner.edit(r"\Z", f"\n[meter]\noptions = {{ {options}, {paths} }}\n")
        owner.start()
        meter = LaggingMeter(owner, server.port)
        meter.report()
        owner.do("site plug 1")
        owner.pay("mill/1", owner.ask("kiosk card 500")["code"])

        meter.until_it_shows(10)
        meter.building_a += 3
        meter.until_it_shows(7)
        assert "building leaves" in owner.do("site show")

    first = next(index for index, power_w in enumerate(meter.car_w) if power_w)
    assert min(meter.car_w[first:]) > 6.5 * AMPERE_W
    assert max(meter.car_w) < 10.5 * AMPERE_W
    assert not meter.alerts
