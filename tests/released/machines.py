"""Records a town on three machines, with a gate and a card: its folders, and its database.

Copy this file into a release's source, and run `python -m tests.released.machines FILE` there. The
servers' own files are large and belong to one version of them, so the database is an SQL dump, and
etcd's head is a text. The town's keys and passwords are only for tests, and protect nothing.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack, chdir, closing, suppress
from pathlib import Path

import psycopg

from tangleway.node import NodeSettings
from tangleway.node.store import Etcd
from tangleway.node.store.head import HEAD
from tangleway.operations.machines.database_roles import create_roles
from tangleway.operations.machines.database_servers import DatabaseServers
from tangleway.operations.machines.machine import TownMachine
from tangleway.operations.networks.known_sellers import KnownSellers
from tangleway.settings import load, read_table
from tangleway.settings.editing import change_settings
from tests.integration.support.town_machines import NOT_AS_ROOT, PORTS, Machines
from tests.integration.support.town_owners import TownOwners
from tests.integration.support.whole_site import wait_for
from tests.released.sites import PASSING, as_json, put_folders_back
from tests.support.patience import PATIENCE_S
from tests.support.processes.forked_process import template

SERVERS_OWN = {"postgresql", "etcd", "pgpass", "logs"}

LAST_OF_BOOTSTRAP = "database/postgresql/patroni.dynamic.json"

GATE = "toll --name bridge --price 0.25 --location 48.1,11.5 --join street &"


def start_town(owners, machines):
    machines.start(*machines.numbers)
    wait_for(lambda: "is open" in machines.said(), "the town")
    for number in machines.numbers:
        owners.type(f"validator --config v{number}/validator.toml &")
    owners.type(GATE)
    wait_for(machines.has_replicas, "both replicas")


def store_of(machines, number):
    """Return the address of one machine's database."""
    store = read_table(machines.folder(number) / "node.toml")["store"].replace(
        "verify-full", "require"
    )
    return re.sub("@[^/]+", f"@127.0.0.1:{machines.ports[number] + PORTS - 1}", store)


def etcd_of(machines, number):
    return closing(Etcd(load(machines.folder(number) / "node.toml", NodeSettings).etcd))


def recorded_machines(folder):
    """Return the facts that tests compare, and each file as text."""
    os.environ["XDG_STATE_HOME"] = str(folder / "state")
    folder.chmod(0o755)
    owners = TownOwners()
    with Machines(folder / "street", engine="sodium") as machines, ExitStack() as stack:
        stack.callback(owners.stop)
        validators = " ".join(f"--validator v{number}" for number in machines.numbers)
        new = ["ledger", "new", "street", "--currency", "EUR"]
        command = [sys.executable, "-m", "tangleway", *new]
        subprocess.run([*command, *machines.options.split(), *validators.split()], check=True)
        for number in machines.numbers:
            Path(f"street/v{number}").rename(f"v{number}")
        start_town(owners, machines)
        owners.type("ledger card street 5 -o anna.toml --name Anna")
        for _ in range(2):
            owners.type("buy bridge --yes --card anna.toml")
        for number in machines.numbers:
            wait_for(KnownSellers(machines.folder(number)).all, "the gate on each machine")

        owners.stop()
        with etcd_of(machines, 1) as etcd:
            head = etcd.get(HEAD).value
        dumping = ["pg_dump", "--inserts", store_of(machines, machines.primary())]
        dump = subprocess.run(dumping, check=True, stdout=subprocess.PIPE, text=True).stdout
        facts = {"ports": list(machines.ports.values()), "dump": re.sub(r"(?m)^\\.*", "", dump)}
        facts["head"] = head

    return {"facts": facts} | {
        str(each.relative_to(folder)): as_json(each, folder)
        for each in sorted(folder.rglob("*"))
        if each.is_file()
        and not each.name.endswith((*PASSING, ".out"))
        and not SERVERS_OWN & set(each.parts)
    }


def put_machines_back(record, machines, *, postgres):
    """Restore a recording for the ports of `machines`, whose servers create the database again.

    Args:
        postgres: The path of that program.
    """
    first_line = record.read_bytes().partition(b"\n")[0]
    _, facts = json.loads(first_line)
    ports = {
        str(old + offset): new + offset
        for old, new in zip(facts["ports"], machines.ports.values(), strict=True)
        for offset in range(PORTS)
    }
    home = machines.town.parent
    put_folders_back(record, home, home=home, known_ports=ports)
    for mark in list(home.rglob("home.is")):  # An upgrade moves no folder, so these are no copies.
        mark.unlink()
    for note in machines.town.glob("*/data/store.url"):
        text = note.read_text()
        note.write_text(re.sub("|".join(ports), lambda old: str(ports[old[0]]), text))
    for file in machines.town.glob("*/node.toml"):
        if etcd_table := read_table(file).get("etcd"):
            change_settings(file, {"etcd.port": ports[str(etcd_table["port"])]})
    if NOT_AS_ROOT:
        subprocess.run(["chown", "-R", "nobody:", machines.town], check=True)

    environment = os.environ | {"PATRONI_POSTGRESQL_BIN_DIR": str(postgres.resolve().parent)}
    for role in ("SUPERUSER", "REPLICATION"):  # as `ledger run` does, for `verify-ca`
        environment[f"PATRONI_{role}_SSLROOTCERT"] = str(machines.folder(1) / "database/town.crt")
    with ExitStack() as stack, (home / "servers.out").open("w") as output:

        def start(number, *command):
            server = subprocess.Popen(
                [*NOT_AS_ROOT, *command],
                cwd=machines.folder(number) / "database",
                env=environment,
                stdout=output,
                stderr=output,
            )
            stack.callback(server.wait, PATIENCE_S)
            stack.callback(server.terminate)

        for number in machines.numbers:
            start(number, "etcd", "--config-file", "etcd.yml")
        has_head = "head" in facts  # 0.6.0 had none, and its node was the superuser.
        if has_head:
            with etcd_of(machines, 1) as etcd:  # An earlier Patroni would use a wrong API.
                wait_for(etcd.has_met_all, "all members of etcd")
        start(1, "patroni", "patroni.yml")
        first = machines.folder(1)
        with closing(DatabaseServers(first, TownMachine.in_folder(first))) as servers:
            wait_for(lambda: _is_initialised(servers, first), "the database")
            if has_head:
                create_roles(servers)
        with psycopg.connect(store_of(machines, 1)) as database:
            database.execute("SET synchronous_commit = local")  # There is no replica yet.
            database.execute(facts["dump"])
        if has_head:
            with etcd_of(machines, 1) as etcd:
                assert etcd.swap(HEAD, facts["head"], unchanged={HEAD: 0})


def _is_initialised(servers, folder):
    with suppress(psycopg.OperationalError):
        roles = servers.session(servers.own).execute("SELECT rolname FROM pg_roles").fetchall()
        return ("replicator",) in roles and (folder / LAST_OF_BOOTSTRAP).exists()
    return False


if __name__ == "__main__":
    output = Path(sys.argv[1]).absolute()
    try:
        with tempfile.TemporaryDirectory() as temporary, chdir(temporary):
            lines = [json.dumps(each) for each in recorded_machines(Path(temporary)).items()]
    finally:
        template().close()
    output.write_text("\n".join(lines) + "\n", "utf-8")
