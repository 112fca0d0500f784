"""The exporter: it answers scrapes beside a loop that works, and whoever talks nonsense."""

import asyncio
import socket
import time
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from types import SimpleNamespace
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import Request, urlopen

import pytest
from prometheus_client.core import GaugeMetricFamily, Metric
from structlog.testing import capture_logs

from tangleway.basics import metrics_exporter as exporter
from tangleway.basics.metrics_exporter import REQUEST_SIZE_MAX, Exporter
from tangleway.settings import EndpointError, PortInUseError
from tests.support.patience import PATIENCE_S
from tests.support.scraping import scraped


def sevens() -> list[Metric]:
    """Gather one figure."""
    return [GaugeMetricFamily("seven", "Seven.", value=7)]


def status(url: str, *, method: str = "GET") -> tuple[int, bytes]:
    """Return status and body of an answer, whatever it is."""
    try:
        with urlopen(Request(url, method=method), timeout=PATIENCE_S) as answer:
            return answer.status, answer.read()
    except HTTPError as error:
        with error:
            return error.code, error.read()


async def test_scrape_returns_application_disk_and_process_metrics(tmp_path: Path) -> None:
    (tmp_path / "log.sqlite").write_bytes(bytes(300))
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        found = await asyncio.to_thread(scraped, served.url)
    assert found["seven"] == 7
    assert found["tangleway_disk_bytes:log.sqlite"] == 300
    assert 0 <= found["tangleway_figures_age_seconds"] < 5
    assert found["process_resident_memory_bytes"] > 1_000_000


async def test_metrics_are_gathered_on_the_applications_event_loop(tmp_path: Path) -> None:
    """So they are consistent, since the loop does nothing else meanwhile."""
    loops: list[asyncio.AbstractEventLoop] = []

    def gather() -> list[Metric]:
        loops.append(asyncio.get_running_loop())
        return sevens()

    with Exporter("127.0.0.1:0", gather=gather, data=tmp_path) as served:
        await asyncio.to_thread(scraped, served.url)
    assert loops == [asyncio.get_running_loop()]


async def test_blocked_event_loop_yields_the_last_metrics_with_their_age(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Before there are any, the answer is 503."""
    monkeypatch.setattr(exporter, "PATIENCE_S", 0.05)
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        assert status(served.url)[0] == 503  # this blocks the owner's loop
        await asyncio.to_thread(scraped, served.url)
        old = scraped(served.url)
    assert old["seven"] == 7
    assert old["tangleway_figures_age_seconds"] >= 0.05


@pytest.mark.parametrize(
    ("path", "method", "expected"),
    [("/", "GET", 404), ("/metrics", "POST", 405), ("/metrics?x=1", "GET", 200)],
)
async def test_wrong_path_gets_404_and_wrong_method_405(
    tmp_path: Path, path: str, method: str, expected: int
) -> None:
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        url = served.url.removesuffix("/metrics") + path
        code, body = await asyncio.to_thread(status, url, method=method)
    assert code == expected
    assert body.endswith(b"\n")


async def test_head_request_gets_no_body(tmp_path: Path) -> None:
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        assert await asyncio.to_thread(status, served.url, method="HEAD") == (200, b"")


async def test_oversized_or_truncated_request_does_not_break_later_scrapes(tmp_path: Path) -> None:
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        where = urlsplit(served.url)
        for nonsense in (b"x" * (2 * REQUEST_SIZE_MAX), b"GET"):
            with socket.create_connection((where.hostname, where.port), timeout=PATIENCE_S) as raw:
                raw.sendall(nonsense)
                raw.shutdown(socket.SHUT_WR)
                assert await asyncio.to_thread(raw.recv, 10) == b""
        assert (await asyncio.to_thread(scraped, served.url))["seven"] == 7


async def test_idle_connection_is_closed_after_a_timeout(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """So idle clients cannot use up all connections."""
    monkeypatch.setattr(exporter, "REQUEST_S", 0.05)
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        where = urlsplit(served.url)
        begin = time.monotonic()
        with socket.create_connection((where.hostname, where.port), timeout=PATIENCE_S) as raw:
            assert await asyncio.to_thread(raw.recv, 10) == b""
    assert time.monotonic() - begin < PATIENCE_S


async def test_connection_beyond_the_limit_gets_503(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(exporter, "CONNECTIONS_MAX", 1)
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        where = urlsplit(served.url)
        assert where.hostname is not None
        first = HTTPConnection(where.hostname, where.port or 0, timeout=PATIENCE_S)
        await asyncio.to_thread(first.connect)
        assert (await asyncio.to_thread(status, served.url))[0] == 503
        answer = await asyncio.to_thread(_asked, first)
        assert answer.status == 200
        first.close()


def _asked(connection: HTTPConnection) -> HTTPResponse:
    connection.request("GET", "/metrics")
    answer = connection.getresponse()
    answer.read()
    return answer


@pytest.mark.parametrize(
    "bind", ["", "127.0.0.1", "9464", ":9464", "127.0.0.1:", "127.0.0.1:70000", "127.0.0.1:http"]
)
async def test_invalid_bind_address_is_refused_with_an_example(tmp_path: Path, bind: str) -> None:
    with pytest.raises(
        EndpointError, match=r"metrics\.bind is .* not an address: .*127\.0\.0\.1:9464"
    ):
        Exporter(bind, gather=sevens, data=tmp_path)


async def test_bind_address_of_another_machine_is_refused(tmp_path: Path) -> None:
    with pytest.raises(EndpointError, match=r"cannot use metrics\.bind = '192\.0\.2\.1:9464'"):
        Exporter("192.0.2.1:9464", gather=sevens, data=tmp_path)


async def test_port_in_use_raises_an_error_naming_the_setting(tmp_path: Path) -> None:
    """The first exporter keeps working."""
    with Exporter("127.0.0.1:*", gather=sevens, data=tmp_path) as served:
        bind = served.url.removeprefix("http://").removesuffix("/metrics")
        with pytest.raises(PortInUseError, match=rf"{bind} is in use.*metrics\.bind"):
            Exporter(bind, gather=sevens, data=tmp_path)
        assert (await asyncio.to_thread(scraped, served.url))["seven"] == 7


async def test_exporter_binds_and_serves_on_ipv6(tmp_path: Path) -> None:
    """An address in brackets is bound, and shown in brackets."""
    with Exporter("[::1]:*", gather=sevens, data=tmp_path) as served:
        assert served.url.startswith("http://[::1]:")
        assert (await asyncio.to_thread(scraped, served.url))["seven"] == 7


@pytest.mark.parametrize("is_here", [True, False])
async def test_binding_beyond_loopback_logs_a_warning(
    is_here: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Metrics have no password."""
    address = SimpleNamespace(is_loopback=is_here)  # No test listens beyond this machine.
    monkeypatch.setattr(exporter, "ip_address", lambda _: address)
    with capture_logs() as logs, Exporter("127.0.0.1:*", gather=sevens, data=tmp_path):
        pass
    assert ["the metrics at" in each["event"] for each in logs] == [True] * (not is_here)
