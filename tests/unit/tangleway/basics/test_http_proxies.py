"""With a proxy in the environment, only servers on the internet are asked through it."""

import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.error import HTTPError

import pytest

from charger_agent import web_request
from tangleway.devices import HttpClient
from tangleway.runtime import SystemClock


class DeviceAndProxy(BaseHTTPRequestHandler):
    """Tells how it was asked: a proxy gets the whole address."""

    def do_GET(self):
        self.send_response(409 if self.path == "/busy" else 200)
        self.end_headers()
        self.wfile.write(b"direct" if self.path.startswith("/") else b"proxy")

    def log_message(self, *_):
        pass


@pytest.fixture
def port(monkeypatch):
    with HTTPServer(("127.0.0.1", 0), DeviceAndProxy) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{server.server_port}")
        for name in ("no_proxy", "NO_PROXY"):
            monkeypatch.delenv(name, raising=False)
        yield server.server_port
        server.shutdown()


@pytest.mark.parametrize(
    ("address", "way"),
    [
        ("192.168.178.20", b"direct"),
        ("10.0.0.7", b"direct"),
        ("fe80::1", b"direct"),
        ("93.184.215.14", b"proxy"),
        (None, b"proxy"),
    ],
)
def test_host_resolving_to_a_private_address_bypasses_the_proxy(port, address, way, monkeypatch):
    resolve = socket.getaddrinfo

    def resolve_meter(host, port, *more, **options):
        if port is not None:  # Every connection ends at our own server.
            return resolve("127.0.0.1", port, *more, **options)
        if address is None:
            raise socket.gaierror(host)
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (address, 0))]

    monkeypatch.setattr(socket, "getaddrinfo", resolve_meter)
    assert HttpClient(SystemClock()).read(f"http://meter.test:{port}/") == way


def test_driver_request_bypasses_the_proxy_and_its_error_has_status_and_body(port):
    assert web_request(f"http://127.0.0.1:{port}/") == "direct"
    with pytest.raises(HTTPError, match="409: Conflict") as raised:
        web_request(f"http://127.0.0.1:{port}/busy")
    with raised.value as error:
        assert (error.code, error.read()) == (409, b"direct")
