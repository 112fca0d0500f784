"""What is wrong now: each cause has one alert, which ends with it."""

import msgspec
import pytest

from tangleway.alerts.local_reports import LocalReport
from tangleway.dashboard.model import Owner, OwnSeller, may_last, new_model, take
from tangleway.dashboard.model.alert_rules import present_alerts
from tangleway.dashboard.observed import (
    CheckpointSigned,
    ProcessChanged,
    ReportRead,
    RunEnded,
    SourceDown,
    SourceUp,
)
from tests.support.dashboard.received import (
    SUPPLY,
    at,
    began,
    final,
    ledger_state,
    metrics,
    model_of,
    news,
    presence,
    records,
    refused,
    session,
    until,
)

MILL = Owner((OwnSeller(name="mill"),))
FLEET = Owner((), cars=("van",))
ALL = ("city", "college", "works")
ONLINE = presence(0, "mill", online=True)
KILLED, STOPPED = presence(1, "mill", online=False), presence(1, "mill", online=False, ended=True)


def watched(*received, to, owner=None):
    """Return a viewer whose node and broker have answered until a second."""
    model = new_model(at(0), sources={"ledger": "", "broker": ""}, owner=owner)
    for each in received:
        take(until(model, (each.at_us - at(0)) / 1e6), each)
    return until(model, to)


def keys(model, **look):
    before = msgspec.json.encode(model)
    found = present_alerts(model, **look)
    assert msgspec.json.encode(model) == before, "the function is pure"
    assert all(": " in each.problem for each in found), "each names a remedy"
    return sorted(each.place for each in found)


def beat(second, **faults):
    return news(second, "mill", "seller", faults=faults)


def findings(second, agent, *alerts):
    role = "town" if agent == "town" else "charger"
    return news(second, agent, "findings", topic=role, at_us=at(second), alerts=list(alerts))


def report(second, agent, **fields):
    return ReportRead(at_us=at(second), agent=agent, report=LocalReport(at_us=at(second), **fields))


def signed(second, size, *names, silent=()):
    return CheckpointSigned(at_us=at(second), size=size, names=names, silent=silent)


SIGNED = [
    ledger_state(0, size=1, final_size=1, quorum=2, validators=ALL),
    records(0, 0),
    signed(0, 1, *ALL),
]
PAID = [*SIGNED, records(10, 1)]
FINAL = [*PAID, final(10, 2, "city", "works")]
MISSED = {"code": "silent", "problem": "is silent: start it"}
OWN_DISK = {"subject": "ledger run", "about": "disk", "problem": "full: delete files"}
LOW = {"card": "empty: add money"}

