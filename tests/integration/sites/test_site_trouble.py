"""Trouble at a site under `site run` reaches its owner, and staff are told the truth."""

import json
import os
import re
import signal
import threading
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest
from websockets.sync.client import connect

from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes.forked_process import MAY_CUSTOMIZE_LATE

pytestmark = pytest.mark.timeout(600)

MACHINE = """
import errno, pathlib, shutil, socket, sys, types
from tangleway.node.process import clock

def bind(self, address, real=socket.socket.bind):
    if address[0] == "127.0.0.2":
        raise OSError(errno.EADDRNOTAVAIL, "Cannot assign requested address")
    real(self, address)

socket.socket.bind = bind
free_mb = pathlib.Path(__file__).with_name("free_mb")

def disk_usage(folder, real=shutil.disk_usage):
    if "tangleway.node" in sys.orig_argv:
        return real(folder)
    return types.SimpleNamespace(free=free_mb.stat().st_size * 10**6, used=0)

shutil.disk_usage = disk_usage
clock.LONG_GAP_US = 1
clock.LongGap.__init__.__kwdefaults__["synchronised"] = lambda: False
"""
"""A machine without a time server and 127.0.0.2, on which each stop counts as days. The size of a
file is its free space."""


@pytest.fixture
def owner(tmp_path):
    with alert_phone() as (address, notifications), owner_in(tmp_path) as owner:
        owner.create()
        owner.edit(r"^# notify = .*", f'notify = "{address}"\nnotify_after_s = 1')
        owner.posts = notifications
        yield owner


@pytest.fixture
def machine(tmp_path):
    (tmp_path / "sitecustomize.py").write_text(MACHINE)
    (tmp_path / "free_mb").write_bytes(bytes(9_000))
    return os.environ | {"PYTHONPATH": str(tmp_path), MAY_CUSTOMIZE_LATE: "1"}


def until_notified(owner, text):
    wait_for(lambda: text in "".join(owner.posts), f"a post with {text!r}")


def the_disk_fills_up(owner, free_mb):
    os.truncate(free_mb, 300)
    until_notified(owner, "disk: only 300 MB are left")
    os.truncate(free_mb, 0)
    until_notified(owner, "is full")
    os.truncate(free_mb, 9_000)
    until_notified(owner, "Ended: disk space")


def the_charger_keeps_dying(owner):
    for restarts in (1, 2, 3):
        os.kill(int(re.findall(r"charger runs.* (\d+)\)", owner.said)[-1]), signal.SIGKILL)
        owner.until_said(rf"(?s)(charger runs again.*){{{restarts}}}")

    alert = "charger process: it keeps dying (signal SIGKILL)"
    until_notified(owner, alert)
    wait_for(lambda: alert in owner.do("site show"), "the alert in site show")
    assert "keeps dying" in owner.attempt("status . --check").stdout
    assert sum(alert in each for each in owner.posts) == 1


def a_reboot_after_quiet_days(owner, machine):
    owner.stop()
    (owner.folder / "data/ledger/clock").unlink(missing_ok=True)  # It ends with a reboot.
    owner.launch(env=machine)

    owner.until_said(r"it shows \w+, \d{4}-\d\d-\d\d")
    (command,) = re.findall(r"run `tangleway (.*)`", owner.said)
    until_notified(owner, command)
    assert command in owner.attempt("site show").stderr
    [alert] = re.findall(r"(?m)^alert .*", owner.attempt("status . --timeout 0.5").stdout)
    assert command in alert
    assert "clock-unconfirmed" in owner.attempt("status . --timeout 0.5 --json").stdout
    assert "is open" not in owner.said

    owner.do(command)

    owner.until_said("is open")
    until_notified(owner, "Ended: clock")


