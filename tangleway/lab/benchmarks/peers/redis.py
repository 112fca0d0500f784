"""Redis, compared with the node: a script makes payments, and the log is synced at every write.

The client checks the signatures. It implements Redis's protocol itself, and keeps `IN_FLIGHT`
payments unanswered, so that Redis can sync several together: this is its fastest mode.
"""

import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from tangleway.lab.benchmarks.peers.contract import STOP_S, AbsentError, Paying, end, program
from tangleway.lab.benchmarks.peers.payments import SignedPayment, check_signature, payments
from tangleway.lab.benchmarks.traffic import ACCOUNTS, FUNDS, Traffic

IN_FLIGHT = 32
"""Number of payments that may be unanswered at a time; the other compared systems have as many
clients."""

CHUNK = 2_048
"""Number of payments that are signed at a time. The measurement is paused while they are signed."""

SETTINGS = ("--port", "0", "--appendonly", "yes", "--appendfsync", "always", "--save", "")
"""Settings of the server: it makes each payment durable before it answers, and only listens on a
socket in its own folder."""

SCRIPT = """
local balance, sequence = unpack(redis.call('HMGET', KEYS[1], 'balance', 'sequence'))
if tonumber(balance) < 1 or sequence ~= ARGV[1] then return 0 end
redis.call('HINCRBY', KEYS[1], 'balance', -1)
redis.call('HINCRBY', KEYS[1], 'sequence', 1)
redis.call('HINCRBY', KEYS[2], 'balance', 1)
return redis.call('SETNX', KEYS[3], ARGV[2])
"""


class Redis:
    """Pays with Redis."""

    name = "redis"
    """Name of this peer's benchmark result."""

    @contextmanager
    def running(self, place: Path) -> Iterator[Paying]:
        """Run Redis during a `with` block, see `PeerSystem`."""
        path = place / "redis.socket"
        process = subprocess.Popen(  # noqa: S603 (a program of this machine)
            [program("redis-server"), *SETTINGS, "--dir", str(place), "--unixsocket", str(path)],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        try:
            with closing(_connect_when_ready(process, path)) as link:
                stream = link.makefile("rb")
                for number in range(ACCOUNTS):
                    link.sendall(
                        _encode_command("HSET", f"a{number}", "balance", FUNDS, "sequence", 0)
                    )
                    _decode_number(stream.readline())
                link.sendall(_encode_command("SCRIPT", "LOAD", SCRIPT))
                stream.readline()
                digest = stream.readline().strip()
                yield _Paying(link, digest).pay
                stream.close()
        finally:
            end(process)


class _Paying:
    """Sends payments, and counts their answers."""

    def __init__(self, link: socket.socket, digest: bytes) -> None:
        self._link = link
        self._stream = link.makefile("rb")
        self._digest = digest
        self._traffic = Traffic()

    def pay(self, seconds: float, /) -> float:
        done = 0
        spent_s = 0.0
        while spent_s < seconds:
            signed = list(payments(self._traffic, CHUNK))
            begin_s = time.perf_counter()
            for place in range(0, CHUNK, IN_FLIGHT):
                self._pay_all(signed[place : place + IN_FLIGHT])
            spent_s += time.perf_counter() - begin_s
            done += CHUNK
        return done / spent_s

    def _pay_all(self, signed: list[SignedPayment]) -> None:
        for payment in signed:
            check_signature(payment)
        self._link.sendall(b"".join(self._encode_payment(payment) for payment in signed))
        for _ in signed:
            assert _decode_number(self._stream.readline()) == 1, "the payer has money"

    def _encode_payment(self, payment: SignedPayment) -> bytes:
        keys = (f"a{payment.payer}", f"a{payment.payee}", payment.record_id)
        return _encode_command(
            "EVALSHA", self._digest, len(keys), *keys, payment.sequence, payment.record
        )


def _encode_command(*words: str | bytes | int) -> bytes:
    """Encode a command in Redis's protocol."""
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    body = b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)
    return b"*%d\r\n%b" % (len(parts), body)


def _decode_number(line: bytes) -> int:
    """Decode a number that Redis answered."""
    assert line.startswith(b":"), line
    return int(line[1:])


def _connect_when_ready(process: "subprocess.Popen[bytes]", path: Path) -> socket.socket:
    """Wait until Redis accepts connections."""
    deadline_s = time.monotonic() + STOP_S
    while True:
        link = socket.socket(socket.AF_UNIX)
        try:
            link.connect(str(path))
        except OSError:
            link.close()
            if process.poll() is not None or time.monotonic() > deadline_s:
                raise AbsentError("Redis did not start") from None
            time.sleep(0.02)
        else:
            return link
