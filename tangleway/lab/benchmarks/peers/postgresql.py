"""PostgreSQL for comparison: a double-entry function, prepared statements, 32 clients, fsync on.

In the benchmark without signature checks, the client is pgbench, which is written in C and pays
between random accounts. In the benchmark with signature checks, the clients are threads that verify
each signature with PyNaCl and then call a similar function.
"""

import os
import pwd
import re
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from tangleway.lab.benchmarks.peers.contract import STOP_S, AbsentError, Paying, end, program
from tangleway.lab.benchmarks.peers.payments import SignedPayment, check_signature, payments
from tangleway.lab.benchmarks.traffic import ACCOUNTS, FUNDS, Traffic

if TYPE_CHECKING:
    import psycopg

CLIENTS = 32
"""Simultaneous clients."""

FOLDERS = ("usr/lib/postgresql/*/bin", "usr/local/pgsql/bin")
"""The folders in which Linux distributions install the server."""

OWNERS = ("postgres", "nobody")
"""Users that may run the server if this process is root, because PostgreSQL refuses to run as root.
The first one that exists is used."""

SETTINGS = ("fsync=on", "synchronous_commit=on", "full_page_writes=on", "listen_addresses=")
"""Settings of the server. It makes each payment durable before it answers, which is PostgreSQL's
default. It only listens on a socket in its own folder."""

PAYMENTS_EACH = 512
"""Minimum number of payments that each client makes. A client only pays from its own share of the
accounts, so that the payments of each account stay in order."""

SCHEMA = """
CREATE TABLE account (number int PRIMARY KEY, balance bigint NOT NULL, sequence bigint NOT NULL)
    WITH (fillfactor = 50);
CREATE TABLE entry (payment bigint NOT NULL, account int NOT NULL, amount bigint NOT NULL);
CREATE TABLE payment (id bytea PRIMARY KEY, record bytea NOT NULL);
CREATE SEQUENCE number;
INSERT INTO account SELECT n, :funds, 0 FROM generate_series(0, :last) AS n;
CREATE FUNCTION pay(payer int, payee int, record_id bytea, record bytea) RETURNS bool AS $$
DECLARE
    own bigint := nextval('number');
BEGIN
    PERFORM 1 FROM account WHERE account.number IN (payer, payee) ORDER BY 1 FOR UPDATE;
    UPDATE account SET balance = balance - 1, sequence = sequence + 1
        WHERE account.number = payer AND balance >= 1;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    UPDATE account SET balance = balance + 1 WHERE account.number = payee;
    INSERT INTO entry VALUES (own, payer, -1), (own, payee, 1);
    INSERT INTO payment VALUES (record_id, record);
    RETURN true;
END $$ LANGUAGE plpgsql;
"""

BENCH = f"""\
\\set payer random(0, {ACCOUNTS - 1})
\\set payee random(0, {ACCOUNTS - 1})
SELECT pay(:payer, :payee, uuid_send(gen_random_uuid()) || uuid_send(gen_random_uuid()),
    decode(repeat('00', 256), 'hex'));
"""

SECONDS_MAX = 60.0
"""How long pgbench may take for its first payment on a busy machine. [s]"""

CALL = "SELECT pay(%s, %s, %s, %s)"


class Postgresql:
    """Pays with pgbench, without signature checks."""

    name = "postgresql"
    """Name of this peer's benchmark result."""

    @contextmanager
    def running(self, place: Path) -> Iterator[Paying]:
        """Run PostgreSQL during a `with` block, see `PeerSystem`."""
        bench = program("pgbench", folders=FOLDERS)
        with serving(place) as server:
            script = place / "pay.sql"
            script.write_text(BENCH, "ascii")

            def pay(seconds: float) -> float:
                options = ["-n", "-M", "prepared", "-c", str(CLIENTS), "-j", "2", "-f", str(script)]
                output = _run([bench, *options, "-T", str(max(round(seconds), 1)), *server.words])
                found = re.search(r"^tps = ([\d.]+)", output, re.MULTILINE)
                if found is None and seconds < SECONDS_MAX:  # no payment was made on a busy machine
                    return pay(2 * seconds + 1)
                assert found is not None, output
                return float(found[1])

            yield pay


