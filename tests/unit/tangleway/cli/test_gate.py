"""The verb `gate` at a site that runs: a real socket, a settings file, a barrier behind it."""

import asyncio
import json
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import structlog

from ledger_core import KeyPair
from parking_agent import ParkingSettings, Position
from parking_agent.agent import parking_device_host
from parking_agent.parking_seller import ParkingSeller
from tangleway.cli.command import run_command
from tangleway.devices import DeviceMessage
from tangleway.runtime import EarlyPorts, MemoryJournal, SystemClock
from tangleway.settings import load
from tests.support.patience import PATIENCE_S

SITE = """\
name = "square"
network = "pilot"
key_file = "site.key"
position_m = [0, 0]
bays = 3

[ledger]
endpoint = "tcp://127.0.0.1:1"
node_key = "3ccd241cffc9b3618044b97d036d8614593d8b017c340f1dee8773385517654b"

[pricing.tariff]
elements = [{ kind = "time", price = "6" }, { kind = "parking_time", price = "12" }]
"""


@asynccontextmanager
async def running(config: Path, journal: MemoryJournal) -> AsyncIterator[ParkingSeller]:
    """Let a car park live that has neither node nor broker; yield its seller, the barriers open."""
    settings = load(config, ParkingSettings)
    device_host = parking_device_host(settings)
    early = EarlyPorts(
        KeyPair.generate(),
        clock=SystemClock(speed=60),
        random=random.Random(1),
        journal=journal,
        log=structlog.get_logger(),
    )
    async with device_host.open(early):
        seller = device_host._backend
        assert isinstance(seller, ParkingSeller)
        async with asyncio.timeout(PATIENCE_S):
            await seller.open()
        yield seller


@pytest.fixture
def config(tmp_path: Path) -> Path:
    """Return the settings file of a car park."""
    file = tmp_path / "parking.toml"
    file.write_text(SITE, "utf-8")
    return file


async def gate(config: Path, *words: str) -> int:
    """Type an order, as somebody at another terminal would; return the exit code."""
    return await asyncio.to_thread(run_command, ["gate", *words, "--config", str(config)])


@pytest.mark.heavy
async def test_gate_commands_move_barriers_and_their_effects_survive_a_restart(
    config: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    journal = MemoryJournal()
    async with running(config, journal) as seller:
        assert await gate(config, "open", "entry", "--reason", "no telephone") == 0
        assert "the car has bay-1" in capsys.readouterr().out
        assert seller.status["inside"] == 1
        assert await gate(config, "open", "all") == 0
        positions = {await each.position() for each in seller.gates.values()}
        assert Position.CLOSED not in positions
    async with running(config, journal) as seller:
        assert await gate(config, "show", "--json") == 0
        shown = json.loads(capsys.readouterr().out.splitlines()[-1])
        assert (shown["standing"], shown["inside"][0]["bay"]) == ("all open", "bay-1")
        assert [each["order"]["reason"] for each in shown["orders"]] == ["no telephone", ""]
        assert await gate(config, "resume", "--reason", "all clear") == 0
        assert await gate(config, "open", "exit", "--reason", "goes home") == 0
        assert (seller.status["inside"], seller.closure) == (0, None)


@pytest.mark.parametrize(
    ("words", "code", "why"),
    [
        (("open", "exti", "--reason", "x"), 2, "there is no barrier 'exti'"),
        (
            ("open", "exit", "--reason", "x", "--who", "bay-9"),
            2,
            "0 cars inside match 'bay-9'",
        ),
        (("refund", "3f9a12c4", "--reason", "x"), 3, "the node has not answered yet"),
        (("refund", "3f9a12c4", "--reason", "x", "--amount", "much"), 2, "much"),
        (("close",), 2, "a reason is missing: add --reason TEXT"),
    ],
)
async def test_invalid_gate_command_prints_one_error_and_moves_no_barrier(
    config: Path, capsys: pytest.CaptureFixture[str], words: tuple[str, ...], code: int, why: str
) -> None:
    async with running(config, MemoryJournal()) as seller:
        assert await gate(config, *words) == code
        reported = capsys.readouterr().err.splitlines()[-1]
        assert reported.startswith("tangleway: ")
        assert why in reported
        assert {await each.position() for each in seller.gates.values()} == {Position.CLOSED}


def test_gate_command_reports_a_site_that_is_not_running(
    config: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_command(["gate", "open", "all", "--config", str(config)]) == 3
    assert "no running site listens at" in capsys.readouterr().err


@pytest.mark.heavy
async def test_gate_show_prints_a_sensors_last_value_or_its_fault(
    config: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = '{ broker = "mqtt://127.0.0.1:1", topic = "kerb" }'  # It is never opened.
    config.write_text(f'{SITE}[bay_sensors.bay-1]\ndriver = "mqtt"\noptions = {options}\n', "utf-8")
    async with running(config, MemoryJournal()) as seller:
        sensor = seller._site.bay_sensors._sensors["bay-1"]
        sensor._handle_message(DeviceMessage("kerb", b"2.0", is_retained=False))
        assert await gate(config, "show") == 0
        assert "sensor    bay-1: 2.0, taken for a vehicle" in capsys.readouterr().out

        sensor._handle_message(DeviceMessage("kerb", b"error", is_retained=False))
        assert await gate(config, "show") == 0
        assert "FAULT     bay-1: " in capsys.readouterr().out
