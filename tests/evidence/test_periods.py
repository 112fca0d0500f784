"""`--since` and `--until` read times as people write them in the morning."""

import datetime as dt

import pytest

from ledger_core import InputError
from tangleway.cli.site.period import period_us


def us(text):
    return round(dt.datetime.fromisoformat(text).timestamp() * 1e6)


NOW_US = us("2026-03-14 08:00")


@pytest.mark.parametrize(
    ("since", "until", "start", "end"),
    [
        ("22:00", "6:00", "2026-03-13 22:00", "2026-03-14 06:00"),
        ("07:30", "09:00", "2026-03-14 07:30", "2026-03-14 09:00"),
        ("2026-03-10 22:00", "06:00", "2026-03-10 22:00", "2026-03-11 06:00"),
        ("2026-03-12", "2026-03-12", "2026-03-12 00:00", "2026-03-13 00:00"),
        ("12h", "30m", "2026-03-13 20:00", "2026-03-14 07:30"),
        ("2026-03-13T01:00Z", "1d", "2026-03-13 01:00+00:00", "2026-03-13 08:00"),
    ],
)
def test_since_and_until_accept_times_dates_and_durations(since, until, start, end):
    assert period_us(since, until, now_us=NOW_US) == range(us(start), us(end))


@pytest.mark.parametrize(
    ("since", "until", "message"),
    [
        ("last night", None, "--since 'last night' is not a time"),
        (None, "25:00", "--until '25:00' is not a time"),
        ("9999999999999d", None, "is not a time"),
        ("1h", "2h", "--since is after --until"),
        ("2030-01-01", None, "in the future"),
    ],
)
def test_unparsable_reversed_or_future_since_and_until_values_are_refused(since, until, message):
    with pytest.raises(InputError, match=message):
        period_us(since, until, now_us=NOW_US)
