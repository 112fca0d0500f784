"""The owner of a site or a network learns that it has died, or that its backups fail."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
import zipfile
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest

from tangleway.operations.folders.in_use import is_ledger_in_use
from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.service_manager import ask_in_vain
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes import forked_process
from tests.support.processes.running_command import END_S, run_here
from tests.support.processes.servers import two_ports

SECRET = "quiet-pony"

BEAT_S = 0.2

HURRIED = f"""
from tangleway.cli.command import main
from tangleway.operations.processes import heartbeat_sender as sender
sender.INTERVAL_S = sender.RECHECK_INTERVAL_S = {BEAT_S}
main()
"""
"""The command, with minutes that last a fraction of a second."""


@contextmanager
def monitoring_service():
    """Yield a receiver of heartbeats, which answers with its `status` unless it `is_hanging`."""
    service = SimpleNamespace(beats=[], status=200, is_hanging=False)
    closing = threading.Event()

    class Receiver(BaseHTTPRequestHandler):
        def do_GET(self):
            service.beats.append(self.path)
            if service.is_hanging:
                closing.wait()
                return
            self.send_response(service.status)
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        service.url = f"http://127.0.0.1:{server.server_port}/{SECRET}?status=up"
        try:
            yield service
        finally:
            closing.set()
            server.shutdown()


def start_hurried(words, log):
    with log.open("w") as file:
        program = [sys.executable, "-P", "-c", HURRIED, *map(str, words)]
        return forked_process.start(program, stdout=file, stderr=subprocess.STDOUT)


def until_beating(service):
    before = len(service.beats)
    wait_for(lambda: len(service.beats) > before + 1, "heartbeats")


def assert_silent(service, ask):
    """Count heartbeats during two questions without an answer; one may arrive during the first."""
    ask()
    before = len(service.beats)
    ask()
    assert len(service.beats) == before


def ask_node_in_vain(folder):
    assert run_here("status", folder, "--timeout", 5 * BEAT_S).returncode == 3


@contextmanager
def frozen(process_id):
    os.kill(process_id, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(process_id, signal.SIGCONT)


def node_in(text):
    return int(re.findall(r"node runs.*process (\d+)", text)[-1])


def alert_kinds(folder):
    return [
        each["kind"] for each in json.loads(run_here("status", folder, "--json").stdout)["alerts"]
    ]


@pytest.fixture
def service():
    with monitoring_service() as service:
        yield service


@pytest.fixture
def owner(tmp_path, service):
    with owner_in(tmp_path) as owner:
        owner.create()
        owner.edit("^# heartbeat = .*", f'heartbeat = "{service.url}"')
        yield owner


def start_site(owner):
    owner.process = start_hurried(["site", "run", owner.folder], owner.folder.parent / "site.log")
    owner.until_said("is open")


def test_heartbeats_stop_while_the_site_or_its_node_is_down_and_resume(owner, service):
    start_site(owner)
    until_beating(service)
    assert set(service.beats) == {f"/{SECRET}?status=up"}

    with frozen(owner.process.pid):
        assert_silent(service, lambda: ask_in_vain(owner.folder, within_s=5 * BEAT_S))
    until_beating(service)
    with frozen(node_in(owner.said)):
        assert_silent(service, lambda: ask_node_in_vain(owner.folder))
    until_beating(service)

    owner.process.kill()
    owner.process.wait(END_S)
    wait_for(lambda: not is_ledger_in_use(owner.folder / "data/ledger"), "the node's end")
    assert_silent(service, lambda: ask_node_in_vain(owner.folder))
    start_site(owner)
    until_beating(service)


@pytest.mark.alerts("heartbeat-fails", in_process=False)
@pytest.mark.cures("heartbeat-fails", in_process=False)
def test_refused_heartbeats_raise_an_alert_and_their_address_stays_secret(owner, service, tmp_path):
    service.status = 404
    start_site(owner)
    wait_for(lambda: "heartbeat-fails" in alert_kinds(owner.folder), "the alert")

    owner.do(f"site diagnostics -o {tmp_path / 'evidence.zip'}")
    with zipfile.ZipFile(tmp_path / "evidence.zip") as archive:
        texts = [archive.read(name).decode() for name in archive.namelist()]
    texts += [owner.said, owner.do("status"), owner.do("config show charger --config .")]
    texts += [log.read_text() for log in owner.folder.glob("data/logs/*")]
    assert not [text for text in texts if SECRET in text]

    service.status = 200
    wait_for(lambda: not alert_kinds(owner.folder), "the alert's end")

    owner.edit(SECRET, "other-pony")
    owner.stop()
    start_site(owner)
    wait_for(lambda: "/other-pony?status=up" in service.beats, "a heartbeat at the new address")


def test_site_sells_and_stops_while_its_heartbeats_receiver_hangs(owner, service):
    service.is_hanging = True
    owner.start()
    wait_for(lambda: service.beats, "a heartbeat")

    assert len(owner.charge()) == 1
    assert owner.stop() == 0


def test_invalid_address_of_a_heartbeat_is_refused_without_quoting_it(owner):
    owner.edit('heartbeat = "http', 'heartbeat = "ftp')
    for command in ("site run", f"ledger run --heartbeat ftp://host/{SECRET}"):
        done = owner.attempt(command)
        assert (done.returncode, SECRET in done.stderr) == (2, False)
        assert "heartbeat must be an address" in done.stderr


def test_network_sends_heartbeats_while_its_node_serves_and_reports_its_backups(tmp_path, service):
    street, log, backup = tmp_path / "street", tmp_path / "log", tmp_path / "backup"
    assert not run_here(
        "ledger", "new", "street", "--folder", street, "--port", two_ports()
    ).returncode
    (address := street.with_name("heartbeat.txt")).write_text(f"{service.url}\r\n", "utf-8-sig")
    process = start_hurried(["ledger", "run", street, "--heartbeat", f"file:{address}"], log)
    try:
        until_beating(service)
        with frozen(node_in(log.read_text())):
            assert_silent(service, lambda: ask_node_in_vain(street))
        until_beating(service)

        for _ in range(2):
            assert run_here("backup", street, "-o", backup).returncode == 0
        assert re.search(
            r"^backup +\d+ (s|min) ago$", run_here("status", street).stdout, re.MULTILINE
        )
        (backup / "backup.json").write_text("{")
        assert run_here("backup", street, "-o", backup).returncode == 5
        wait_for(lambda: "backup-fails" in alert_kinds(street), "the alert")
    finally:
        process.terminate()
        process.wait(END_S)


@pytest.mark.cures("backup-fails", in_process=False)
def test_failing_backup_is_posted_and_status_shows_the_age_of_the_last_one(owner, tmp_path):
    command = f"backup {tmp_path} -o {tmp_path / 'backup'}"
    with alert_phone() as (address, posts):
        owner.edit("^# notify = .*", f'notify = "{address}"\nnotify_after_s = 1')
        owner.start()
        assert "backup    none yet\n" in owner.do("status")
        for _ in range(2):
            owner.do(command)
        assert re.search(r"backup    \d+ (s|min) ago\n", owner.do("status"))
        assert owner.ask("status")["backup_at_us"] == pytest.approx(time.time() * 1e6, abs=60e6)

        (broken := tmp_path / "node.toml").write_text('genesis_file = "a"\ndata = 1')
        assert owner.attempt(command).returncode == 2
        wait_for(lambda: any("backup has failed" in each for each in posts), "the notification")
        assert "backup-fails" in alert_kinds(owner.folder)

        broken.unlink()
        owner.do(command)
        wait_for(lambda: any("Ended: backup" in each for each in posts), "the alert's end")


def test_restart_gives_no_advice_to_set_the_address_of_a_station_that_was_connected(owner):
    owner.start()
    owner.until_outlet("1", "free")
    owner.stop()
    owner.edit("^emulated = true", "emulated = false")
    (log := owner.folder / "data/logs/charger.log").unlink()
    owner.start()

    wait_for(lambda: "an outlet is out of service" in log.read_text(), "the warning")
    assert "CSMS address" not in log.read_text() + owner.attempt("status").stdout