CASES = {
    "a quiet town": (None, SIGNED, 600, []),
    "killed": (MILL, [ONLINE, beat(0), KILLED], 3, ["silent mill"]),
    "stopped": (MILL, [ONLINE, beat(0), STOPPED], 3, ["silent mill"]),
    "never started": (MILL, [], 3, ["silent mill"]),
    "a viewer that has just connected": (MILL, [], 1, []),
    "busy": (MILL, [ONLINE, beat(0)], 29, []),
    "frozen": (MILL, [ONLINE, beat(0, hot="x")], 31, ["silent mill"]),
    "without telemetry": (MILL, [ONLINE], 600, []),
    "telemetry switched off": (
        MILL,
        [ONLINE, beat(0), presence(5, "mill", online=True, boot=2)],
        99,
        [],
    ),
    "gone while the broker restarted": (
        MILL,
        [ONLINE, SourceUp(at_us=at(5), source="broker")],
        40,
        ["silent mill"],
    ),
    "a stranger stops": (None, [ONLINE, STOPPED, KILLED], 60, []),
    "a stranger dies": (None, [ONLINE, KILLED], 3, ["silent mill"]),
    "the town has forgotten it": (None, [findings(0, "town"), KILLED], 29, []),
    "the town's watch is frozen": (None, [findings(0, "town")], 400, ["silent ledger run"]),
    "a town with own cars": (Owner((), cars=("van",), has_town=True), [KILLED], 3, ["silent mill"]),
    "the town misses it": (None, [findings(0, "mill", MISSED)], 60, ["silent mill"]),
    "old findings": (None, [findings(0, "mill", MISSED)], 301, []),
    "withdrawn findings": (None, [findings(0, "mill", MISSED), news(1, "mill", "findings")], 3, []),
    "malformed findings": (None, [findings(0, "mill", {"problem": 7})], 3, []),
    "the operator's disk": (None, [findings(0, "town", OWN_DISK)], 3, ["fault ledger run disk"]),
    "is not a member's": (MILL, [ONLINE, findings(0, "town", OWN_DISK)], 3, []),
    "a fault": (MILL, [beat(0, exit="shut")], 3, ["fault mill exit"]),
    "a mended fault": (MILL, [beat(0, exit="shut"), beat(2)], 3, []),
    "a fault without telemetry": (
        MILL,
        [ONLINE, report(0, "mill", faults={"1": "x"})],
        99,
        ["fault mill 1"],
    ),
    "a disk of 0.3.0": (
        MILL,
        [beat(0), news(0, "mill", "disk", free_mb=9)],
        3,
        ["fault mill disk"],
    ),
    "one disk for two parts": (
        MILL,
        [beat(0, disk="x"), news(0, "kiosk-1", "disk")],
        3,
        ["fault mill disk"],
    ),
    "a signature beyond the quorum": (None, [*FINAL, signed(11, 2, *ALL)], 99, []),
    "a slow validator": (None, FINAL, 29, []),
    "a dead validator": (None, FINAL, 31, ["unsigned college"]),
    "dead in a quiet town": (
        None,
        [*SIGNED, signed(30, 1, *ALL, silent=ALL[:1])],
        31,
        ["unsigned city"],
    ),
    "no quorum in a quiet town": (
        None,
        [*SIGNED, signed(30, 1, *ALL, silent=ALL[:2])],
        31,
        ["unsigned city", "unsigned college", "unsigned ledger"],
    ),
    "back in a quiet town": (
        None,
        [*SIGNED, signed(30, 1, *ALL, silent=ALL), signed(40, 1, *ALL)],
        41,
        [],
    ),
    "it is back": (None, [*FINAL, signed(50, 2, *ALL)], 51, []),
    "no quorum": (
        None,
        [*PAID, signed(11, 2, "city")],
        31,
        ["unsigned college", "unsigned ledger", "unsigned works"],
    ),
    "no validators": (None, [ledger_state(0), records(0, 0)], 99, []),
    "the slow start of a run": (None, [began(agents=()), *PAID], 99, []),
    "single events": (None, [refused(0, 1), session(0, "failed")], 3, []),
    "a wrong clock": (None, [metrics(0, ledger_at_us=at(-3))], 3, ["fault ledger"]),
    "lost money, even once": (
        None,
        [metrics(0, balances=SUPPLY), metrics(2)],
        99,
        ["evidence ledger"],
    ),
    "a car among dead sellers": (FLEET, [KILLED, *PAID, report(30, "van")], 59, []),
    "a killed car": (FLEET, [report(0, "van", faults=LOW)], 31, ["silent van"]),
    "a stopped car": (FLEET, [report(0, "van", has_stopped=True)], 1, ["silent van"]),
    "a low card": (FLEET, [report(0, "van", faults=LOW)], 3, ["fault van card"]),
}


@pytest.mark.parametrize(("owner", "received", "second", "expected"), CASES.values(), ids=CASES)
def test_each_failure_case_raises_exactly_the_expected_alerts(owner, received, second, expected):
    assert keys(watched(*received, to=second, owner=owner)) == expected


def test_owner_of_a_frozen_seller_is_not_told_to_start_a_site_that_runs():
    (alert,) = present_alerts(watched(ONLINE, beat(0), to=31, owner=MILL))

    assert alert.problem.startswith("is silent: wait if site run still runs; otherwise start it")


@pytest.mark.alerts("no-quorum", "validator-silent")
def test_lost_quorum_makes_the_alerts_of_its_validators_urgent():
    model = watched(*PAID, signed(11, 2, "city"), to=31)

    assert {(each.kind, each.level) for each in present_alerts(model)} == {
        ("no-quorum", "ERR"),
        ("validator-silent", "ERR"),
    }


def test_broker_outage_raises_no_seller_alerts_and_resolves_no_earlier_fault():
    model = watched(ONLINE, beat(0, exit="shut"), to=3, owner=MILL)
    (fault,) = model.alerts.open

    assert keys(until(model, 100, silent=("broker",))) == ["offline broker"]
    assert may_last(model, fault)
    assert keys(until(model, 125)) == [], "sellers need time to reconnect"
    assert keys(until(model, 135)) == ["silent mill"]
    assert may_last(model, fault)
    take(model, beat(136))
    assert not may_last(until(model, 137), fault)


