"""`tangleway charger --with-ledger`: one command, and stations are served whatever is away."""

import asyncio
import json
import os
import re
import signal
import socket
from pathlib import Path
from typing import Any

import pytest
from websockets.asyncio.client import connect
from websockets.typing import Subprotocol

from ledger_core import TOKEN, KeyPair
from tangleway.node import LedgerClient
from tangleway.operations.sites.local_ledger import begin
from tangleway.runtime import AgentSettings, LedgerSettings, SystemClock
from tangleway.settings import write_key
from tests.integration.support.example_site import config, said, site
from tests.support.processes.running_command import END_S, run_command
from tests.support.processes.servers import NETWORK, live_node


async def beat(url: str) -> Any:
    """Call as a station, and return what a heartbeat is answered."""
    async with connect(url, subprotocols=[Subprotocol("ocpp1.6")]) as socket:
        await socket.send('[2,"1","Heartbeat",{}]')
        return json.loads(await socket.recv())


def node_of(folder: Path) -> int:
    """Return the process of the node whose settings are in a folder."""
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            words = (entry / "cmdline").read_bytes().split(b"\0") if entry.exists() else []
            if os.fsencode(folder / "node.toml") in words and b"tangleway.node" in words:
                return int(entry.name)
    raise AssertionError("there is no node")


@pytest.mark.skipif(not Path("/proc").is_dir(), reason="processes are looked up in /proc")
async def test_site_keeps_serving_stations_and_restarts_its_killed_node(tmp_path: Path) -> None:
    """The node ends with the site."""
    folder = tmp_path / "data"
    with site("--config", str(config(tmp_path)), "--with-ledger", "--data", str(folder)) as process:
        ledger = said(process, "ledger")
        assert ledger["data"] == str(folder)
        listening = said(process, "listening")
        assert listening["accepts"] == ["CP1", "CP2", "CP3", "CP4"]
        url = listening["stations"].replace("<station>", "CP3")
        assert (await beat(url))[0] == 3
        said(process, "ready")
        first = node_of(folder)
        os.kill(first, signal.SIGKILL)
        assert (await beat(url))[0] == 3
        async with asyncio.timeout(END_S):
            while not (again := _other_node(folder, first)):
                await SystemClock().sleep(0.1)
        assert again != first
        assert (await beat(url))[0] == 3
    with pytest.raises(AssertionError, match="no node"):
        node_of(folder)


def test_status_and_export_commands_find_the_sites_data_from_its_settings_file(
    tmp_path: Path,
) -> None:
    """The site has its own ledger in any folder, and its settings name no key of a node."""
    file = config(tmp_path)
    file.write_text(re.sub(r"node_key = .*", "", file.read_text("utf-8")), "utf-8")

    with site(str(file), "--with-ledger", "--data", str(tmp_path / "my data")) as process:
        said(process, "ready")
        status = run_command("status", "--config", str(file))
        export = run_command(
            "sessions", "export", "--data", str(file), "--format", "csv", "--by", "month"
        )
    alone = run_command("charger", str(file))

    assert "site-ocpp16" in status.stdout, status.stderr
    assert export.returncode == 0, export.stderr
    assert (alone.returncode, "add --with-ledger" in alone.stderr) == (2, True)


def _other_node(folder: Path, first: int) -> int:
    try:
        found = node_of(folder)
    except (AssertionError, OSError):
        return 0
    return 0 if found == first else found


async def test_site_serves_its_stations_while_the_ledger_node_is_unreachable(
    tmp_path: Path,
) -> None:
    """It waits for the node as long as it takes, and answers stations meanwhile."""
    file = config(tmp_path)
    write_key(tmp_path / "charger.key", KeyPair.generate())
    with site("--config", str(file)) as process:
        url = said(process, "listening")["stations"].replace("<station>", "CP1")
        assert (await beat(url))[0] == 3


def test_port_in_use_exits_with_3_and_a_one_line_explanation(tmp_path: Path) -> None:
    file = config(tmp_path)
    port = int(file.read_text("utf-8").split("ws://127.0.0.1:")[1].split("/")[0])
    with socket.create_server(("127.0.0.1", port)):
        done = run_command(
            "charger", "--config", str(file), "--with-ledger", "--data", str(tmp_path)
        )
    assert done.returncode == 3
    assert "choose another port" in done.stderr.splitlines()[-1]


async def test_gate_gets_its_initial_funding_on_a_new_ledger_only_once(
    tmp_path: Path,
) -> None:
    with live_node(tmp_path) as node:
        write_key(tmp_path / "treasury.key", node.treasury)
        owner = KeyPair.generate()
        write_key(tmp_path / "toll.key", owner)
        ledger = LedgerSettings(endpoint=node.endpoint, node_key=node.node_key.hex())
        site = AgentSettings(
            name="bridge", network=NETWORK, key_file=str(tmp_path / "toll.key"), ledger=ledger
        )
        for _ in range(2):
            await begin(site, tmp_path)
        async with LedgerClient(
            node.endpoint, node_key=node.node_key, key_pair=node.treasury
        ) as client:
            assert (await client.info()).size == 2
            assert (await client.account(owner.public_key)).balance == TOKEN
