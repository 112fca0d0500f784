"""A machine's database is replaced only by a copy that starts, and has the ledger's head."""

import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from ledger_core import UnavailableError
from tangleway.node.store import LedgerHead
from tangleway.operations.machines import replica_copy
from tangleway.operations.machines.database_servers import DatabaseServers
from tangleway.operations.machines.machine import TownMachine
from tests.integration.support.town_machines import NOT_AS_ROOT, Machines
from tests.support.processes.running_command import run_here
from tests.support.project import ROOT

SETTINGS = """
port = {port}
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
ssl = on
ssl_cert_file = '../town.crt'
ssl_key_file = '../town.key'
shared_buffers = 8MB
wal_keep_size = 1GB
"""


def test_former_postgresql_primary_is_resynchronised_on_a_copy_of_its_data_folder(server_program):
    """PostgreSQL refuses root, so `play` runs in a process of another user."""
    programs = server_program("postgres").resolve().parent
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o777)
        machines = Machines(Path(name, "street"))
        made = run_here(
            "ledger", "new", "street", "--folder", machines.town, *machines.options.split()
        )
        assert made.returncode == 0, made.stderr
        if NOT_AS_ROOT:
            subprocess.run(["chown", "-R", "nobody:", machines.town], check=True)
        command = [*NOT_AS_ROOT, sys.executable, "-m", __name__, machines.town, programs]
        try:
            subprocess.run(command, cwd=ROOT, check=True)
        finally:
            for data in machines.town.glob("*/database/postgresql"):
                stopping = [
                    *NOT_AS_ROOT,
                    programs / "pg_ctl",
                    "stop",
                    "-m",
                    "immediate",
                    "-D",
                    data,
                ]
                subprocess.run(stopping, capture_output=True, check=False)


def play(town, programs):
    one, two = (town / f"machine-{number}" for number in (1, 2))
    servers = DatabaseServers(one, machine := TownMachine.in_folder(one))
    own, other = (each / "database/postgresql" for each in (one, two))

    def run(program, data, *words, **options):
        subprocess.run([programs / program, "-D", data, *words], check=True, **options)

    def start(data, number):
        port = machine.places[number - 1].port + 8
        (data / "postgresql.conf").write_text(SETTINGS.format(port=port))
        run("pg_ctl", data, "start", "-l", data.with_name("log"))

    def add(member, first, digest):
        row = f"INSERT INTO street.batch VALUES ({first}, 1, '{digest}')"
        servers.session(member).execute(row)

    run("initdb", own, "-U", "postgres", "-A", "trust", "-k", "--no-sync")
    start(own, 1)
    servers.session("machine-1").execute(
        "CREATE ROLE replicator LOGIN REPLICATION; CREATE SCHEMA street;"
        " CREATE TABLE street.batch (first bigint, length bigint, digest bytea);"
        " CREATE TABLE street.beginning (first bigint, digest bytea)"
    )
    add("machine-1", 0, "a")
    run(
        "pg_basebackup",
        other,
        "-c",
        "fast",
        "-N",
        "-R",
        "-d",
        servers.address("machine-1", servers.replicator),
    )
    start(other, 2)
    run("pg_ctl", other, "promote")
    add("machine-1", 1, "x")
    add("machine-2", 1, "b")
    run("pg_ctl", own, "stop", "-m", "immediate")
    (own / "standby.signal").touch()
    start(own, 1)
    servers.close()

    copy, head = (
        replica_copy.ReplicaCopy(own.parent, servers, programs=programs),
        LedgerHead(2, b"b", 1),
    )
    with pytest.raises(UnavailableError, match="lacks acknowledged"):
        copy.make("machine-2", head._replace(size=3), is_urgent=False)
    replica_copy.REWIND_MIN_BYTES = 0
    warnings = []
    replica_copy.warn = warnings.append
    without_rewind = town / "programs"
    without_rewind.mkdir()
    for name in ("postgres", "pg_basebackup"):
        (without_rewind / name).symlink_to(programs / name)
    broken = replica_copy.ReplicaCopy(own.parent, servers, programs=without_rewind)
    broken.make("machine-2", head, is_urgent=True)
    [warning] = warnings
    assert warning.startswith("the replica was not rewound, so the whole database is copied")
    assert "pg_rewind" in warning

    copy.make("machine-2", head, is_urgent=True)
    assert warnings == [warning]
    assert "pg_rewind" in (own.with_suffix(".draft") / "backup_label.old").read_text()
    assert servers.has("machine-1", head) is False  # It has run all the time.

    copy.adopt()
    start(own, 1)
    servers.close()
    assert servers.has("machine-1", head)
    assert [each.name for each in own.parent.glob("postgresql*")] == ["postgresql"]


@pytest.mark.parametrize("left", [("", ".next"), (".old", ".next"), (".old", "")])
def test_database_folder_swap_interrupted_by_a_power_cut_is_completed(tmp_path, left):
    for ending, content in zip(left, ("old", "new"), strict=True):
        (tmp_path / f"postgresql{ending}" / content).mkdir(parents=True)
    replica_copy.ReplicaCopy(tmp_path, None, programs=Path()).tidy()
    assert list(tmp_path.glob("*/*")) == [tmp_path / "postgresql/new"]


if __name__ == "__main__":
    play(*map(Path, sys.argv[1:]))
