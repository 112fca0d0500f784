"""Draws the signs of car parks, and types them in as an owner would. Money is in cents."""

import datetime as dt
import random
from dataclasses import dataclass, replace
from zoneinfo import ZoneInfo

MINUTE = 60
HOUR = 60 * MINUTE
DAY = 24 * HOUR

WEEK = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")

CLOCK_CHANGES = {
    "Europe/Berlin": ("2027-03-28", "2027-10-31"),
    "America/New_York": ("2027-03-14", "2027-11-07"),
    "Australia/Hobart": ("2027-04-04", "2027-10-03"),
    "Asia/Tokyo": (),
}


@dataclass(frozen=True)
class Bands:
    """A table of totals: each row has the minute after which its total applies."""

    rows: tuple[tuple[int, int], ...]


@dataclass(frozen=True)
class Periods:
    """A price for each started period, perhaps after some free minutes."""

    cents: int
    minutes: int
    free_minutes: int = 0


@dataclass(frozen=True)
class SignRate:
    """A price for some hours. Times of day are minutes since midnight."""

    begins: int = 0
    ends: int = 24 * 60
    days: tuple[str, ...] = ()
    price: Bands | Periods | None = None
    cap: int | None = None
    valid_until: int | None = None
    lasts_hours: int = 0


@dataclass(frozen=True)
class Sign:
    zone: str
    price: Bands | Periods
    rates: tuple[SignRate, ...] = ()
    holidays: tuple[dt.date, ...] = ()
    session_cap: int | None = None
    day_cap: int | None = None
    free_minutes: int = 0
    lost_ticket: int | None = None
    minimum: int | None = None


@dataclass(frozen=True)
class Case:
    sign: Sign
    arrival: dt.datetime
    stay_s: int


