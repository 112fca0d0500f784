"""A release's town on three machines runs again, with its own settings of etcd and Patroni."""

import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from tangleway.operations.networks.known_sellers import KnownSellers
from tests.integration.support.town_machines import Machines
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for
from tests.released.machines import put_machines_back, start_town
from tests.released.releases import newest_first, record_file
from tests.support.processes.running_command import run_here
from tests.support.shares import slow_after

pytestmark = pytest.mark.timeout(600)


def show_logs(home):
    for log in sorted(
        {*home.glob("*.log"), *home.glob("*/*.out"), *home.glob("*/*/logs/node.log")}
    ):
        print(log, *log.read_text().splitlines()[-12:], sep="\n")  # noqa: T201 (shown if it fails)


@pytest.mark.parametrize("release", slow_after(1, newest_first("machines")))
def test_three_machine_cluster_keeps_balances_and_sells_again_after_an_upgrade(
    release, server_program, monkeypatch
):
    *_, postgres = map(server_program, ("mosquitto", "etcd", "patroni", "postgres"))
    with (
        tempfile.TemporaryDirectory() as name,  # PostgreSQL's user cannot enter `tmp_path`.
        Machines(Path(name, "street"), engine="sodium") as machines,
        owners_in(Path(name), monkeypatch) as owners,
        ExitStack() as stack,
    ):
        Path(name).chmod(0o755)
        stack.callback(show_logs, Path(name))
        put_machines_back(record_file("machines", release), machines, postgres=postgres)
        assert [each.name for each in KnownSellers(machines.folder(3)).all()] == ["bridge"]
        start_town(owners, machines)
        wait_for(lambda: not run_here("wallet", "show", "--card", "anna.toml").returncode, "a node")
        assert owners.facts("wallet show --card anna.toml")["balance"] == 4_500_000

        owners.type("buy bridge --yes --card anna.toml")
        assert owners.facts("wallet show --key-file bridge/toll.key")["balance"] == 750_000
        wait_for(lambda: len([*Path("bridge/receipts").glob("*.json")]) == 3, "a final receipt")
        for proof in Path().rglob("receipts/*.json"):
            owners.type(f"receipt verify {proof} --policy street/policy.toml")
        owners.type("ledger verify street/machine-2")
