"""Posts lasting alerts, and their end, to the address in the setting `notify`.

A post has plain text as its body, and the headers `Title`, `Priority` and `Tags`, which ntfy shows
as they are. The address is a secret: whoever knows it can read the alerts. So it is never logged.
"""

import asyncio
import base64
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from http.client import HTTPException
from urllib.parse import unquote, urlsplit

from structlog.typing import FilteringBoundLogger

from charger_agent.settings import ChargerSettings
from charger_agent.staff.messages import SiteAlert, SiteEvent, SiteEventKind, grouped
from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from tangleway.basics.visible_text import visible
from tangleway.devices import HttpClient
from tangleway.runtime import Clock

STEPS = 8
"""Alerts are checked this many times within `notify_after_s`. So those that begin at about the same
time share one post, and an alert that is gone for less than one step has not ended."""

BODY_SIZE_MAX = 4_000
"""Maximum size of a post: ntfy turns one of more than 4,096 bytes into an attachment. [bytes]"""

UNSENT, OPEN, ENDED = "unsent", "open", "ended"
"""The codes of an alert's events: its post has failed, it was posted, and its end was posted."""

NOTIFY = "notify"
"""The subject of the alert about posts that fail, which is not posted itself."""


class Notifier:
    """Posts the alerts of one site.

    Args:
        record: Saves an event, for `restore` after a restart.
    """

    def __init__(
        self,
        settings: ChargerSettings,
        *,
        clock: Clock,
        log: FilteringBoundLogger,
        record: Callable[[SiteEvent], None],
    ) -> None:
        self._settings, self._clock, self._log, self._record = settings, clock, log, record
        self.interval_s = settings.notify_after_s / STEPS
        """How often to call `update`. [real s]"""
        self.faults: dict[str, str] = {}
        """An alert while posts fail."""
        self._latest: dict[str, SiteEvent] = {}  # Of each alert whose end was not posted yet.
        self._restored: set[str] = set()  # Alerts of an earlier run that this one has not seen.
        self._missing: set[str] = set()  # Alerts that were gone at the last update.

    def restore(self, events: Iterable[SiteEvent]) -> None:
        """Continue with the latest recorded event of each alert."""
        self._latest = {each.target: each for each in events if each.code != ENDED}
        self._restored = set(self._latest)

    async def update(self, faults: Mapping[str, SiteAlert], *, is_starting: bool = False) -> None:
        """Post the alerts that have lasted long enough, and the end of those that are gone.

        Args:
            faults: The present problem of each outlet or other part.
            is_starting: Whether some parts have not reported yet, so that the alerts of an earlier
                run may still hold.
        """
        self._restored = self._restored - faults.keys() if is_starting else set()
        before_us = self._clock.now_us() - self._settings.notify_after_s * US_PER_S
        due = {name: each.text for name, each in self._latest.items() if each.code == UNSENT}
        for name, each in faults.items():
            is_new = name not in self._latest and name != NOTIFY and each.since_us <= before_us
            if is_new or name in due:
                due[name] = each.text
        if not await self._send(OPEN, due):
            self._save(UNSENT, {name: due[name] for name in due.keys() - self._latest.keys()})
            return

        gone = self._latest.keys() - faults.keys() - self._restored
        ended = {name: self._latest[name].text for name in sorted(gone & self._missing)}
        self._missing = gone - ended.keys()
        if await self._send(ENDED, ended):
            self.faults = {}
        else:
            self._missing = gone

    async def _send(self, code: str, texts: Mapping[str, str]) -> bool:
        """Post that some alerts are open, or have ended; return whether that is done."""
        if not texts:
            return True
        site = self._settings.name
        if code == OPEN:
            headers = {"Title": f"{site}: needs attention", "Priority": "high", "Tags": "warning"}
        else:
            headers = {"Title": f"{site}: alert has ended", "Tags": "white_check_mark"}
        alerts = [SiteAlert(about=(name,), text=text, since_us=0) for name, text in texts.items()]
        start = "Ended: " if code == ENDED else ""
        text = "\n".join(visible(start + self._named(each)) for each in grouped(alerts))

        try:
            await asyncio.to_thread(self._post, headers, text)
        except (TanglewayError, OSError, HTTPException, ValueError) as error:
            self._report_failure(_reason_of(error))
            return False
        self._save(code, texts)
        return True

    def _report_failure(self, reason: str) -> None:
        if not self.faults:
            with suppress(OSError):  # The log may be on the disk that is full.
                self._log.warning("cannot post an alert: check the setting notify", why=reason)
        advice = "check the setting notify, and the internet connection"
        self.faults = {NOTIFY: f"alerts cannot be posted ({reason}): {advice}"}

    def _save(self, code: str, texts: Mapping[str, str]) -> None:
        now_us, kind = self._clock.now_us(), SiteEventKind.ALERT
        for name, text in texts.items():
            event = SiteEvent(at_us=now_us, kind=kind, code=code, target=name, text=text)
            self._record(event)
            if code == ENDED:
                del self._latest[name]
            else:
                self._latest[name] = event

    def _named(self, alert: SiteAlert) -> str:
        is_outlet = any(each.name == alert.about[0] for each in self._settings.outlets)
        return f"outlet {alert.sentence}" if is_outlet else alert.sentence

    def _post(self, headers: dict[str, str], text: str) -> None:
        address = urlsplit(self._settings.notify)
        headers = headers | {"Content-Type": "text/plain; charset=utf-8"}
        login, at, place = address.netloc.rpartition("@")
        if at:
            headers["Authorization"] = f"Basic {base64.b64encode(unquote(login).encode()).decode()}"
        url = address._replace(netloc=place).geturl()
        body = text.encode()[:BODY_SIZE_MAX].decode(errors="ignore").encode()
        HttpClient(self._clock).read(url, headers=headers, body=body)


def _reason_of(error: Exception) -> str:
    """Return why a post has failed, without the address that some errors quote."""
    if isinstance(error, TanglewayError):
        return f"HTTP status {str(error).rpartition(' answers ')[2]}"
    if isinstance(error, OSError):
        return str(getattr(error, "reason", error))
    return type(error).__name__