@pytest.mark.cures("clock-unconfirmed", in_process=False)
def test_full_disk_crash_loop_and_reboot_send_notifications(owner, machine, tmp_path):
    owner.start(env=machine)

    the_disk_fills_up(owner, tmp_path / "free_mb")
    the_charger_keeps_dying(owner)
    a_reboot_after_quiet_days(owner, machine)


@pytest.mark.alerts("start-failed", in_process=False)
def test_unavailable_listen_address_stops_the_site_and_is_notified_once(owner, machine):
    owner.edit("^emulated = .*", "")
    owner.edit("ws://127.0.0.1", "ws://127.0.0.2")

    for _ in range(2):
        owner.launch(env=machine)
        owner.until_said("has no address 127.0.0.2, so choose 0.0.0.0")
        assert owner.process.wait() == 3
        owner.do("ledger confirm-clock")

    (post,) = owner.posts
    assert "the site does not open" in post
    assert "start-failed" in next(owner.folder.rglob("alerts.json")).read_text()


class TwoPlugs:
    """A station of OCPP 2.0.1 whose first EVSE has two connectors."""

    def __init__(self, link):
        self._link, self.calls = link, {}
        self.answers = {"UnlockConnector": "Unlocked", "ChangeAvailability": "Accepted"}

    def tell(self, action, **fields):
        self._link.send(json.dumps([2, os.urandom(8).hex(), action, fields]))

    def report(self, plug, status):
        place, now = {"evseId": 1, "connectorId": plug}, datetime.now(UTC).isoformat()
        self.tell("StatusNotification", timestamp=now, connectorStatus=status, **place)

    def answer_calls(self):
        for kind, number, action, *fields in map(json.loads, self._link):
            if kind == 2 and action in self.answers:
                self.calls[action] = fields[0]
                self._link.send(json.dumps([3, number, {"status": self.answers[action]}]))
            elif kind == 2:
                self._link.send(json.dumps([4, number, "NotImplemented", "", {}]))


@contextmanager
def station_at(url):
    with connect(url, subprotocols=["ocpp2.0.1"], proxy=None) as link:
        station = TwoPlugs(link)
        (thread := threading.Thread(target=station.answer_calls)).start()
        model = {"model": "Two", "vendorName": "Plain"}
        station.tell("BootNotification", reason="PowerUp", chargingStation=model)
        yield station
    thread.join()


def test_staff_commands_use_the_stations_connector_ids_and_report_its_rejections(owner):
    owner.edit("^emulated = .*", "")
    owner.edit("ocpp16", "ocpp201")
    owner.start()
    with station_at(re.findall(r"ws://\S+/CP1", owner.said)[0]) as station:
        station.report(1, "Available")
        station.report(2, "Occupied")
        wait_for(lambda: "Occupied" in owner.do("site messages CP1"), "the cable")
        owner.do("site unlock 1 --reason stuck")
        assert station.calls["UnlockConnector"] == {"evseId": 1, "connectorId": 2}

        for verb, state in (("close", "Inoperative"), ("resume", "Operative")):
            for answer, code in (("Rejected", 4), ("Accepted", 0)):
                station.answers["ChangeAvailability"] = answer
                assert owner.attempt(f"site {verb} 1 --reason cable").returncode == code
                assert station.calls.pop("ChangeAvailability")["operationalStatus"] == state

        station.answers["RequestStopTransaction"] = "Rejected"
        station.tell(
            "TransactionEvent",
            eventType="Started",
            timestamp=datetime.now(UTC).isoformat(),
            triggerReason="Authorized",
            seqNo=0,
            transactionInfo={"transactionId": "t1", "chargingState": "Charging"},
            evse={"id": 1, "connectorId": 2},
            idToken={"idToken": "55CC66DD", "type": "ISO14443"},
        )
        wait_for(lambda: "refuses" in owner.attempt("site stop 1 --reason x").stderr, "a refusal")
        station.answers["RequestStopTransaction"] = "Accepted"
        assert "ends its unpaid transaction" in owner.do("site stop 1 --reason again")
