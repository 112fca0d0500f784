"""The judge of silence notices planted errors."""

import pytest

from tests.ordinary.silence.judge import Outcome, Run, Seen

DARK = Outcome("no-power", "1", 0, 3_000)


def alerts(place, kind, from_s, to_s):
    return [Seen(at_s, place, kind) for at_s in range(from_s, to_s, 60)]


@pytest.mark.parametrize(
    ("seen", "is_silent"),
    [
        ([], True),
        (alerts("1", "no-power", 900, 3_000), False),
        (alerts("building meter", "general", 300, 3_000), False),
        (alerts("1", "no-power", 1_260, 3_000), True),
        (alerts("1", "no-power", 900, 1_500), True),
        (alerts("2", "no-power", 900, 3_000), True),
    ],
    ids=["none", "in time", "of its cause", "late", "ends early", "at another outlet"],
)
def test_outcome_is_silent_after_twenty_minutes_without_its_alert(seen, is_silent):
    assert Run([], [DARK], seen).silent == [DARK] * is_silent


@pytest.mark.parametrize("alert", [Seen(600, "1", "no-power"), Seen(900, "power", "overload")])
def test_alert_about_an_outcome_that_has_not_happened_is_untrue(alert):
    assert Run(["reboot"], [DARK], [alert]).untrue == [alert]


def test_alert_about_a_cause_is_needless_only_in_a_healthy_run():
    alert = Seen(60, "CP1", "general")

    assert Run([], [], [alert]).needless == [alert]
    assert Run(["reboot"], [], [alert]).needless == []
