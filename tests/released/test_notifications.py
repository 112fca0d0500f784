"""An alert that a release has sent is not repeated after an upgrade, and its end is sent."""

import sqlite3
from contextlib import closing
from types import SimpleNamespace

import msgspec
import pytest
import structlog

from charger_agent.staff import SiteEvent, SiteEventKind, notifications_in
from tangleway.basics.http_requests import HttpAnswer, HttpRequester
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import Notifier, Recipient
from tests.released.releases import recorded

RELEASED = recorded("notifications")
"""Recorded by `notifications.py`."""

ENDS = {
    "charger": "Ended: 1, 2: station 'CP1' is not connected",
    "kiosk": "Ended: members: a row of the members' file cannot be used",
    "town": "Ended: bridge: is silent",
}


def notifications_of(store, stored, folder):
    if store == "town":
        with closing(sqlite3.connect(folder / "town.posts")) as file:
            file.executescript(stored)
        return NotificationBook(folder, "town").load()
    if store == "kiosk":
        return notifications_in(msgspec.json.decode(stored, type=dict[str, SiteEvent]).values())
    names = ("at_us", "code", "target", "text", "reason")
    rows = (dict(zip(names, each, strict=True)) for each in stored)
    return notifications_in(SiteEvent(kind=SiteEventKind.ALERT, **each) for each in rows)


@pytest.mark.parametrize("name", RELEASED)
async def test_released_notification_is_not_repeated_and_gets_its_end(name, tmp_path, monkeypatch):
    bodies = []

    def receive(_requester, _url, *, headers, body):
        bodies.append(body.decode())
        return HttpAnswer(200)

    monkeypatch.setattr(HttpRequester, "request", receive)
    store = name.partition(" at ")[0]
    notifications = notifications_of(store, RELEASED[name], tmp_path)
    time = SimpleNamespace(us=1)
    notifier = Notifier(
        Recipient("mill", "https://ntfy.example/topic", 120),
        clock=SimpleNamespace(now_us=lambda: time.us),
        log=structlog.get_logger(),
        save=lambda _: None,
    )
    notifier.restore(notifications)

    for alerts in [[each.alert for each in notifications]] * 20 + [[]] * 20:
        time.us += 15 * 10**6
        await notifier.update(alerts)

    (body,) = bodies
    assert body.startswith(ENDS[store])
