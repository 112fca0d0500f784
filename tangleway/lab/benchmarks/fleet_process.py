"""A fleet's server for the benchmark `cars`: `python -m ….fleet_process SELLERS CARD...`.

It parks a car for each card, prints one line, and reports their positions until its input ends.
"""

import asyncio
import itertools
import resource
import sys
from contextlib import AsyncExitStack

import tangleway as tw

FILES = 1_024

REPORT_INTERVAL_S = 15.0


async def _run(sellers: list[str], cards: list[str]) -> None:
    async with AsyncExitStack() as stack:
        cars = []
        for number, card in enumerate(cards):
            opening = tw.Vehicle.open(card=card, plate=f"M-TW {number}", sellers=sellers)
            cars.append(await stack.enter_async_context(opening))
            await cars[-1].park("square")
        sys.stdout.write("parked\n")
        sys.stdout.flush()

        ending = asyncio.create_task(asyncio.to_thread(sys.stdin.read))
        for car in itertools.takewhile(lambda _: not ending.done(), itertools.cycle(cars)):
            car.report(latitude=48.0, longitude=11.0035, speed_kmh=0, heading=90, plugged=False)
            await asyncio.sleep(REPORT_INTERVAL_S / len(cars))


if __name__ == "__main__":
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, hard))
    asyncio.run(_run(sys.argv[1].split(","), sys.argv[2:]))
