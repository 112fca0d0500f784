"""The dashboard's clock of a scenario, while messages arrive late."""

from tangleway.dashboard.drawing.scenario_lines import scenario_bar
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.model import advance, new_model, take
from tangleway.dashboard.observed import RunClockStarted, RunEnded
from tests.support.dashboard.received import BEGIN_US, at, began, news

SEVEN_S = 7 * 3_600


def running(*, has_epoch=True):
    """Return a run at a minute a second, which began at seven o'clock."""
    model = new_model(BEGIN_US)
    take(model, began(speed=60.0))
    if has_epoch:
        take(model, RunClockStarted(at_us=at(0), epoch_us=at(-SEVEN_S / 60), begins_s=SEVEN_S))
    return model


def report(model, *, sent_s, arrives_s, kind="vehicle", **fields):
    fields |= {"at_us": at(sent_s), "story_s": SEVEN_S + 60 * sent_s}
    take(model, news(arrives_s, "anna", kind, **fields))


def test_late_message_keeps_its_own_time_and_the_bar_says_how_late_it_is():
    model = running()
    toll = {"dialogue": "a" * 32, "role": "buyer", "state": "settled", "ended": True}

    report(model, sent_s=10, arrives_s=100, kind="session", **toll)

    [sale] = model.sessions.values()
    assert (model.run.clock, model.run.clock_at(sale.since_us)) == ("08:40", "07:10:00")
    bar = scenario_bar(model, Signs(), playback_state="", columns=80)
    assert "90 s behind" in "".join(span.text for span in bar)

    report(model, sent_s=101, arrives_s=101.1)
    assert (model.run.behind_s, model.run.clock_at(sale.since_us)) == (0, "07:10:00")


def test_clock_runs_without_messages_until_the_run_ends():
    model = running()
    advance(model, at(30))
    assert model.run.clock == "07:30"

    take(model, RunEnded(at_us=at(40)))
    advance(model, at(90))
    assert model.run.clock == "07:40"


def test_clock_of_an_older_recording_neither_runs_backwards_nor_moves_the_past():
    model = running(has_epoch=False)
    shown = []
    for sent_s, arrives_s in ((20, 20), (7, 21), (22, 60)):
        report(model, sent_s=sent_s, arrives_s=arrives_s)
        shown.append((model.run.clock, model.run.clock_at(at(5))))

    assert shown == [("07:20", "07:05:00"), ("07:20", "07:05:00"), ("07:22", "07:05:00")]
