"""`ledger new` writes the machines' folders, and commands say what they need there."""

from pathlib import Path

import pytest
import yaml

from tangleway.node.operators import Invitation
from tangleway.operations.machines.database_programs import database_programs
from tangleway.operations.machines.machine import TownMachine, store_of
from tangleway.operations.machines.upgrading import upgrade_folder
from tangleway.runtime import BrokerSettings
from tangleway.settings import read_table
from tests.released.releases import record_file
from tests.released.sites import put_folders_back
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port

pytestmark = pytest.mark.heavy


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def do(line, code=0):
    done = run_here(*line.split())
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def contents():
    files = (each for each in Path().rglob("*") if each.is_file() and each.suffix != ".lock")
    return {each: each.read_bytes() for each in files}


def assert_guards_the_head(folder):
    patroni, etcd = (
        yaml.safe_load((folder / f"database/{each}.yml").read_text())
        for each in ("patroni", "etcd")
    )
    assert "etcd3" in patroni
    assert "etcd" not in patroni
    assert "enable-v2" not in etcd
    assert etcd["auto-compaction-mode"] == "revision"
    server = patroni["postgresql"]
    assert server["pre_promote"]
    assert not any(value for name, value in server.items() if "rewind" in name or "remove" in name)
    assert {each["sslmode"] for each in server["authentication"].values()} == {"verify-ca"}

    url, superuser = store_of(folder).url, server["authentication"]["superuser"]
    assert url.username != superuser["username"]
    assert url.password != superuser["password"]
    assert url.query["sslmode"] == "verify-full"
    assert Path(url.query["sslrootcert"]).samefile(folder / "database/town.crt")


def test_each_machine_gets_strict_synchronous_replication_and_is_listed_for_clients():
    do("ledger new street --host a.example --host b.example:6000 --host [fd00::3]")
    [first] = Invitation.in_folder(Path("street")).operators
    assert first.node == "tcp://a.example:5600,tcp://b.example:6000,tcp://[fd00::3]:5600"
    brokers = BrokerSettings(url=first.broker).alternatives
    assert [each.place for each in brokers] == ["a.example:5602", "b.example:6002", "fd00::3:5602"]
    assert len({each.password for each in brokers}) == 1

    for folder in Path("street").glob("machine-*"):
        patroni = yaml.safe_load((folder / "database/patroni.yml").read_text())
        assert patroni["bootstrap"]["dcs"]["synchronous_mode_strict"]
        assert_guards_the_head(folder)
        assert yaml.safe_load((folder / "database/etcd.yml").read_text())["name"] == folder.name
        assert not (folder / "treasury.key").exists()
        for secret in ("node.toml", "database/patroni.yml", "database/town.key"):
            assert (folder / secret).stat().st_mode & 0o077 == 0
    assert read_table(Path("street/machine-2/node.toml"))["bind"] == "tcp://*:6000"


def test_folders_of_release_0_6_0_upgrade_consistently_even_if_interrupted(tmp_path):
    put_folders_back(record_file("machines", "db993cd4"), tmp_path, home=tmp_path)
    for folder in Path("street").glob("machine-*"):
        released = (folder / "node.toml").read_bytes()
        for _ in range(2):
            (folder / "node.toml").write_bytes(released)  # It is changed last.
            upgrade_folder(folder, TownMachine.in_folder(folder))
        assert_guards_the_head(folder)
        assert yaml.safe_load((folder / "database/etcd.yml").read_text())["data-dir"] == "etcd3"
    assert len({read_table(each)["store"] for each in Path("street").glob("*/node.toml")}) == 1


def test_postgres_binaries_are_found_although_a_power_cut_emptied_pg_version(
    server_program, monkeypatch
):
    _, _, postgres = map(server_program, ("etcd", "patroni", "postgres"))
    monkeypatch.setattr("os.geteuid", lambda: 1_000)
    do("ledger new street --host a --host b --host c")
    Path("street/machine-1/database/postgresql").mkdir()
    Path("street/machine-1/database/postgresql/PG_VERSION").touch()
    _, patroni = database_programs(Path("street/machine-1"))
    assert Path(patroni.environment["PATRONI_POSTGRESQL_BIN_DIR"]) == postgres.resolve().parent


def test_ledger_new_with_two_hosts_warns_that_only_the_last_is_used():
    assert "only the last --host counts" in do("ledger new street --host a --host b")
    assert Invitation.in_folder(Path("street/node")).operators[0].node == "tcp://b:5600"


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--host a --host b --host A", "name each machine once"),
        ("--host a --host b --host a:5608", "name each machine once"),
        ("--host a --host b --host c:65530", "another port"),
        ("--host a --host b --host c/d", "no address for a node"),
        (" ".join(f"--host {each * 100}" for each in "abc"), "fewer or shorter names"),
        ("--host a --host b --store mysql://user:secret@host/db", "is unknown"),
        ("--newer east", "name that with --from"),
        ("--from nowhere", "nowhere has no node"),
        ("--from nowhere --currency EUR", "leave those out"),
    ],
)
def test_invalid_options_are_refused_and_create_no_files(options, advice):
    said = do(f"ledger new street {options}", 2)
    assert advice in said
    assert "secret" not in said
    assert list(Path().iterdir()) == []


@pytest.mark.parametrize(
    ("line", "code", "advice"),
    [
        ("run street", 2, "with that machine's folder"),
        ("password street", 2, "with that machine's folder"),
        ("change street --validator city", 2, "with that machine's folder"),
        ("password street/machine-1", 3, "nothing was changed"),
        ("change street/machine-1 --validator city", 3, "nothing was changed"),
        ("currency street/machine-1 EUR", 3, "nothing was changed"),
        ("forget street/machine-1 --silent", 3, "nothing was changed"),
        ("change street/machine-1 --host d", 2, "ledger new NAME --from"),
        ("move street --to other", 2, "--from FOLDER --host HOST"),
        ("restore backup --config street/machine-1/node.toml", 2, "ledger new NAME --from"),
        ("prune street/machine-1", 2, "cannot prune"),
    ],
)
def test_command_that_cannot_run_on_a_cluster_prints_advice_and_changes_no_file(line, code, advice):
    store = f"postgresql://town@127.0.0.1:{free_port()}/town"
    do(f"ledger new street --host 127.0.0.1:7000 --host 127.0.0.1:7010 --store {store}")
    Path("street/machine-1/data").mkdir()
    Path("street/machine-1/data/store.url").write_text(store)
    before = contents()
    assert advice in do(f"ledger {line}", code)
    assert contents() == before
