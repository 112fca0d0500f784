"""Fetches an address every minute while a site or a network is open.

A monitoring service, such as Healthchecks or Uptime Kuma, warns the owner when that stops. So this
also covers what no alert can report: a machine that has died, or has lost its internet, and
notifications that fail.
"""

import asyncio
from collections.abc import Awaitable, Callable
from http.client import HTTPException

from ledger_core import TanglewayError
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.service import HEARTBEAT_FAILS
from tangleway.basics.daemon_executor import DaemonExecutor
from tangleway.basics.http_requests import HttpRequester, reason_of, split_login
from tangleway.node import LedgerClient
from tangleway.operations.processes.part_runner import warn
from tangleway.runtime import Clock

INTERVAL_S = 60.0

RECHECK_INTERVAL_S = 5.0
"""Interval between checks while the site is closed, so that a short outage costs no beat. [s]"""

NODE_TIMEOUT_S = 5.0

UNNOTIFIED_MAX_S = 600.0
"""How long notifications may fail before the heartbeat pauses. [s]"""

FAILURES_ALERTED = 5
"""After so many heartbeats in a row have failed, there is an alert."""


class HeartbeatSender:
    """Sends the heartbeats of one site or network.

    Args:
        url: The address, which is a secret; if it is empty, nothing is sent.
    """

    def __init__(self, url: str, clock: Clock) -> None:
        self._url = url
        self._clock = clock
        self._failures = 0
        self._unnotified_s = 0.0
        self.faults = Faults()

    async def run(
        self, is_open: Callable[[], Awaitable[bool]], *, do_notifications_fail: Callable[[], bool]
    ) -> None:
        """Send heartbeats until cancelled. A pause warns the owner that notifications fail."""
        if not self._url:
            await asyncio.Event().wait()
        while True:
            is_failing = do_notifications_fail()
            self._unnotified_s = self._unnotified_s if is_failing else 0
            is_sent = self._unnotified_s < UNNOTIFIED_MAX_S and await is_open()
            pause_s = INTERVAL_S if is_sent else RECHECK_INTERVAL_S
            await asyncio.gather(self._clock.sleep(pause_s), *([self._send()] if is_sent else []))
            self._unnotified_s += pause_s if is_failing else 0

    async def _send(self) -> None:
        # A thread of its own keeps a slow receiver from delaying other work, or the program's end.
        reason = await asyncio.get_running_loop().run_in_executor(DaemonExecutor(), self._fetch)
        self._failures = self._failures + 1 if reason else 0
        if self._failures == 1:
            warn(str(HEARTBEAT_FAILS(reason=reason)))
        is_lasting = self._failures >= FAILURES_ALERTED
        self.faults = Faults({"heartbeat": HEARTBEAT_FAILS(reason=reason) if is_lasting else None})

    def _fetch(self) -> str:
        """Fetch the address, and return why that has failed; empty if it has not."""
        try:
            url, headers = split_login(self._url)
            requester = HttpRequester(self._clock.now_us, follows_redirects=not headers)
            answer = requester.request(url, headers=headers)
        except (OSError, HTTPException, ValueError) as error:
            return reason_of(error)
        return "" if answer.is_success else f"HTTP status {answer.status}"


async def is_node_serving(endpoint: str, key: bytes) -> bool:
    """Return whether a node answers about accounts; one that waits for validators does not."""
    try:
        async with LedgerClient(endpoint, node_key=key, timeout_s=NODE_TIMEOUT_S) as client:
            await client.tips()
    except TanglewayError:
        return False
    return True
