"""Sent alerts are remembered by their kinds, also those in a file of 0.10.0."""

import sqlite3
from contextlib import closing

from tangleway.alerts.alert import Alert
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import ENDED, OPEN, UNSENT, Notification

RELEASED_FILE = """
CREATE TABLE post (
    subject VARCHAR NOT NULL, code VARCHAR NOT NULL, about VARCHAR NOT NULL,
    problem VARCHAR NOT NULL, state VARCHAR NOT NULL, PRIMARY KEY (subject, code, about)
);
INSERT INTO post VALUES ('mill', 'fault', 'exit', 'it is hot: cool it', 'open');
"""


def test_released_alert_is_kept_beside_two_new_ones_of_its_part(tmp_path):
    with closing(sqlite3.connect(tmp_path / "town.posts")) as file:
        file.executescript(RELEASED_FILE)
    book = NotificationBook(tmp_path, "town")
    [released] = book.load()
    shut, blind = (
        Alert(subject="mill", about="exit", problem=kind, kind=kind)
        for kind in ("exit-shut", "camera-fault")
    )

    book.save([Notification(shut, OPEN), Notification(blind, OPEN)])
    assert set(book.load()) == {released, (shut, OPEN), (blind, OPEN)}

    book.save([Notification(released.alert, ENDED), Notification(shut, ENDED)])
    assert book.load() == [(blind, OPEN)]
    assert released.alert.problem == "it is hot: cool it"


def test_unsent_alert_keeps_its_beginning(tmp_path):
    unsent = Notification(Alert(subject="mill", about="exit", problem="shut", at_us=7), UNSENT)
    NotificationBook(tmp_path, "town").save([unsent])

    assert NotificationBook(tmp_path, "town").load() == [unsent]
