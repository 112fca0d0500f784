"""The usual surplus of a street in each quarter hour of a day, and its file `sun.csv`.

The *surplus* is what all members together feed in beyond what they draw. The usual one is that of
the average day of the last billed month. Charging sites let cars wait for it.
"""

import csv
import datetime as dt
import io
from dataclasses import dataclass
from typing import Self

import numpy as np

from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.months import QUARTER_S, QUARTERS_A_DAY, BillingMonth
from tangleway.extras.community.shares import Quarters
from tangleway.settings import text_of

VALID_DAYS = 62
"""How long after its month the usual surplus is used: two months later, the season is another."""

MILLI_WH_PER_W = 250
"""The energy of one watt in a quarter hour. [mWh]"""

_HEAD = ["month", "time_zone", "time", "surplus_w"]
_TIMES = [f"{at // 4:02}:{at % 4 * 15:02}" for at in range(QUARTERS_A_DAY)]


@dataclass(frozen=True)
class UsualSurplus:
    """The average day of a month."""

    month: BillingMonth
    powers_w: tuple[int, ...]
    """The surplus in each quarter hour, from midnight in the month's time zone. [W]"""

    @classmethod
    def of_month(cls, month: BillingMonth, *, drawn: Quarters, fed: Quarters) -> Self:
        """Return the average of what the members together have fed in and not drawn.

        Days without any readings do not count.
        """
        times = map(month.local_time, range(month.quarters))
        of_day = np.array([quarter_of_day(time) for time in times])
        counts = month.spread(month.day_totals(drawn + fed) > 0)
        # For each time of day: the sum of the surplus, and the number of days with readings.
        totals = np.bincount(of_day, np.maximum(fed - drawn, 0), QUARTERS_A_DAY)
        days = np.maximum(np.bincount(of_day, counts, QUARTERS_A_DAY), 1)
        return cls(month, tuple(round(each / MILLI_WH_PER_W) for each in totals / days))

    @classmethod
    def parse(cls, content: bytes) -> Self:
        """Read the file that `encode` writes.

        Raises:
            CommunityError: The content is something else.
        """
        try:
            head, *rows = filter(any, csv.reader(io.StringIO(text_of(content))))
            months, zones, times, powers_w = zip(*rows, strict=True)
            found = cls(BillingMonth(months[0], zones[0]), tuple(map(int, powers_w)))
        except (ValueError, csv.Error):
            found = None
        if found is None or head != _HEAD or list(times) != _TIMES:
            raise CommunityError(
                "this is not the usual surplus: use the sun.csv that"
                " `community bills --issue` writes"
            )
        return found

    def encode(self) -> bytes:
        place = f"{self.month.name},{self.month.zone.key}"
        rows = (f"{place},{time},{w}" for time, w in zip(_TIMES, self.powers_w, strict=True))
        return "\n".join((",".join(_HEAD), *rows, "")).encode()

    def is_outdated(self, today: dt.date) -> bool:
        return (today - self.month.days[-1]).days > VALID_DAYS


def quarter_of_day(time: dt.datetime) -> int:
    """Return the quarter hour that a clock shows, from 0 to 95."""
    return (time.hour * 60 + time.minute) * 60 // QUARTER_S
