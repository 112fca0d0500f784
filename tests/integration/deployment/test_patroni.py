"""With `deployment/patroni.yml`, payments resume by themselves after each loss of a primary.

It needs `etcd` and `patroni` in PATH (`pip install 'patroni[etcd3]' 'psycopg[binary]'`).
"""

import asyncio
import os
import signal
import subprocess
import tempfile
import time
from contextlib import ExitStack, closing, suppress
from functools import partial
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path

import psycopg
import pytest

from scenarios.run.database_pair import NOBODY
from tangleway.runtime import SystemClock
from tests.integration.support.takeovers import PAYERS, Part, Stint, load
from tests.support.processes.servers import free_port
from tests.support.project import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

RESUMED_MAX_S = 15.0
"""The longest time from a promotion to the next payment. [s]"""

PASSWORD = "only-for-this-test"


async def eventually(holds) -> None:
    async with asyncio.timeout(120):
        while not await asyncio.to_thread(holds):
            await SystemClock().sleep(0.2)


class Cluster:
    """Two servers under Patroni and one member of etcd, on loopback."""

    def __init__(self, folder: Path, server_program, stack: ExitStack) -> None:
        self._folder, self._program, self._stack = folder, server_program, stack
        self._user = NOBODY if os.geteuid() == 0 else None
        if self._user is not None:
            os.chown(folder, NOBODY, NOBODY)
        self._ports = free_port(), free_port()
        self._api_ports = free_port(), free_port()
        self._etcd = f"127.0.0.1:{free_port()}"
        self._patronis = {}
        (folder / "patroni.yml").write_text((ROOT / "deployment/patroni.yml").read_text())

        own, peer = f"http://{self._etcd}", f"http://127.0.0.1:{free_port()}"
        self._run(
            "etcd",
            f"--listen-client-urls={own}",
            f"--advertise-client-urls={own}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
        )

    @property
    def store(self) -> str:
        hosts = ",".join(f"127.0.0.1:{port}" for port in self._ports)
        return f"postgresql://postgres@{hosts}/postgres?schema=street"

    def start(self, server: int) -> None:
        api, database = f"127.0.0.1:{self._api_ports[server]}", f"127.0.0.1:{self._ports[server]}"
        self._patronis[server] = self._run(
            "patroni",
            "patroni.yml",
            PATRONI_NAME=f"server{server}",
            PATRONI_ETCD3_HOSTS=self._etcd,
            PATRONI_RESTAPI_LISTEN=api,
            PATRONI_RESTAPI_CONNECT_ADDRESS=api,
            PATRONI_POSTGRESQL_LISTEN=database,
            PATRONI_POSTGRESQL_CONNECT_ADDRESS=database,
            PATRONI_POSTGRESQL_DATA_DIR=f"{self._folder}/{server}",
            PATRONI_POSTGRESQL_PGPASS=f"{self._folder}/pass{server}",
            PATRONI_POSTGRESQL_BIN_DIR=str(self._program("postgres").resolve().parent),
            PATRONI_SUPERUSER_PASSWORD=PASSWORD,
            PATRONI_REPLICATION_PASSWORD=PASSWORD,
        )

    def is_primary(self, server: int) -> bool:
        return self._finds(server, "SELECT WHERE NOT pg_is_in_recovery()")

    def has_replica(self, server: int) -> bool:
        return self._finds(server, "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'")

    def may_be_promoted(self, server: int) -> bool:
        """Return whether Patroni has recorded a server as the synchronous replica."""
        with closing(HTTPConnection("127.0.0.1", self._api_ports[server], timeout=10)) as api:
            api.request("GET", "/synchronous")
            return api.getresponse().status == HTTPStatus.OK

    def processes(self, server: int) -> list[int]:
        """Return the ids of a server's Patroni and of its PostgreSQL."""
        main = int((self._folder / f"{server}/postmaster.pid").read_text().split()[0])
        children = Path(f"/proc/{main}/task/{main}/children").read_text().split()
        return [self._patronis[server].pid, main, *map(int, children)]

    def _finds(self, server: int, query: str) -> bool:
        place = f"host=127.0.0.1 port={self._ports[server]} user=postgres connect_timeout=2"
        with suppress(psycopg.OperationalError), psycopg.connect(place) as connection:
            return connection.execute(query).rowcount > 0
        return False

    def _run(self, name: str, *arguments: str, **variables: str) -> subprocess.Popen:
        with (self._folder / f"{name}.log").open("a") as log:
            process = subprocess.Popen(
                [self._program(name), *arguments],
                cwd=self._folder,
                env={"PATH": os.defpath, "HOME": str(self._folder), **variables},
                user=self._user,
                stdout=log,
                stderr=log,
            )
        self._stack.callback(process.wait, 60)
        self._stack.callback(process.terminate)
        return process


def signal_all(processes: list[int], number: signal.Signals) -> None:
    for pid in processes:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


async def lose_primary(cluster: Cluster, server: int, paying, failure: signal.Signals) -> float:
    """End a server, and return the time from the other's promotion to the next payment. [s]"""
    await eventually(partial(cluster.may_be_promoted, 1 - server))
    lost, failed_s = cluster.processes(server), time.monotonic()
    signal_all(lost, failure)
    try:
        await eventually(partial(cluster.is_primary, 1 - server))
        promoted_s = time.monotonic()
        await eventually(partial(paying.has_paid, len(paying.seen.promised) + len(PAYERS)))
        wait_s = time.monotonic() - promoted_s
        await eventually(paying.pair.is_whole)
    finally:
        signal_all(lost, signal.SIGKILL)

    print(  # noqa: T201  (the figures of the manual)
        f"\npromoted after {promoted_s - failed_s:.1f} s, next payment {wait_s:.1f} s later"
    )
    return wait_s


@pytest.mark.parametrize("failure", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
async def test_patroni_fails_over_twice_without_losing_payments(
    tmp_path, server_program, monkeypatch, failure
) -> None:
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    monkeypatch.setattr("tests.integration.support.takeovers.END_S", 120)
    stint = Stint(part=Part.DATABASE)
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        cluster = Cluster(Path(folder), server_program, stack)
        cluster.start(0)
        await eventually(partial(cluster.is_primary, 0))
        cluster.start(1)
        await eventually(partial(cluster.has_replica, 0))

        async with load(tmp_path, cluster.store, stint) as paying:
            await eventually(lambda: paying.pair.is_whole() and paying.has_paid(1_000))
            stint.waits_s.append(await lose_primary(cluster, 0, paying, failure))

            cluster.start(0)
            await eventually(partial(cluster.has_replica, 1))
            stint.waits_s.append(await lose_primary(cluster, 1, paying, failure))

    print(f"{stint.lost} of {stint.payments} payments lost")  # noqa: T201  (for the manual)
    assert stint.is_good, stint
    assert max(stint.waits_s) < RESUMED_MAX_S
