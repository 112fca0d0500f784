"""The overview says whether all is well, and what has just happened."""

from tangleway.dashboard.drawing.happenings import happenings
from tangleway.dashboard.drawing.health import health
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.model import Model, take, update_alerts
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import (
    SUPPLY,
    alarm,
    began,
    final,
    ledger_state,
    metrics,
    model_of,
    news,
    records,
    session,
    until,
)


def city(*, quorum: int = 0) -> Model:
    """Return a city in which something is sold, for some seconds."""
    model = model_of(began(), ledger_state(0, quorum=quorum), metrics(0.5))
    take(model, news(1, "berta", "seller", outlets={"1": "charging"}, power_w={"1": 22_000}))
    take(model, session(1, "delivering"))
    take(model, session(2, "settled", paid=3_000_000))
    take(model, records(2.5, 0, 1, kind="settle"))
    take(model, final(2.75, 2))
    for second in (3, 4):
        until(model, second)
        take(model, metrics(second + 0.5, accepted_per_s=2.0))
    return until(model, 5)


def test_health_line_shows_no_data_yet_before_any_message() -> None:
    assert "no data yet" in text([health(model_of(), Signs())])


def test_health_line_shows_the_supply_check_and_the_signing_validators() -> None:
    model = city(quorum=1)
    assert "✓ the ledger adds up" in text([health(model, Signs())])
    assert "2 of 2 validators sign" in text([health(model, Signs())])
    take(model, metrics(5, balances=SUPPLY, holds=1))
    assert "✗ THE LEDGER DOES NOT ADD UP" in text([health(model, Signs())])


def test_alerts_come_before_log_lines_and_take_at_most_half_the_rows() -> None:
    model = city()
    for number in range(9):
        take(model, alarm(5 + number / 10, f"liar-{number}"))
    lines = [text([line]) for line in happenings(model, Signs(), rows=6, columns=160)]
    assert len(lines) == 6
    assert ["!" in line for line in lines] == [True] * 3 + [False] * 3
    assert "liar-0" in lines[0]
    assert "liar-8" in lines[3]
    assert happenings(model, Signs(), rows=0, columns=160) == []


def test_a_long_alert_is_shown_whole_in_a_narrow_terminal():
    model, fault = city(), "station 'CP1' is offline since 07:15: check its power and network"
    take(model, news(4, "berta", "seller", outlets={"1": "faulted"}, faults={"1": fault}))
    update_alerts(model)

    lines = [text([line]) for line in happenings(model, Signs(), rows=5, columns=80)]

    assert max(map(len, lines[:2])) <= 80
    assert fault in " ".join(" ".join(lines[:2]).split())
