"""The machines of a town as processes on loopback, each with its own ports."""

import os
import re
import signal
import socket
import subprocess
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

import psycopg
from psycopg import sql

from ledger_core import UnavailableError
from tangleway.node import NodeSettings
from tangleway.node.store import Etcd
from tangleway.operations.machines.head_keeper import LEADER
from tangleway.operations.machines.machine import store_of
from tangleway.settings import load
from tangleway.settings.editing import change_settings
from tests.support.processes import forked_process
from tests.support.processes.forked_process import COMMAND
from tests.support.processes.postgres_server import AS_NOBODY
from tests.support.processes.servers import free_port, keep_ports

PORTS = 9
"""The number of ports in a row that a machine uses."""

NOT_AS_ROOT = AS_NOBODY and (*AS_NOBODY, "--inh-caps=+dac_override", "--ambient-caps=+dac_override")
"""PostgreSQL refuses root. With this capability, another user can still read root's checkout."""


def machine_ports():
    """Return the first of a machine's free ports."""
    while True:
        port = free_port()
        with suppress(OSError), ExitStack() as probes:
            for neighbour in range(port + 1, port + PORTS):
                probe = probes.enter_context(socket.socket())
                probe.bind(("127.0.0.1", neighbour))
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            keep_ports(probes.pop_all())
            return port


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def family(process_id):
    """Return a process and its descendants."""
    found = [process_id]
    for each in found:
        files = []
        with suppress(OSError):  # Processes and threads may end meanwhile.
            files += Path(f"/proc/{each}/task").glob("*/children")
        for file in files:
            with suppress(OSError):
                found += map(int, file.read_text().split())
    return found


def send(processes, number):
    for process_id in processes:
        with suppress(ProcessLookupError):
            os.kill(process_id, number)


class Machines:
    """Runs `ledger run` in the folders that `ledger new` writes with `options`, during a block."""

    numbers = (1, 2, 3)

    def __init__(self, town, *, engine="auto", command=COMMAND):
        self.town, self._engine, self._running = town, engine, {}
        self.command = command
        self.move()

    def move(self):
        """Choose new ports, for the next folders."""
        self.ports = {number: machine_ports() for number in self.numbers}
        self.options = " ".join(f"--host 127.0.0.1:{port}" for port in self.ports.values())

    def __enter__(self):
        return self

    def __exit__(self, *reason):
        for number in self.running:
            self.kill(number)

    @property
    def running(self):
        return list(self._running)

    def folder(self, number):
        return self.town / f"machine-{number}"

    def start(self, *numbers, options=()):
        for number in numbers:
            folder = self.folder(number)
            change_settings(folder / "node.toml", {"engine": self._engine})
            words, start = [self.command, "ledger", "run", folder, *options], forked_process.start
            if (folder / "database").exists():
                words = [*self.launcher(number), *words]
                start = partial(subprocess.Popen, start_new_session=True)  # as a service
                if NOT_AS_ROOT:
                    self.town.chmod(0o755)
                    subprocess.run(["chown", "-R", "nobody:", folder], check=True)
            with (self.town / f"{number}.out").open("a") as output:
                self._running[number] = start(list(map(str, words)), stdout=output, stderr=output)

    def launcher(self, number):
        """Return the words before a machine's command."""
        return NOT_AS_ROOT

    def processes(self, number):
        processes = family(self._running[number].pid)
        with suppress(OSError, IndexError):  # PostgreSQL detaches from Patroni.
            pid_file = self.folder(number) / "database/postgresql/postmaster.pid"
            server = int(pid_file.read_text().split()[0])
            if Path(f"/proc/{server}/cwd").resolve() == pid_file.parent.resolve():
                processes += family(server)
        return processes

    def pause(self, number):
        """Stop all of a machine's processes, also those that begin meanwhile, and return them."""
        stopped = set()
        while new := set(self.processes(number)) - stopped:
            send(new, signal.SIGSTOP)
            stopped |= new
        return stopped

    def resume(self, number):
        send(self.processes(number), signal.SIGCONT)

    def kill(self, number):
        """End all of a machine's processes at once, as a power cut does."""
        send(self.pause(number), signal.SIGKILL)
        self._running.pop(number).wait()

    def patroni_of(self, number):
        return int(re.findall(r"patroni runs \(process (\d+)", self.said(number))[-1])

    def said(self, *numbers):
        return "".join((self.town / f"{each}.out").read_text() for each in numbers or self.numbers)

    def node_of(self, number):
        """Return the process id of a machine's latest node."""
        return int(re.findall(r"node runs(?: again)? \(process (\d+)", self.said(number))[-1])

    def brokers(self):
        """Return the machines whose brokers accept connections."""
        return [number for number, port in self.ports.items() if accepts(port + 2)]

    def ask(self, number, query):
        """Return the rows of a query as the node's user; no rows if the server does not answer."""
        servers = store_of(self.folder(number)).by_server()
        url = servers[min(number, len(servers)) - 1].url
        login = {"user": url.username, "password": url.password, "dbname": url.database}
        with (
            suppress(psycopg.OperationalError),
            psycopg.connect(**login, **url.query, connect_timeout=2) as server,
        ):
            return server.execute(query).fetchall()
        return []

    def log(self, number):
        """Return the records in a machine's database; none if its server does not answer."""
        schema = store_of(self.folder(number)).schema
        query = sql.SQL("SELECT records FROM {}.batch ORDER BY first")
        rows = self.ask(number, query.format(sql.Identifier(schema)))
        return b"".join(records for (records,) in rows)

    def primary(self, among=numbers):
        """Return the machine whose server accepts writes; None if there is none."""
        asking = "SELECT WHERE NOT pg_is_in_recovery()"
        return next((number for number in among if self.ask(number, asking)), None)

    def leader(self, number):
        """Return Patroni's leader in a machine's etcd; None while that has no majority."""
        settings = load(self.folder(number) / "node.toml", NodeSettings).etcd
        with suppress(UnavailableError), closing(Etcd(settings)) as etcd:
            return etcd.get(LEADER).value
        return None

    def has_replicas(self):
        """Return whether both replicas stream, and one of them is synchronous."""
        query = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' ORDER BY 1"
        return any(self.ask(number, query) == [("async",), ("sync",)] for number in self.numbers)
