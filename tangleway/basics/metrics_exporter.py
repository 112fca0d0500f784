"""Metrics for Prometheus, served from a separate thread so that a scrape delays nothing else.

The thread has its own event loop. It speaks only as much HTTP as a scrape needs, and copes with
slow clients and invalid requests. Only the collection of the metrics runs in the event loop of the
program that is measured, between two of its tasks, so that all values belong to the same moment. It
takes about 0.2 ms for each scrape. While the program is busy for longer than `PATIENCE_S`, the
latest collected metrics are served, with their age.
"""

import asyncio
import errno
import socket
import threading
import time
from collections.abc import Callable, Iterable
from http import HTTPStatus
from ipaddress import ip_address
from pathlib import Path
from typing import Self

import structlog
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, ProcessCollector
from prometheus_client.core import GaugeMetricFamily, Metric
from prometheus_client.exposition import generate_latest

from tangleway.basics.errors import EndpointError, PortInUseError

PATIENCE_S = 2.0
"""How long the measured program may take to collect its metrics, before older ones are served.
Prometheus itself waits for 10 s. [s]"""

REQUEST_S = 5.0
"""Time limit for one request and its answer. [s]"""

REQUEST_SIZE_MAX = 8_192
"""Maximum size of a request. A scrape has a few hundred bytes. [bytes]"""

CONNECTIONS_MAX = 8
"""Maximum number of connections at a time: enough for two Prometheus servers and a few users."""

END_OF_HEAD = b"\r\n\r\n"
PORT_MAX = 65_535
TEXT = "text/plain; charset=utf-8"


