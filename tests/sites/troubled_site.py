"""A running site with two troubles for its staff, and a paid toll.

A car waits at the closed exit, and a side entry's relay is offline.
"""

import gc
import time
from unittest.mock import patch

from tangleway.dashboard import terminal
from tests.integration.support.whole_site import wait_for
from tests.sites.gate_site import create, pay_toll
from tests.support.processes.servers import free_port

CARS = 3
"""How many cars the car park has on its books; one of them has left."""

OPEN_S = 9
"""How long an emulated barrier needs to open, wait and close again. [s]"""

DEAD_LANE = """
[car_park.entries.side]
driver = "tasmota"
options = {{ broker = "mqtt://127.0.0.1:{port}", topic = "side" }}
sensor = {{ driver = "tasmota" }}
"""


def cause_troubles(owner, *, hour_price="36"):
    create(owner, ["park", "toll"])
    owner.edit("^bays = 3", "bays = 20")
    owner.edit('price = "36"', f'price = "{hour_price}"')
    owner.edit(
        r"^\[car_park.entry]", DEAD_LANE.format(port=free_port()) + "[car_park.entries.main]"
    )
    owner.start()
    owner.do("site drive main")
    for barrier in ["main"] * CARS + ["exit"]:
        owner.do(f"gate open {barrier} --seller parking --reason 'no phone'")
    closed_s = time.monotonic() + OPEN_S
    pay_toll(owner)
    wait_for(lambda: time.monotonic() > closed_s, "the closed exit")  # No relay reports that.
    owner.do("site drive exit")


def dashboard_of(owner):
    """Return the app that `tangleway dashboard` shows for the site."""
    with (
        patch.object(terminal, "check_terminal"),
        patch.object(terminal, "show", return_value=0) as show,
    ):
        owner.do(f"dashboard {owner.folder}")
    gc.enable()  # The command leaves that to its first picture.
    return show.call_args.args[0]
