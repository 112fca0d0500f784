"""The days, weeks and months by which past sales are browsed."""

import calendar
import datetime as dt
from typing import NamedTuple, Self

DAY = "day"
WEEK = "week"
MONTH = "month"


class Period(NamedTuple):
    """Some whole days."""

    first: dt.date
    last: dt.date

    @classmethod
    def around(cls, day: dt.date, unit: str = DAY) -> Self:
        """Return the day, the week from Monday, or the month that has a day."""
        if unit == WEEK:
            monday = day - dt.timedelta(days=day.weekday())
            return cls(monday, monday + dt.timedelta(days=6))
        if unit == MONTH:
            _, length = calendar.monthrange(day.year, day.month)
            return cls(day.replace(day=1), day.replace(day=length))
        return cls(day, day)

    @classmethod
    def week_before(cls, day: dt.date) -> Self:
        """Return the seven days before a day."""
        return cls(day - dt.timedelta(days=7), day - dt.timedelta(days=1))

    @property
    def days(self) -> list[dt.date]:
        length = (self.last - self.first).days + 1
        return [self.first + dt.timedelta(days=each) for each in range(length)]

    def has(self, day: dt.date) -> bool:
        return self.first <= day <= self.last

    def name(self, unit: str) -> str:
        """Return its dates, such as `Mon 21 Dec to Sun 27 Dec 2026`."""
        if unit == MONTH:
            return f"{self.first:%B %Y}"
        last = f"{day_text(self.last)} {self.last.year}"
        return last if unit == DAY else f"{day_text(self.first)} to {last}"

    def in_sentence(self, unit: str, today: dt.date) -> str:
        """Return when it is, such as `yesterday`, `last week` or `on Tue 22 Dec`."""
        if self.has(today):
            return "today" if unit == DAY else f"this {unit}"
        if self.has(Period.around(today, unit).first - dt.timedelta(days=1)):
            return "yesterday" if unit == DAY else f"last {unit}"
        if unit == DAY:
            return f"on {day_text(self.first)}"
        return f"in week {self.first:%V}" if unit == WEEK else f"in {self.first:%B}"


def day_text(day: dt.date) -> str:
    return f"{day:%a} {day.day} {day:%b}"
