"""What leaves a seller: on its broker, and in its notifications."""

import random

import msgspec
import pytest

from tangleway.alerts.alert import OPEN_ALERTS, alert_of, published
from tangleway.alerts.kinds.barriers import SITE_CLOSED
from tangleway.alerts.kinds.network import DEBTS_OVERDUE
from tangleway.alerts.kinds.outlets import OUTLET_OFFLINE
from tangleway.runtime.discovery.shared_news import STAFF_FIELD, opened_message, shared_message
from tangleway.runtime.links import PUBLISH_OPTIONS, TopicKind
from tangleway.supervision.notification_text import Reported, message_about
from tests.support.node.street import ANN, NODE_PAIR, STRANGER

NOTE = alert_of(SITE_CLOSED(why="Clara's car leaks oil", command="resume"), about="2")
DEBT = alert_of(DEBTS_OVERDUE.quoting("5014e3fe… owes mill 1.23 €: check it"), about="debts")
STATUS = {
    "kind": "seller",
    "at_us": 1,
    "outlets": {str(number): "free" for number in range(300)},
    "sales": {"today": [1, 123]},
    "a_new_field": "Clara",
    "faults": {"2": NOTE.problem, "debts": DEBT.problem},
    OPEN_ALERTS: msgspec.to_builtins([NOTE, DEBT]),
}


def read_with(message, *keys):
    shared = shared_message(message, key_pair=ANN, node_key=NODE_PAIR.public_key)
    return opened_message(msgspec.json.decode(msgspec.json.encode(shared)), keys)


def test_only_staff_read_a_whole_message_and_the_operator_also_reads_the_earnings():
    assert read_with(STATUS, STRANGER, ANN) == STATUS
    public = read_with(STATUS, STRANGER)
    assert public.keys() == {"kind", "at_us", "outlets", "faults", OPEN_ALERTS}
    assert not any(each in repr(public) for each in ("Clara", "5014e3fe", "1.23"))
    assert read_with(STATUS, NODE_PAIR) == public | {"sales": STATUS["sales"]}


@pytest.mark.parametrize(("outlets", "offline", "shown_min"), [(40, 30, 30), (256, 30, 1)])
def test_the_status_of_a_site_with_many_alerts_still_fits_into_a_message(
    outlets, offline, shown_min
):
    chance = random.Random(0)
    names = [str(number) for number in range(outlets)]
    alerts = [
        alert_of(OUTLET_OFFLINE(station=f"CP{name}", time="14:05"), about=name)
        for name in names[:offline]
    ]
    status = STATUS | {
        "outlets": dict.fromkeys(names, "occupied"),
        "power_w": {name: chance.randrange(11_000) for name in names},
        "faults": published(alerts),
        OPEN_ALERTS: msgspec.to_builtins(alerts),
    }
    shared = shared_message(status, key_pair=ANN, node_key=NODE_PAIR.public_key)
    size_max = PUBLISH_OPTIONS[TopicKind.TELEMETRY].payload_size_max
    assert len(msgspec.json.encode(status)) <= size_max
    assert len(msgspec.json.encode(shared)) <= size_max
    assert len(shared[OPEN_ALERTS]) >= shown_min


def test_a_kind_that_is_not_listed_shows_nothing():
    assert read_with({"kind": "session", "at_us": 1, "partner": "ab"}, NODE_PAIR) is None


@pytest.mark.parametrize("seed", range(3))
def test_an_invalid_box_opens_nothing(seed):
    for box in (random.Random(seed).randbytes(60).hex(), "ä", seed + 1, [seed], {"a": 1}):
        assert opened_message({"kind": "sealed", STAFF_FIELD: box}, [ANN]) is None


def test_a_notification_has_no_note_and_no_account():
    message = message_about([Reported(NOTE), Reported(DEBT)], sender="mill", is_end=False)
    assert "an account owes mill" in "".join(message.lines)
    assert not any(each in repr(message) for each in ("Clara", "5014e3fe"))