class SignedPostgresql:
    """PostgreSQL as a reference: threads of this process pay, and verify all signatures."""

    name = "postgresql_signed"
    """Name of this peer's benchmark result."""

    @contextmanager
    def running(self, place: Path) -> Iterator[Paying]:
        """Run PostgreSQL during a `with` block, see `PeerSystem`."""
        try:
            import psycopg
        except ImportError as error:
            raise AbsentError("psycopg is not installed (extra `postgres`)") from error
        with serving(place) as server, ExitStack() as stack:
            clients = [
                stack.enter_context(psycopg.connect(server.address, autocommit=True))
                for _ in range(CLIENTS)
            ]
            pool = stack.enter_context(ThreadPoolExecutor(CLIENTS))
            traffic = Traffic()

            def pay(seconds: float) -> float:
                done = 0
                spent_s = 0.0
                while spent_s < seconds:
                    signed = list(payments(traffic, PAYMENTS_EACH * CLIENTS))
                    begin_s = time.perf_counter()
                    parts = [signed[number::CLIENTS] for number in range(CLIENTS)]
                    for paid in pool.map(_pay_all, clients, parts):
                        done += paid
                    spent_s += time.perf_counter() - begin_s
                return done / spent_s

            yield pay


@dataclass(frozen=True, slots=True)
class _Server:
    """Address of a server."""

    folder: Path
    owner: str

    @property
    def words(self) -> list[str]:
        """Arguments for PostgreSQL's own programs."""
        return ["-h", str(self.folder), "-U", self.owner, "postgres"]

    @property
    def url(self) -> str:
        """URL for a node."""
        return f"postgresql://{self.owner}@/postgres?host={self.folder}"

    @property
    def address(self) -> str:
        """Connection string for drivers."""
        return f"host={self.folder} user={self.owner} dbname=postgres"


@contextmanager
def serving(place: Path) -> Iterator[_Server]:
    """Run a private server with the schema during a `with` block."""
    server = program("postgres", folders=FOLDERS)
    make = program("initdb", folders=FOLDERS)
    shell = program("psql", folders=FOLDERS)
    owner = _server_user()
    data = place / "postgresql"
    data.mkdir(mode=0o700)
    if os.geteuid() == 0:
        place.chmod(0o711)  # the server's user must have access
        shutil.chown(data, owner)
    _run([make, "-D", str(data), "-U", owner, "-A", "trust", "-N"], user=owner)

    settings = [*SETTINGS, f"unix_socket_directories={data}", f"max_connections={2 * CLIENTS}"]
    options = [option for setting in settings for option in ("-c", setting)]
    process = subprocess.Popen(  # noqa: S603 (a program of this machine)
        [server, "-D", str(data), *options],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        user=_user_to_run_as(owner),
    )

    try:
        found = _Server(data, owner)
        _wait_until_ready(
            process, [shell, "-q", "-c", "SELECT 1", *found.words[:-1], "-d", "postgres"]
        )
        (place / "schema.sql").write_text(SCHEMA, "ascii")
        script = str(place / "schema.sql")
        values = ["-v", "ON_ERROR_STOP=1", "-v", f"funds={FUNDS}", "-v", f"last={ACCOUNTS - 1}"]
        _run([shell, "-q", *values, "-f", script, *found.words])
        yield found
    finally:
        end(process)


def _pay_all(client: "psycopg.Connection[tuple[bool]]", signed: Sequence[SignedPayment]) -> int:
    """Make payments one after the other, and return their number."""
    for payment in signed:
        check_signature(payment)
        row = client.execute(
            CALL, (payment.payer, payment.payee, payment.record_id, payment.record)
        ).fetchone()
        assert row == (True,), "the payer has money"
    return len(signed)


def _server_user() -> str:
    """Return the user that runs the server: the current user, but an unprivileged one for root."""
    if os.geteuid() != 0:
        return pwd.getpwuid(os.geteuid()).pw_name
    known = {entry.pw_name for entry in pwd.getpwall()}
    for name in OWNERS:
        if name in known:
            return name
    raise AbsentError("PostgreSQL does not run as root: create a user named postgres")


def _user_to_run_as(owner: str) -> str | None:
    """Return the user to switch to; None: no change."""
    return owner if os.geteuid() == 0 else None


def _run(command: list[str], *, user: str | None = None) -> str:
    """Run a program to its end, and return its output."""
    done = subprocess.run(  # noqa: S603 (a program of this machine)
        command,
        capture_output=True,
        text=True,
        check=False,
        cwd="/",
        user=None if user is None else _user_to_run_as(user),
    )
    if done.returncode:
        raise AbsentError(f"{Path(command[0]).name} failed: {done.stderr.strip()[-200:]}")
    return done.stdout


def _wait_until_ready(process: "subprocess.Popen[bytes]", question: list[str]) -> None:
    """Wait until a server answers."""
    deadline_s = time.monotonic() + STOP_S
    while subprocess.run(question, capture_output=True, check=False).returncode:  # noqa: S603
        if process.poll() is not None or time.monotonic() > deadline_s:
            raise AbsentError("PostgreSQL did not start")
        time.sleep(0.05)
