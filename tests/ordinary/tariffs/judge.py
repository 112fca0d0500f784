"""Computes from a sign what a stay costs, as the manual explains it, with none of our code."""

import datetime as dt
import re
from collections import Counter
from dataclasses import replace
from functools import partial

from tests.ordinary.tariffs.signs import DAY, HOUR, MINUTE, WEEK, Bands

QUARTER = 15 * MINUTE
"""All times on the signs are quarter hours."""

NO_CAP = 10**12

_ROW = re.compile(r"(up to|over) (?=\d+ [hm])(?:(\d+) h ?)?(?:(\d+) min)? ?(free|[\d,]+\.\d\d)")


def due(sign, arrival, stay_s):
    """Return the price of a stay. [cents]"""
    by_day = Counter()
    by_week = Counter()
    for after_s, cents, (week, week_cap) in _charges(sign, arrival, stay_s):
        day = after_s // DAY
        paid = min(cents, (sign.day_cap or NO_CAP) - by_day[day], week_cap - by_week[week])
        by_day[day] += paid
        by_week[week] += paid
    total = max(by_day.total(), sign.minimum or 0)
    return min(total, sign.session_cap or total)


def page_faults(sign, arrival, text):
    """Return what is wrong with the prices in the text of an entry's page."""
    text = re.sub(r"until (\d\d):(\d\d)", partial(_as_length, arrival), text)
    rows = _ROW.findall(text.replace("any length of stay", "over 0 min"))
    faults = [] if rows or _is_one_price(sign, arrival) else ["the page has no totals"]
    for word, hours, minutes, shown in rows:
        length_s = int(hours or 0) * HOUR + int(minutes or 0) * MINUTE
        lengths_s = [length_s] if word == "up to" else [length_s + MINUTE, length_s + 9 * DAY]
        faults += [
            f"the page says {shown} for {each} s, the sign {right / 100}"
            for each in lengths_s
            if (right := due(sign, arrival, each)) != cents_in(shown)
        ]
    return faults


def _as_length(arrival, time_of_day):
    """Return the words for the longest stay that ends before the next such time of day."""
    start = arrival.astimezone(dt.UTC).replace(second=0, microsecond=0)
    for minutes in range(1, 25 * 60):
        local = (start + dt.timedelta(minutes=minutes)).astimezone(arrival.tzinfo)
        if f"until {local:%H:%M}" == time_of_day[0]:
            return f"up to {minutes - 1} min"
    raise AssertionError(f"no such time: {time_of_day[0]}")


def cents_in(text):
    return 0 if text == "free" else round(float(text.replace(",", "")) * 100)


def _is_one_price(sign, arrival):
    """Return whether the first day has one fee, or costs the same for each two hours."""
    sign = replace(sign, minimum=None)
    totals = [due(sign, arrival, hours * HOUR) for hours in (2, 4, 12, 24)]
    steady = [min(totals[0] * each, sign.session_cap or 10**9) for each in (1, 2, 6, 12)]
    return totals == steady or due(sign, arrival, MINUTE) == totals[-1]


def _charges(sign, arrival, stay_s):
    """Yield each sum that falls due, with the length of stay after which it does.

    The third value is the start and the cap of its rate, if that lasts for days. Such a cap counts
    only what is left to pay after each day's cap.
    """
    at_s = sign.free_minutes * MINUTE
    while at_s < stay_s:
        now = int(arrival.timestamp()) + at_s
        rate = _rate_at(sign, _local(now, arrival))
        length_s = _length_s(sign, rate, now, arrival, longest_s=stay_s - at_s)
        price = rate.price if rate and rate.price else sign.price
        ticket, paid_until_s = _ticket(price, length_s)

        left = rate.cap if rate and rate.cap else NO_CAP
        if sum(cents for _, cents in ticket) > left:  # The cap pays for no time beyond the rate.
            paid_until_s = length_s
        week = (at_s, NO_CAP)
        if rate and rate.lasts_hours > 24:
            week = (at_s, left)
            left = NO_CAP
        for after_s, cents in ticket:
            if at_s + after_s < stay_s:
                yield at_s + after_s, min(cents, left), week
                left -= min(cents, left)
        at_s += paid_until_s


def _ticket(price, length_s):
    """Return the sums of one rate, and the end of its last started period."""
    if isinstance(price, Bands):
        before = [0, *(cents for _, cents in price.rows)]
        rises = [
            (minute * MINUTE, cents - before[row]) for row, (minute, cents) in enumerate(price.rows)
        ]
        return [each for each in rises if each[0] < length_s], length_s
    step_s = price.minutes * MINUTE
    starts_s = range(price.free_minutes * MINUTE, length_s, step_s)
    if not (starts_s and price.cents):
        return [], length_s
    return [(each, price.cents) for each in starts_s], starts_s[-1] + step_s


def _local(timestamp, arrival):
    return dt.datetime.fromtimestamp(timestamp, arrival.tzinfo)


def _rate_at(sign, moment):
    day = "holiday" if moment.date() in sign.holidays else WEEK[moment.weekday()]
    minute = moment.hour * 60 + moment.minute
    for rate in sorted(sign.rates, key=lambda each: not each.days):
        is_in_hours = (minute - rate.begins) % 1440 < ((rate.ends - rate.begins) % 1440 or 1440)
        if is_in_hours and (day in rate.days or not rate.days):
            return rate
    return None


def _length_s(sign, rate, now, arrival, *, longest_s):
    """Return how long a rate lasts, or the time without one, by watching the clock."""
    if rate and rate.lasts_hours:
        return rate.lasts_hours * HOUR
    for later in (
        range(now - now % QUARTER + QUARTER, now + longest_s, QUARTER) if sign.rates else ()
    ):
        moment = _local(later, arrival)
        if rate is None:
            has_ended = _rate_at(sign, moment) is not None
        else:
            has_ended = moment.hour * 60 + moment.minute == (rate.valid_until or rate.ends) % 1440
        if has_ended:
            return later - now
    return longest_s
