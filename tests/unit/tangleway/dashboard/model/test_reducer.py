"""The reducer as a whole: time, key frames, what is unknown."""

import msgspec

from tangleway.dashboard.model import BROKER, LEDGER, RUN, Model, SourceState, advance, take
from tangleway.dashboard.model.logbook import LINES_KEPT, Logbook
from tangleway.dashboard.model.reducer import SECONDS_MAX
from tangleway.dashboard.observed import (
    RunEnded,
    SourceDown,
    SourceUp,
    StepBegan,
    read_line,
    write_line,
)
from tests.support.dashboard.received import (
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
    said,
    session,
    until,
)

RECEIVED = (
    SourceUp(at_us=at(0), source=BROKER, place="127.0.0.1:1883"),
    began(),
    ledger_state(0.1, quorum=2),
    presence(0.2, "anna", online=True),
    news(0.3, "anna", "vehicle", doing="driving", position_m=[1, 2], charge_percent=50),
    said(0.5, "cfp", 0, service="charge"),
    session(0.6, "called"),
    records(0.7, 3),
    records(0.8, 4, parents=(3,)),
    refused(0.9, 9),
    metrics(1),
    final(1.1, 4),
    StepBegan(at_us=at(1.2), text="under way"),
    session(2.5, "settled", ended=True, paid=7),
    RunEnded(at_us=at(4), ok=True, text="all holds"),
)
"""A bit of everything."""


def test_model_survives_a_json_round_trip() -> None:
    """Key frames of a recording depend on it."""
    model = model_of(*RECEIVED)
    assert msgspec.json.decode(msgspec.json.encode(model), type=Model) == model


def test_observations_round_trip_as_json_lines_and_invalid_lines_give_none() -> None:
    for one in RECEIVED:
        line = write_line(one)
        assert line.count(b"\n") == 1
        assert read_line(line) == one
    for line in (b"", b"{", b"[]", b'{"type":"future","at_us":1}', b"\xff", b"[" * 100_000):
        assert read_line(line) is None


def test_replay_from_a_key_frame_gives_the_same_model_as_live() -> None:
    live = until(model_of(*RECEIVED), 20)
    half = model_of(*RECEIVED[:8])
    copy = msgspec.json.decode(msgspec.json.encode(half), type=Model)
    for one in RECEIVED[8:]:
        take(copy, one)
    assert until(copy, 20) == live


def test_model_time_never_runs_backwards() -> None:
    model = model_of(metrics(9), news(5, "anna", "vehicle"))
    assert model.now_us == at(9)
    advance(model, at(3))
    assert model.now_us == at(9)


def test_advancing_by_a_day_keeps_the_chart_data_bounded() -> None:
    model = model_of(metrics(0))
    advance(model, at(86_400))
    assert model.now_us == at(86_400)
    assert len(model.charts.accepted.values) <= SECONDS_MAX


def test_message_from_one_source_does_not_mark_other_sources_as_live() -> None:
    model = model_of(news(0, "anna", "vehicle"), metrics(0))
    assert (model.state(BROKER), model.state(LEDGER)) == (SourceState.LIVE, SourceState.LIVE)
    assert model.state(RUN) is SourceState.WAIT
    assert model.state("elsewhere") is SourceState.WAIT


def test_end_of_a_run_marks_its_sources_ended_until_a_new_run_begins() -> None:
    model = model_of(*RECEIVED)
    assert {model.state(name) for name in model.sources} == {SourceState.ENDED}
    take(model, began(9, title="Again"))
    assert model.run.title == "Again"
    assert model.state(RUN) is SourceState.LIVE


def test_disconnects_during_the_shutdown_of_a_run_are_not_reported_as_lost() -> None:
    for closes, state in ((True, SourceState.ENDED), (False, SourceState.LOST)):
        model = model_of(*RECEIVED[:-1], StepBegan(at_us=at(4), text="closing", closes=closes))
        take(model, SourceDown(at_us=at(5), source=LEDGER))
        take(model, presence(5, "anna", online=False))
        advance(model, at(40))
        assert {model.state(name) for name in model.sources} == {state}
        assert model.agents["anna"].state(model.now_us) is state
        assert ("offline ledger" in model.alerts.present) is not closes


def test_event_from_an_unknown_source_is_ignored() -> None:
    model = model_of(SourceUp(at_us=at(0), source="\x1bmoon"))
    assert set(model.sources) == {LEDGER, BROKER, RUN}


def test_log_keeps_only_the_latest_lines_and_counts_the_evicted_ones() -> None:
    log = Logbook()
    for number in range(2 * LINES_KEPT):
        log.write(at(0), "anna", str(number))
    assert LINES_KEPT <= len(log.lines) <= 1.1 * LINES_KEPT
    assert log.lines[-1].number == 2 * LINES_KEPT - 1
    assert log.evicted == 2 * LINES_KEPT - len(log.lines)
