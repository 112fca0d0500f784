"""Times are read as Python and ISO 8601 write them."""

import datetime as dt
import random

import msgspec

from tangleway.settings import UNITS, quantity
from tangleway.settings.times import dated, day_s, duration_s


def test_dates_times_and_durations_round_trip_through_text():
    chance = random.Random(1)
    for _ in range(200):
        seconds = chance.randrange(10 ** chance.randint(1, 7))
        span, zone = dt.timedelta(seconds=seconds), dt.timedelta(minutes=chance.randint(-720, 840))
        moment = dt.datetime(2026, 1, 1, tzinfo=dt.timezone(zone)) + span

        assert dated(str(moment)) == dated(moment.isoformat()) == moment
        assert day_s(str(moment.time())) == seconds % 86_400
        for text in (str(span), msgspec.to_builtins(span)):
            assert quantity(text, UNITS["s"], is_whole=True) == seconds


def test_corrupted_time_never_raises_or_parses_as_both_date_and_duration():
    chance = random.Random(2)
    for _ in range(500):
        text = list(chance.choice(["2026-06-01T08:00:00+02:00", "1 day, 2:00:00", "P1DT2H"]))
        text[chance.randrange(len(text))] = chance.choice([*"9:-+TZ. \ud800²", "", "9" * 30])

        assert None in (dated("".join(text)), duration_s("".join(text)))
