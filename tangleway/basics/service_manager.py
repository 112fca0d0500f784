"""Notifies systemd that a program has started, and feeds its watchdog; see sd_notify(3).

Without a unit of `Type=notify`, nothing is sent. This module imports little, because each command
loads it.
"""

import os
from contextlib import suppress

FEEDS_PER_TIMEOUT = 4
"""How often the watchdog is fed within its time limit, so that a lost message does no harm."""


class _ServiceManager:
    """The socket of systemd, which only the unit's main process uses."""

    def __init__(self) -> None:
        # Mosquitto, etcd and PostgreSQL would report their own start if they found these.
        address = os.environ.pop("NOTIFY_SOCKET", "")
        timeout_us = os.environ.pop("WATCHDOG_USEC", "")
        watched = os.environ.pop("WATCHDOG_PID", "")

        self._process = os.getpid()
        self._address = f"\0{address[1:]}" if address.startswith("@") else address
        is_watched = timeout_us.isdecimal() and watched in {"", str(self._process)}
        self._feed_interval_s = int(timeout_us) / 1e6 / FEEDS_PER_TIMEOUT if is_watched else 0
        self._status: str | None = None
        self._loop: object = None

    def report_started(self, status: str) -> None:
        import asyncio

        if not self._address or os.getpid() != self._process:
            return
        if status != self._status:
            ready = "READY=1\n" if self._status is None else ""
            self._send(f"{ready}STATUS={status}")
            self._status = status
        if self._feed_interval_s and self._loop is not asyncio.get_running_loop():
            self._loop = asyncio.get_running_loop()
            self._feed_watchdog()

    def _feed_watchdog(self) -> None:
        import asyncio

        self._send("WATCHDOG=1")
        asyncio.get_running_loop().call_later(self._feed_interval_s, self._feed_watchdog)

    def _send(self, message: str) -> None:
        import socket

        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
            channel.settimeout(1)  # While the machine boots, systemd's queue may be full.
            channel.sendto(message.encode(), self._address)


_CLAIMED: list[_ServiceManager] = []
"""Empty in a script that only imports Tangleway: it may talk to systemd itself."""


def claim_notifications() -> None:
    """Keep systemd's socket for this process. Call this before it starts or forks another one."""
    _CLAIMED[:] = [_ServiceManager()]


def report_started(status: str = "running") -> None:
    """Report that the program has started, and feed the watchdog while its event loop runs.

    A program has also started if it waits for something that a restart would not bring, such as a
    node. Further calls only change the status.

    Args:
        status: A few words for `systemctl status`.
    """
    for manager in _CLAIMED:
        manager.report_started(status)
