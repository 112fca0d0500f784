"""What agents write to their journals while a car charges, or stands in a car park.

`python -m tests.support.town.journal_growth charge 1 4` prints it after one hour and after four.
"""

import argparse
import asyncio
import sys
import tempfile
from collections.abc import Callable
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any, TypeVar
from unittest import mock

from sqlalchemy import Connection

from tangleway.negotiation import Needs, Service
from tangleway.runtime import SqlJournal
from tangleway.runtime.sessions.seller import meter_polling
from tests.support.town.shopper import Shopper, shopper
from tests.support.town.shops import Shop, car_park, charger, open_shop
from tests.support.town.town import Town

HOUR_S = 3_600

POWER_W = 7_400
"""What the car draws: a night's charge at home."""

STEP_S = 0.5
"""How far the clock moves at a time. [s]"""

SITES = {Service.CHARGE: charger("mill"), Service.PARK: car_park("mill")}
"""Who sells what."""

_T = TypeVar("_T")


def written_by_process() -> int:
    """Return how much this process has written so far. [bytes]"""
    lines = dict(line.split(": ") for line in Path("/proc/self/io").read_text().splitlines())
    return int(lines["wchar"])


class CountingJournal(SqlJournal):
    """A journal in a file that counts what it writes, and for which the town's clock waits."""

    written = 0
    """What was written to the disk. [bytes]"""

    async def _transact(self, work: Callable[[Connection], _T]) -> _T:
        before = written_by_process()
        ((result, error),) = self._execute_all([work])
        self.written += written_by_process() - before
        if error is not None:
            raise error
        return result

    async def release_space(self) -> None:
        self._vacuum_once()  # In the worker thread, it would race with the transactions above.


async def session(town: Town, service: Service, hours: float, stack: AsyncExitStack) -> Any:
    """Begin a charge or a stay of some hours, and return the buyer, its session and the seller."""
    for name in ("anna", "mill"):
        await town.grant(name)
    needs = Needs(time_s=round(hours * HOUR_S))
    if service is Service.CHARGE:
        needs = Needs(energy_wh=round(hours * POWER_W), power_w_max=POWER_W)
    shop: Shop = await stack.enter_async_context(open_shop(town, SITES[service]))
    anna: Shopper = await stack.enter_async_context(shopper(town))
    session = await anna.agree(service, needs)
    assert await session.begin(POWER_W if service is Service.CHARGE else 0)
    return anna, session, shop


async def grow(service: Service, hours: list[float], folder: Path) -> None:
    """Print what both sides write in the last minute before each of some moments."""
    town = Town(speed=1)
    for name in ("anna", "mill"):
        town.journals[name] = await CountingJournal.open(folder / f"{name}.db", is_story=True)
    limit_s = (max(hours) + 2) * HOUR_S
    async with town.playing(limit_s, step_s=STEP_S), AsyncExitStack() as stack:
        _, purchase, _ = await session(town, service, max(hours) + 1, stack)
        for hour in sorted(hours):
            await town.clock.sleep(hour * HOUR_S - town.clock.story_s() - 60)
            before = {name: each.written for name, each in town.journals.items()}
            await town.clock.sleep(60)
            for name, journal in town.journals.items():
                (entry,) = await journal.open_dialogues()
                rate = (journal.written - before[name]) / 60
                sys.stdout.write(
                    f"{service} after {hour:g} h, {entry.role}: {rate / 1000:.1f} kB/s,"
                    f" {len(purchase.memory.bill.chunks)} parts, {journal.written / 1e6:.0f} MB\n"
                )
                sys.stdout.flush()
        await purchase.stop("measured")


def main() -> None:
    """Measure what the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("service", type=Service, choices=list(SITES))
    parser.add_argument("hours", type=float, nargs="+")
    asked = parser.parse_args()
    with (
        tempfile.TemporaryDirectory() as folder,
        mock.patch.object(meter_polling, "POLL_MAX_S", 1.0),
    ):
        asyncio.run(grow(asked.service, asked.hours, Path(folder)))


if __name__ == "__main__":
    main()
