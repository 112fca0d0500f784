"""A car park or a toll gate with its real socket and journal, and a dashboard that commands it.

Neither has a node or a broker, so everything here also shows what works during their outage.
"""

import random
from contextlib import asynccontextmanager

import structlog

from ledger_core import KeyPair
from parking_agent import ParkingSettings, TollSettings
from parking_agent.agent import parking_device_host
from parking_agent.toll import KIND
from tangleway.cli.watching.own_gates import gate_links
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.model import new_model
from tangleway.runtime import DriverSilentError, EarlyPorts, SqlJournal, SystemClock
from tangleway.settings import load
from tests.support.dashboard.questions import answer
from tests.support.parking.loop_gate import LOOP_GATE, LoopGate
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still import StillViewer, picture

NETWORK = """\
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
ledger.endpoint = "tcp://127.0.0.1:1"
ledger.node_key = "3ccd241cffc9b3618044b97d036d8614593d8b017c340f1dee8773385517654b"
"""

CAR_PARK = f"""\
name = "square"
{NETWORK}
bays = 20
pricing.tariff.elements = [
    {{ kind = "flat", price = "1" }},
    {{ kind = "time", price = "0.01", whole_stay = true }},
]
pricing.occupancy_percent = 0
entries.north.driver = "{LOOP_GATE}"
entries.south.driver = "tests.parking.staffed_gates:DeadRelay"
exit = {{ driver = "{LOOP_GATE}", opens_on_fault = true }}
"""

TOLL_GATE = f"""\
name = "bridge"
{NETWORK}
pricing.classes = {{ car = "2.50", truck = "7" }}
gate.driver = "{LOOP_GATE}"
"""


class DeadRelay(LoopGate):
    trouble = "gate 'south': 'relay-2' is offline: check its power"

    async def pulse_open(self, seconds):
        raise DriverSilentError(self.trouble)


@asynccontextmanager
async def running(config):
    """Run the seller of a settings file, and yield its backend."""
    if "bays" in config.read_text():
        host = parking_device_host(load(config, ParkingSettings))
    else:
        host = KIND.household(load(config, TollSettings))
    journal = await SqlJournal.open(config.with_name("journal.db"))
    early = EarlyPorts(
        KeyPair.generate(),
        clock=SystemClock(),
        random=random.Random(1),
        journal=journal,
        log=structlog.get_logger(),
    )
    try:
        async with host.open(early):
            yield host._backend
    finally:
        await journal.close()


def dashboard_of(*configs, **options):
    viewer = StillViewer(new_model(SystemClock().now_us(), sources={}))
    return DashboardApp(viewer, gates=gate_links(configs), **options)


async def sees(app, *texts):
    """Wait until the screen shows all texts, however their lines break; return its words."""

    def words():
        return " ".join(picture(app).replace("│", " ").replace("▌", " ").split())

    try:
        await until(lambda: all(each in words() for each in texts), repr(texts))
    except AssertionError as error:
        error.add_note(picture(app))
        raise
    return words()


async def confirm(pilot, reason="x"):
    """Type a reason into the open question, and wait until its command is done."""
    await answer(pilot, reason)
    await until(lambda: len(pilot.app.screen_stack) == 1, "the end of the question")
