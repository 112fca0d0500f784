"""A network is made by one command, started as that says, and its treasury pays by key file."""

import json
import subprocess
import sys
from contextlib import ExitStack

import pytest

from ledger_core import KeyPair
from tangleway.cli.command import run_command
from tangleway.settings import read_key
from tangleway.wallet import encode_address
from tests.support.processes import forked_process
from tests.support.processes.servers import two_ports

PROGRAM = (sys.executable, "-m", "tangleway")


def test_newly_created_network_starts_from_its_files_and_processes_payments(
    tmp_path, capsys, monkeypatch
):
    """Node and validators start from the files alone; an agent's first tokens become final."""
    monkeypatch.chdir(tmp_path)
    port = two_ports()
    names = ("city", "auditor")
    made = ["--port", str(port), *(word for name in names for word in ("--validator", name))]
    assert run_command(["ledger", "new", "street", *made]) == 0
    assert "tangleway ledger run street" in capsys.readouterr().out
    payee = encode_address(KeyPair.generate().public_key, network="street")
    node_key = read_key("street/node/node.key").public_key.hex()
    with ExitStack() as running:
        for verb, name in (("node", "node"), *(("validator", name) for name in names)):
            command = (*PROGRAM, verb, "--config", f"street/{name}/{verb}.toml")
            process = running.enter_context(
                forked_process.start(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            )
            running.callback(process.terminate)
            assert json.loads(process.stdout.readline())["event"] == "ready"
        assert run_command(["ledger", "credit", "street", payee, "12.5", "--json"]) == 0
        paid = json.loads(capsys.readouterr().out)
        assert (paid["schema"], paid["amount"]) == ("tangleway.wallet.send/1", 12_500_000)
        where = ("--node", f"tcp://127.0.0.1:{port}", "--node-key", node_key, "--network", "street")
        assert run_command(["ledger", "card", "street", "3", "-o", "anna.toml"]) == 0
        assert "holds 3 tokens" in capsys.readouterr().out
        assert run_command(["wallet", "show", "--card", "anna.toml", "--json"]) == 0
        assert json.loads(capsys.readouterr().out)["balance"] == 3_000_000
        assert run_command(["ledger", "card", "street", "9999999999", "-o", "rich.toml"]) != 0
        assert not (tmp_path / "rich.toml").exists()
        pay = ["wallet", "send", payee, "7.5", "--key-file", "street/treasury.key", *where]
        assert run_command([*pay]) == 0
        capsys.readouterr()
        assert run_command(["ledger", "supply", "street"]) == 0
        assert "circulating  23 tokens\n" in capsys.readouterr().out
    assert run_command(["ledger", "verify", "street/node", "--policy", "street/policy.toml"]) == 0
    assert "in circulation: 23 tokens" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["a b"], "'a b' is not a valid name"),
        (["street", "--validator", "node"], "each validator needs its own name, other than 'node'"),
        (["street", "--validator", "city", "--quorum", "2"], "--quorum 2 does not fit the number"),
        (["there"], "there exists: name another folder"),
    ],
)
def test_ledger_new_refuses_invalid_names_quorums_and_existing_folders(
    arguments, reason, tmp_path, capsys, monkeypatch
):
    """One sentence says why, and nothing is left behind."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "there").mkdir()
    assert run_command(["ledger", "new", *arguments]) == 2
    assert reason in capsys.readouterr().err
    assert [each.name for each in tmp_path.iterdir()] == ["there"]


def test_paying_from_a_key_file_requires_the_network_option(tmp_path, capsys):
    where = ["--node", "tcp://127.0.0.1:1", "--node-key", "00" * 32, "--key-file", "any.key"]
    assert run_command(["wallet", "send", "street1", "1", *where]) == 2
    assert "a key file names no network: add --network" in capsys.readouterr().err
