"""systemd's side of a unit with `Type=notify`: its socket, and the unit's own command line."""

import os
import re
import socket
import tempfile
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from charger_agent.staff import site_socket
from tangleway.runtime import PeerUnreachableError, ask_agent
from tangleway.runtime.runner_link import ASK_FOR_REPORT, runner_socket
from tests.integration.support.whole_site import wait_for
from tests.support.project import ROOT

WATCHDOG_US = 400_000


def unit_command(name, instance, folder):
    """Return the arguments with which a shipped unit starts a program in another folder."""
    unit = (ROOT / "deployment" / f"{name}@.service").read_text()
    assert "\nType=notify\n" in unit
    (command,) = re.findall("^ExecStart=(.*)", unit, re.MULTILINE)
    return command.replace("%i", instance).replace("/var/lib/tangleway", str(folder)).split()[1:]


class Manager:
    def __init__(self, address):
        self.lines = []
        self.senders = set()
        variables = {"NOTIFY_SOCKET": address, "WATCHDOG_USEC": str(WATCHDOG_US)}
        self.environment = os.environ | variables

    @property
    def is_ready(self):
        return "READY=1" in self.lines

    @property
    def feeds(self):
        return self.lines.count("WATCHDOG=1")

    def until(self, line):
        wait_for(lambda: line in self.lines, line)

    def until_fed(self):
        before = self.feeds
        wait_for(lambda: self.feeds > before + 1, "the watchdog's messages")


@contextmanager
def service_manager(*, is_abstract=False):
    with (
        tempfile.TemporaryDirectory() as folder,
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel,
    ):
        path = str(Path(folder, "notify"))
        channel.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        channel.bind(f"\0{path}" if is_abstract else path)
        manager = Manager(f"@{path}" if is_abstract else path)

        def receive():
            with suppress(OSError):
                while (received := channel.recvmsg(4096, 64))[0]:
                    message, ((_, _, sender),), *_ = received
                    manager.senders.add(int.from_bytes(sender[:4], "little"))
                    manager.lines += message.decode().splitlines()

        reader = threading.Thread(target=receive, daemon=True)
        reader.start()
        try:
            yield manager
        finally:
            channel.shutdown(socket.SHUT_RDWR)
            reader.join()


def ask_in_vain(site, *, within_s):
    """Ask the main process of a site, which is frozen or dead, for its alerts."""
    path = runner_socket(site_socket(site / "data/journal.db", site.name))
    assert path.exists()
    with pytest.raises(PeerUnreachableError):
        ask_agent(path, ASK_FOR_REPORT, within_s=within_s)
