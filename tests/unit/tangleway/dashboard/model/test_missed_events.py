"""What a viewer shows of warnings, choices and sessions if it has missed messages."""

import pytest

from tangleway.dashboard.drawing.alerts_bar import alerts_bar
from tangleway.dashboard.drawing.sale_figures import offer_lines
from tangleway.dashboard.drawing.sessions_title import sessions_title
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.model import advance, new_model, take
from tangleway.dashboard.observed import SourceDown, SourceUp, ViewerStalled
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import (
    BEGIN_US,
    at,
    began,
    key,
    ledger_state,
    model_of,
    news,
    session,
    until,
)


def town(*received):
    model = new_model(BEGIN_US, sources={"ledger": "", "broker": ""})
    for each in (ledger_state(0), *received):
        take(model, each)
    return model


def logged(model):
    return [f"{each.who} {each.text}" for each in model.log.lines]


def test_repeated_car_warning_is_logged_once_and_vanishes_ten_minutes_after_it_arose():
    model = town(
        *(news(s, "anna", "vehicle", warnings={"funds": ["too low", 590 + s]}) for s in (1, 2))
    )
    assert logged(model) == ["anna funds: too low"]
    assert [each.text for each in model.shown_alerts()] == ["funds: too low"]
    assert model.alerts.open == []
    assert until(model, 12).warnings == {}


def test_warnings_in_the_format_of_an_earlier_car_release_are_logged_once():
    step = {"step": 0, "kind": "charge", "at_s": 5, "reason": "no money"}
    model = town(news(1, "anna", "vehicle", skipped=step, alerts={"funds": "too low"}))
    assert logged(model) == ["anna funds: too low", "anna gave up step 1 (charge): no money"]


def test_malformed_warnings_and_offer_comparisons_from_a_car_are_ignored():
    bad = {"a": 1, "b": ["x"], "c": [1, 2], "d": ["x", -1]}
    model = town(
        session(1, "confirmed"),
        news(1, "anna", "vehicle", warnings=bad, account=7),
        news(1, "anna", "vehicle", skipped={"step": "x"}, alerts=[1]),
        news(1, "anna", "choice", dialogue="d1", offers=[{"seller": 3}]),
    )
    assert (model.warnings, model.sessions["d1"].compared) == ({}, ())


def test_sales_total_says_since_when_it_counts_if_the_scenario_publishes_no_totals():
    model = model_of(began(), session(1, "settled", ended=True, paid=500_000))
    assert text([sessions_title(model)]).startswith("1 sale for 0.50 tokens seen since ")


def test_session_whose_end_was_missed_stops_running_once_its_outlet_is_free():
    model = town(
        session(1, "delivering", place="1"), news(7, "berta", "seller", outlets={"1": "free"})
    )
    model.sessions["d1"].seller = "berta"
    assert until(model, 9).under_way() == []

    take(model, session(10, "settled", ended=True, paid=5))
    assert (model.sessions["d1"].state, model.sessions["d1"].reason) == ("settled", "")


def test_offer_seen_before_a_broker_reconnect_is_not_reported_as_a_stalled_sale():
    model = town(session(1, "offered"), SourceUp(at_us=at(3), source="broker"))
    assert until(model, 40).under_way() == []
    assert not any("no progress" in each for each in logged(model))


def test_suspended_dashboard_reports_no_false_outage_but_detects_a_real_one():
    model = until(town(), 5)
    take(model, ViewerStalled(at_us=at(65), since_us=at(5)))
    take(model, SourceDown(at_us=at(65.1), source="broker", reason="Disconnected"))
    advance(model, at(67))
    assert logged(model) == ["dashboard has not run for 60 s, and may have missed events"]

    until(model, 75, silent=("broker",))
    assert [each.subject for each in model.alerts.open] == ["broker"]


@pytest.mark.parametrize("is_refused", [True, False])
def test_repeatedly_stalling_dashboard_still_detects_an_offline_source(is_refused):
    model = until(town(), 5)
    for second in range(5, 30, 5):
        take(model, ViewerStalled(at_us=at(second + 3), since_us=at(second)))
        if is_refused:
            take(model, SourceDown(at_us=at(second + 3.1), source="broker", reason="refused"))
        until(model, second + 5, silent=("broker",))
    assert [each.subject for each in model.alerts.open] == ["broker"]


def test_header_stops_showing_payments_work_when_the_broker_goes_silent():
    def header(second):
        model = until(until(town(), 5), second, silent=("broker",))
        return text([alerts_bar(model, [], Signs(), playback_state="", columns=80)])

    assert header(6).endswith("payments work")
    assert header(9).endswith("payments ?")
    assert header(13).endswith("1 alert   broker silent")


def test_cheaper_offer_that_a_car_turned_down_is_shown_with_the_reason():
    def offer(seller, price):
        fields = {"dialogue": seller, "role": "buyer", "partner": key(seller), "service": "charge"}
        body = {"service": "charge", "prices": {"energy": price}}
        said = {"way": "heard", "number": 0, "performative": "propose", "body": body}
        return news(1, "anna", "said", **fields, **said), seller

    model = town()
    for message, seller in (offer("near", 500_000), offer("far", 400_000), offer("late", 300_000)):
        model.learn(key(seller), seller)
        take(model, message)
    offers = [
        {"seller": "near", "cost": 1_500_000, "duration_s": 900, "score": 2_500_000},
        {"seller": "far", "cost": 1_200_000, "duration_s": 1_380, "detour_m": 4_200}
        | {"score": 3_570_000},
        {"seller": "late", "objection": "ready too late"},
    ]
    take(model, news(2, "anna", "choice", dialogue="near", offers=offers))

    far, why_far, _, why_late, near = text(
        offer_lines(model, model.sessions["near"], Signs(), columns=36)
    ).splitlines()
    assert (why_far, why_late) == ("  lost: +4.2 km detour, +8 min", "  lost: ready too late")
    assert (far[-10:], near[-10:]) == ("score 3.57", "score 2.50")
