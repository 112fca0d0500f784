"""Loopback servers for the addresses in a site's file."""

import socket
import subprocess
import threading
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest

from tests.integration.support.whole_site import wait_for
from tests.support.processes.servers import free_port


class _Web(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(
            (self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)))
        )
        body = b'{"power": 1200}' if self.path == "/meter" else b""
        self.send_response(404 if "missing" in self.path else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_HEAD = do_GET  # noqa: N815

    def log_message(self, *_):
        pass


def _is_listening(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module")
def servers(tmp_path_factory, server_program):
    """A web server, a silent server, and brokers without and with the user `site`."""
    folder = tmp_path_factory.mktemp("servers")
    ports = {"open_broker": free_port(), "locked_broker": free_port()}
    passwords = folder / "passwords"
    make = [server_program("mosquitto_passwd"), "-c", "-b", passwords, "site", "secret"]
    subprocess.run(make, check=True, capture_output=True)
    (folder / "mosquitto.conf").write_text(
        f"user root\nper_listener_settings true\nlistener {ports['open_broker']} 127.0.0.1\n"
        f"allow_anonymous true\nlistener {ports['locked_broker']} 127.0.0.1\n"
        f"password_file {passwords}\n"
    )
    command = [server_program("mosquitto"), "-c", folder / "mosquitto.conf"]
    with ExitStack() as stack:
        broker = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        stack.callback(broker.terminate)
        web = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), _Web))
        web.requests = []
        threading.Thread(target=web.serve_forever, args=(0.01,), daemon=True).start()
        stack.callback(web.shutdown)
        silent = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        wait_for(lambda: _is_listening(ports["locked_broker"]), "the broker")
        ports |= {"web": web.server_port, "silent": silent.getsockname()[1]}
        yield SimpleNamespace(ports=ports, requests=web.requests)


@pytest.fixture(autouse=True)
def only_loopback(monkeypatch, tmp_path):
    """Let `charge.example` mean this machine, and know no other name or address."""
    resolve = socket.getaddrinfo

    def resolve_here(host, *arguments, **options):
        if host not in {"charge.example", "localhost", "127.0.0.1"}:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return resolve("127.0.0.1", *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", resolve_here)
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