@pytest.mark.alerts("node-offline")
def test_node_outage_raises_one_alert_and_logs_its_start_and_end():
    model = watched(*PAID, to=11)
    for second in range(12, 60):
        take(model, SourceDown(at_us=at(second), source="ledger", reason="nobody listens"))
        take(model, beat(second, ledger="it does not answer: start it"))
    assert keys(model) == ["offline ledger"]

    assert keys(until(model, 62)) == []
    assert [each.text.split(":")[0] for each in model.log.lines] == [
        "is offline",
        "is online again",
    ]


def test_status_reports_a_source_that_never_answered_as_offline():
    model = until(watched(to=0), 5, silent=("ledger",))

    assert keys(model) == []
    assert keys(model, is_last_look=True) == ["offline ledger"]
    assert keys(until(model, 11, silent=("ledger",))) == ["offline ledger"]


def test_stopped_site_raises_one_alert_and_none_for_its_node_and_broker():
    model = watched(report(0, "mill", has_stopped=True), to=0, owner=MILL)

    assert keys(model, is_last_look=True) == ["silent mill"]


@pytest.mark.parametrize("about", ["date", "disk space"])
@pytest.mark.parametrize("is_waiting", [True, False])
def test_site_waiting_to_open_suppresses_outage_alerts_for_its_node_and_broker(about, is_waiting):
    waiting = report(0, "mill", runner_faults={about: "wrong: fix it"}, is_waiting=is_waiting)
    model = watched(waiting, to=0, owner=MILL)

    outages = [] if is_waiting else ["offline broker", "offline ledger"]
    assert keys(model, is_last_look=True) == [f"fault mill {about}", *outages]


def test_known_cause_such_as_a_full_disk_replaces_the_alert_that_a_site_is_silent():
    cause = report(2, "mill", runner_faults={"disk space": "it is full: delete files"})
    (alert,) = watched(ONLINE, KILLED, cause, to=5, owner=MILL).alerts.open

    assert alert.text == "disk space: it is full: delete files"


def test_resolved_alert_is_logged():
    model = watched(beat(0, exit="shut: go"), beat(5), to=7)

    assert [each.text for each in model.log.lines] == [
        "exit: shut: go",
        "alert is over: exit: shut: go",
    ]


@pytest.mark.parametrize(
    ("received", "words"),
    [
        (session(0, "offered"), "no progress"),
        (session(0, "delivering", billed=301, vouched=100, slice=100), "unpaid"),
        (session(0, "delivering", billed=100, vouched=301, slice=100), "paid in advance"),
        (session(0, "delivering", billed=300, vouched=100, slice=100), None),
    ],
)
def test_stalled_underpaid_or_overpaid_session_logs_one_warning(received, words):
    warnings = [each.text for each in watched(received, to=40).log.lines if each.level == "WARN"]

    assert [words in each for each in warnings] == ([True] if words else [])


def test_dead_process_has_an_alert_until_it_is_ready_again():
    model = model_of(began(), ProcessChanged(at_us=at(1), name="anna", state="died"))
    assert keys(model) == ["silent anna"]

    take(model, ProcessChanged(at_us=at(2), name="anna", state="ready"))
    assert keys(model) == []


def test_agents_raise_no_alert_after_their_trip_or_the_run_has_ended():
    done = model_of(news(0, "anna", "vehicle", doing="done"), presence(1, "anna", online=False))
    over = model_of(began(), news(0, "anna", "vehicle"), RunEnded(at_us=at(1), ok=True))

    assert keys(until(done, 60)) == keys(until(over, 60)) == []


@pytest.mark.alerts("broker-offline")
def test_broker_refusing_the_password_is_reported_as_such_not_as_silent():
    model = watched(to=1)
    for second in range(2, 40):
        take(model, SourceDown(at_us=at(second), source="broker", reason="Not authorized"))

    (alert,) = (each for each in present_alerts(model) if each.subject == "broker")
    assert alert.problem.startswith("refuses the password")


@pytest.mark.parametrize("quorum", [0, 2])
def test_node_outage_alert_has_the_reason_and_suggests_takeover_if_there_is_a_quorum(quorum):
    reason = "the handshake fails: check that node_key is right"
    lost = SourceDown(at_us=at(2), source="ledger", reason=reason)
    model = watched(ledger_state(0, quorum=quorum), to=1)
    take(model, lost)

    (alert,) = present_alerts(model)
    assert reason in alert.problem
    assert ("ledger take-over" in alert.problem) == bool(quorum)