def drawn_case(seed, *, is_visit=False):
    """Return a sign and a stay. A whole visit is shorter, and has no steps under ten minutes."""
    draw = random.Random(seed)
    zone = draw.choice(list(CLOCK_CHANGES))
    day = dt.date(2027, 1, 1) + dt.timedelta(days=draw.randrange(365))
    if CLOCK_CHANGES[zone] and draw.random() < 0.4:
        day = dt.date.fromisoformat(draw.choice(CLOCK_CHANGES[zone]))
        day -= dt.timedelta(days=draw.randrange(3))
    time = dt.time(draw.randrange(4, 24), draw.randrange(60), 5 if is_visit else draw.randrange(60))
    longest_s = draw.choice(
        (2 * HOUR, 6 * HOUR, 30 * HOUR) if is_visit else (DAY, 8 * DAY, 366 * DAY)
    )
    stay_s = draw.randrange(MINUTE, longest_s)
    if draw.random() < 0.3:
        stay_s = max(MINUTE, stay_s // 20)

    steps = (10, 15, 20, 30, 60, 120) if is_visit else (1, 5, 10, 15, 20, 30, 60, 120)
    holidays = {day + dt.timedelta(days=draw.randrange(ahead)) for ahead in (2, 20, 300)}
    sign = Sign(zone, _price(draw, steps), _rates(draw, steps), tuple(sorted(holidays)))
    if not any("holiday" in each.days for each in sign.rates):
        sign = replace(sign, holidays=())
    if draw.random() < 0.1:
        sign = replace(sign, session_cap=draw.randrange(10, 200) * 100)
    sign = replace(
        sign,
        day_cap=draw.choice((None, None, draw.randrange(50, 300) * 10)),
        free_minutes=draw.choice((0, 0, 0, 15, 30, 90)),
        lost_ticket=draw.choice((None, 2_500)),
        minimum=draw.choice((None, None, None, None, 500)),
    )
    if random.Random(f"cap {seed}").random() < 0.2:  # The other seeds keep their cases.
        sign = _with_weekly_cap(sign, draw)
    return Case(sign, dt.datetime.combine(day, time, ZoneInfo(zone)), stay_s)


def _with_weekly_cap(sign, draw):
    """Return the sign of an airport or a hospital: a cap for a day, and one for several days."""
    days = draw.choice((7, 7, 7, 3, 14))
    day_cap = draw.randrange(50, 300) * 10
    week = SignRate(lasts_hours=24 * days, cap=day_cap * draw.randrange(11, 10 * days) // 100 * 10)
    return replace(sign, rates=(week,), holidays=(), day_cap=draw.choice((*[day_cap] * 4, None)))


def _price(draw, steps):
    if draw.random() < 0.45:
        minutes = draw.choice(steps)
        cents = draw.randrange(1, 2 + minutes // 2) * 5
        return Periods(cents, minutes, draw.choice((0, 0, 15, 30)))
    width = draw.choice((10, 15, 15, 30, 60))
    rows = [(draw.choice((0, 15, 30)), draw.randrange(2, 20) * 10)]
    for _ in range(draw.choice((0, 2, 7, 20, 32, 39))):
        minute, cents = rows[-1]
        rows.append((minute + width * draw.choice((1, 1, 1, 2)), cents + draw.randrange(5) * 10))
    return Bands(tuple(rows))


def _rates(draw, steps):
    def price():
        return draw.choice((_price(draw, steps), Bands(((0, 300),)), Periods(0, 60)))

    def cap():
        return draw.choice((None, draw.randrange(30, 200) * 10))

    morning = draw.choice((6 * 60, 7 * 60 + 30, 8 * 60))
    evening = draw.choice((17 * 60 + 45, 18 * 60, 20 * 60, 22 * 60))
    night = SignRate(evening, morning, price=price(), cap=cap())
    rates = draw.choice(
        (
            [],
            [SignRate(lasts_hours=24, cap=cap())],
            [SignRate(lasts_hours=24)],
            [SignRate(cap=cap())],
            [night],
            [night, SignRate(morning, evening, cap=cap())],
            [night, SignRate(morning, evening, cap=cap(), valid_until=morning)],
            [SignRate(morning, evening, days=WEEK[:5], price=_price(draw, steps), cap=cap())],
        )
    )
    if days := draw.choice(((), (), WEEK[5:], ("sunday", "holiday"), ("holiday",))):
        rates.append(SignRate(days=days, price=price(), cap=cap()))
    return tuple(rates)


def typed_in(sign):
    """Return the lines of the table `pricing` for a sign."""
    lines = [
        "published = true",
        f'time_zone = "{sign.zone}"',
        f"tariff.elements = {_elements(sign.price)}",
        f"rates = [{', '.join(map(_rate, sign.rates))}]",
        f"holidays = [{', '.join(map(str, sign.holidays))}]",
    ]
    sums = {
        "tariff.maximum": sign.session_cap,
        "tariff.minimum": sign.minimum,
        "day_maximum": sign.day_cap,
        "lost_ticket_price": sign.lost_ticket,
    }
    lines += [f"{key} = {_money(cents)}" for key, cents in sums.items() if cents is not None]
    if sign.free_minutes:
        lines.append(f'free_s = "{sign.free_minutes} min"')
    return "\n".join(lines)


def _money(cents):
    return f'"{cents / 100:.2f}"'


def _clock(minute):
    return f'"{minute // 60:02}:{minute % 60:02}"'


def _elements(price):
    if isinstance(price, Periods):
        hourly = f'"{price.cents * 60 / price.minutes / 100:.4f}"'
        free = f', from_s = "{price.free_minutes} min"' if price.free_minutes else ""
        step = price.minutes * MINUTE
        return f'[{{ kind = "time", price = {hourly}, step = {step}, whole_stay = true{free} }}]'
    ends = [f', until_s = "{minute} min"' for minute, _ in price.rows[1:]] + [""]
    rows = (
        f'{{ kind = "flat", price = {_money(cents)}, from_s = "{minute} min"{end} }}'
        for (minute, cents), end in zip(price.rows, ends, strict=True)
    )
    return f"[{', '.join(rows)}]"


def _rate(rate):
    keys = [f"from_time = {_clock(rate.begins)}", f"until_time = {_clock(rate.ends)}"]
    keys.append(f"days = {list(rate.days)}")
    if rate.price is not None:
        keys.append(f"elements = {_elements(rate.price)}")
    if rate.cap is not None:
        keys.append(f"maximum = {_money(rate.cap)}")
    if rate.valid_until is not None:
        keys.append(f"ends_time = {_clock(rate.valid_until)}")
    if rate.lasts_hours:
        keys.append(f'lasts_s = "{rate.lasts_hours} h"')
    return f"{{ {', '.join(keys)} }}"
