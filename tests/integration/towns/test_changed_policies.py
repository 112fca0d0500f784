"""A network changes its node's key and its validators; receipts from before are proofs still."""

import asyncio
import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.cli.command import run_command
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.wallet import encode_address
from tests.integration.support.example_site import config, said, site
from tests.support.processes import forked_process
from tests.support.processes.running_command import END_S
from tests.support.processes.servers import two_ports

PROGRAM = (sys.executable, "-m", "tangleway")


@contextmanager
def running(*parties: str) -> Iterator[None]:
    """Run a node and its validators, named by their folders, for the length of a block."""
    with ExitStack() as stack:
        for folder in parties:
            verb = "node" if Path(folder, "node.toml").exists() else "validator"
            command = (*PROGRAM, verb, "--config", f"{folder}/{verb}.toml")
            process = stack.enter_context(
                forked_process.start(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            )
            stack.callback(process.terminate)
            assert process.stdout is not None
            assert json.loads(process.stdout.readline())["event"] == "ready"
        yield


def credited(folder: str, capsys: pytest.CaptureFixture[str], *, treasury: str) -> str:
    """Hand out a token, wait until that is final, and return its id."""
    network = KnownNetwork.read(Path(folder))
    ben = encode_address(KeyPair.from_seed(bytes([2]) * 32).public_key, network=network.name)
    capsys.readouterr()
    credit = ["ledger", "credit", folder, ben, "1", "--treasury", treasury, "--json"]
    assert run_command(credit) == 0
    paid = json.loads(capsys.readouterr().out)

    async def wait() -> None:
        async with LedgerClient(network.node.endpoint, node_key=network.node.key) as client:
            await client.final(paid["position"], timeout_s=END_S)

    asyncio.run(wait())
    return str(paid["id"])


def verdict(receipt: str, policy: str) -> int:
    """Return the exit code of `receipt verify`."""
    return run_command(["receipt", "verify", receipt, "--policy", policy])


def test_old_receipts_stay_valid_after_a_new_node_key_and_an_added_validator(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each step is one command; the change counts once the validators have signed it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    port = two_ports()
    made = ["ledger", "new", "street", "--validator", "city", "--port", str(port)]
    assert run_command(made) == 0
    with running("street/node", "street/city"):
        old = credited("street", capsys, treasury="street/treasury.key")
        change = ["ledger", "change", "street/node", "--new-key", "--validator", "toll"]
        assert run_command(change) == 3, "the node runs"
    assert run_command(["receipt", "get", old, "--data", "street/node", "-o", "old"]) == 0
    assert run_command([*change, "--without", "nobody"]) == 2
    assert not list(Path("street/node").glob("*.change")), "nothing was written"
    assert run_command(change) == 0
    [file] = Path("street/node").glob("*.change")
    assert verdict("old", "street/node/policy.toml") == 6, "the node's word is not enough"
    assert run_command(["ledger", "sign", str(file), "--config", "street/city/validator.toml"]) == 0
    assert "joins: toll" in capsys.readouterr().out
    assert verdict("old", "street/node/policy.toml") == 0
    with running("street/node", "street/city", "street/node/toll"):
        new = credited("street/node", capsys, treasury="street/treasury.key")
    assert run_command(["receipt", "get", new, "--data", "street/node", "-o", "new"]) == 0
    assert verdict("new", "street/policy.toml") == 6, "who knows nothing of the change"
    shutil.copy(file, "street")
    assert verdict("new", "street/policy.toml") == 0
    capsys.readouterr()
    assert run_command(["ledger", "verify", "street/node"]) == 0
    assert "the policy was changed after the first 2 transactions" in capsys.readouterr().out


def test_sites_own_ledger_can_add_a_validator_and_issue_valid_receipts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    with site("--config", str(config(tmp_path)), "--with-ledger", "--data", "data") as process:
        said(process, "ready")
    change = ["ledger", "change", "data", "--validator", "city"]
    assert run_command([*change, "--quorum", "2"]) == 2
    assert run_command([*change, "--validator", "logs"]) == 2, "that folder is there"
    assert run_command(change) == 0
    with running("data", "data/city"):
        paid = credited("data", capsys, treasury="data/treasury.key")
    assert run_command(["receipt", "get", paid, "--data", "data/ledger", "-o", "paid"]) == 0
    assert verdict("paid", "data/policy.toml") == 0