class Exporter:
    """Serves metrics over HTTP; a context manager, to be used in the measured program's event loop.

    Args:
        bind: The address, as ``host:port``; port ``*`` means any free port.
        gather: Returns the program's metrics; called in the event loop that creates the exporter.
        data: The folder whose file sizes are reported, if any.
        setting: The settings key that contains the address, for error messages.

    Raises:
        EndpointError: This machine does not have the address.
        PortInUseError: Another program uses the port.
    """

    def __init__(
        self,
        bind: str,
        *,
        gather: Callable[[], list[Metric]],
        data: Path | None = None,
        setting: str = "metrics.bind",
    ) -> None:
        self._gather = gather
        self._data = data
        self._setting = setting
        self._program_loop = asyncio.get_running_loop()
        self._gathered: list[Metric] = []
        self._gathered_at = 0.0
        self._connections = 0
        self._registry = CollectorRegistry(auto_describe=False)
        self._registry.register(self)
        ProcessCollector(registry=self._registry)
        self._socket = _bind_socket(bind, setting)
        host, port = self._socket.getsockname()[:2]
        self.url = f"http://{f'[{host}]' if ':' in host else host}:{port}/metrics"
        """The URL of the metrics."""
        self._server_loop = asyncio.new_event_loop()
        self._stopped = asyncio.Event()
        self._thread = threading.Thread(target=self._run, name="metrics", daemon=True)

    def __enter__(self) -> Self:
        if not ip_address(self._socket.getsockname()[0].partition("%")[0]).is_loopback:
            structlog.get_logger().warning(
                f"the metrics at {self.url} are open to everybody who reaches this machine: set"
                f" {self._setting} to 127.0.0.1:PORT, or use a proxy that asks for a password"
            )
        self._thread.start()
        return self

    def __exit__(self, *reason: object) -> None:
        self._server_loop.call_soon_threadsafe(self._stopped.set)
        self._thread.join()

    def collect(self) -> Iterable[Metric]:
        """Return all metrics except those of the process itself; the registry calls this."""
        yield from self._gathered
        age_s = time.monotonic() - self._gathered_at
        text = "Age of these figures: above 0 if the process was busy."
        yield GaugeMetricFamily("tangleway_figures_age_seconds", text, value=age_s)
        if self._data is not None:
            yield _disk_size_metric(self._data)

    def _run(self) -> None:
        """Serve until stopped; runs in the thread."""
        with asyncio.Runner(loop_factory=lambda: self._server_loop) as runner:
            runner.run(self._serve())

    async def _serve(self) -> None:
        server = await asyncio.start_server(
            self._handle_connection, sock=self._socket, limit=REQUEST_SIZE_MAX
        )
        async with server:
            await self._stopped.wait()

    async def _handle_connection(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Answer one request, valid or not, and close the connection."""
        self._connections += 1
        try:
            async with asyncio.timeout(REQUEST_S):
                writer.write(await self._answer(reader))
                await writer.drain()
        except (TimeoutError, OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
            pass  # no answer if the client is too slow, has gone or sends too much
        finally:
            self._connections -= 1
            writer.close()

    async def _answer(self, reader: asyncio.StreamReader) -> bytes:
        if self._connections > CONNECTIONS_MAX:
            return _response(HTTPStatus.SERVICE_UNAVAILABLE, "Too many connections: try again.\n")
        head = await reader.readuntil(END_OF_HEAD)
        method, _, rest = head.partition(b"\r\n")[0].partition(b" ")
        if method not in (b"GET", b"HEAD"):
            return _response(HTTPStatus.METHOD_NOT_ALLOWED, "Only GET is supported.\n")
        if rest.partition(b" ")[0].partition(b"?")[0] != b"/metrics":
            return _response(HTTPStatus.NOT_FOUND, "The metrics are at /metrics.\n")
        await self._update_metrics()
        if not self._gathered_at:
            return _response(HTTPStatus.SERVICE_UNAVAILABLE, "Busy: try again.\n")
        text = generate_latest(self._registry).decode()
        return _response(HTTPStatus.OK, text, kind=CONTENT_TYPE_LATEST, is_bare=method == b"HEAD")

    async def _update_metrics(self) -> None:
        """Collect new metrics in the program's event loop; keep the old ones if it is busy."""
        asked = asyncio.run_coroutine_threadsafe(self._gather_in_program_loop(), self._program_loop)
        try:
            async with asyncio.timeout(PATIENCE_S):
                self._gathered = await asyncio.wrap_future(asked)
        except TimeoutError:
            return
        self._gathered_at = time.monotonic()

    async def _gather_in_program_loop(self) -> list[Metric]:
        """Collect the metrics; a coroutine, because another thread can only schedule those."""
        return self._gather()


def _response(status: HTTPStatus, text: str, *, kind: str = TEXT, is_bare: bool = False) -> bytes:
    """Return a complete HTTP answer, without the body for a HEAD request."""
    body = text.encode()
    head = (
        f"HTTP/1.1 {status.value} {status.phrase}\r\nContent-Type: {kind}\r\n"
        f"Content-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    )
    return head.encode() + (b"" if is_bare else body)


def _bind_socket(bind: str, setting: str) -> socket.socket:
    """Return a listening socket for an address.

    Raises:
        EndpointError: The address is invalid, or this machine does not have it.
        PortInUseError: Another program uses the port.
    """
    host, _, port = bind.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    number = 0 if port == "*" else int(port) if port.isascii() and port.isdigit() else -1
    if not host or not 0 <= number <= PORT_MAX:
        raise EndpointError(
            f"{setting} is {bind!r}, which is not an address: write host and port, like"
            " 127.0.0.1:9464, or * for a free port"
        )
    try:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        return socket.create_server((host, number), family=family)
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise PortInUseError(
                f"{bind} is in use: stop the process that listens there, or set another port in"
                f" {setting}"
            ) from error
        raise EndpointError(
            f"cannot use {setting} = {bind!r} ({error.strerror or error}): use an address of"
            " this machine, like 127.0.0.1:9464"
        ) from error


def _disk_size_metric(data: Path) -> Metric:
    """Return a metric with the sizes of all files in a folder, one value for each file."""
    text = "Bytes in the data directory, by file."
    family = GaugeMetricFamily("tangleway_disk_bytes", text, labels=["file"])
    for path in sorted(data.iterdir()):
        try:
            family.add_metric([path.name], path.stat().st_size)
        except OSError:
            continue  # the file was removed in the meantime
    return family
