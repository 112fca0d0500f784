"""What tests share: one node for each test process with its bank, and brokers of each kind."""

from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path

import pytest

from tangleway.runtime import embedded_broker
from tests.integration.support.charging_street import Bank, simulation_speed
from tests.integration.support.mill import Mill, open_mill
from tests.support.processes.forked_parts import forking_parts
from tests.support.processes.forked_process import template
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.servers import LiveNode, free_port, live_node, mosquitto

BANKS: dict[str, Bank] = {}
"""The bank of each node: its cars get their money once."""


@pytest.fixture(autouse=True, scope="module")
def forked_parts():
    """Let a scenario or a site that runs in the test's own process fork its parts, too."""
    with forking_parts(template):
        yield


@pytest.fixture(scope="session")
def street_node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LiveNode]:
    """Yield a node that all streets of a test process share."""
    with live_node(tmp_path_factory.mktemp("node")) as found:
        yield found


@pytest.fixture
async def bank(street_node: LiveNode) -> Bank:
    """Return cars with money at the node."""
    if street_node.endpoint not in BANKS:
        BANKS[street_node.endpoint] = await Bank.open(street_node)
    return BANKS[street_node.endpoint]


@pytest.fixture
async def mill(
    bank: Bank, tmp_path: Path, server_program: Callable[[str], Path]
) -> AsyncIterator[Mill]:
    """Return a site whose station has come."""
    async with open_mill(
        bank, tmp_path, server_program("mosquitto"), speed=simulation_speed()
    ) as found:
        yield found


@pytest.fixture
async def real_mill(
    bank: Bank, tmp_path: Path, server_program: Callable[[str], Path]
) -> AsyncIterator[Mill]:
    """Return the same in real time, for the command."""
    async with open_mill(bank, tmp_path, server_program("mosquitto"), speed=1.0) as found:
        yield found


@pytest.fixture(params=["amqtt", "mosquitto"])
async def url(
    request: pytest.FixtureRequest, tmp_path: Path, server_program: Callable[[str], Path]
) -> AsyncIterator[str]:
    """Yield the address of a broker of each kind: one speaks MQTT 5, the other does not."""
    running = (
        embedded_broker()
        if request.param == "amqtt"
        else mosquitto(server_program("mosquitto"), tmp_path, free_port())
    )
    async with running as address:
        yield address


@pytest.fixture
def server(server_program: Callable[[str], Path]) -> Iterator[MosquittoServer]:
    """Return a mosquitto of the test's own, which it may restart."""
    with MosquittoServer(server_program("mosquitto")) as server:
        yield server
