"""Replay track.gpx. The car only reports its signals, and pays four sellers by itself."""

import asyncio
import sys
from datetime import datetime
from pathlib import Path
from xml.etree import ElementTree

import tangleway as tw
from tangleway.lab.street import EmulatedStreet

HERE = Path(__file__).resolve().parent
PLATE = "M-AN 4711"
OUTLET = 2
RECEIPTS = "tangleway/cards/*/receipts/*.json"


async def replay(street, car):
    async def wait_until(is_done, *, plugged=False):
        async with asyncio.timeout(120):
            while not is_done():
                car.report(latitude=place[0], longitude=place[1], speed_kmh=0, plugged=plugged)
                await asyncio.sleep(0.5)

    before = None
    for point in ElementTree.parse(HERE / "track.gpx").iterfind(".//{*}trkpt"):
        time = datetime.fromisoformat(point.findtext("{*}time"))
        await asyncio.sleep((time - (before or time)).total_seconds())
        before = time
        place = (float(point.get("lat")), float(point.get("lon")))
        car.report(latitude=place[0], longitude=place[1], plugged=False)
        await street.see({PLATE: place})

        # The driver waits at each barrier, and plugs in where the track says so.
        if barrier := street.barrier_at(place):
            await wait_until(lambda barrier=barrier: street.is_open(barrier))
        elif point.findtext("{*}name") == "charge":
            street.plug_in(OUTLET)
            await wait_until(lambda: street.charged_wh(OUTLET) >= 50, plugged=True)
            street.unplug(OUTLET)


async def main():
    print(
        "Starting a ledger, a toll gate, a car park, a charging site and a gantry ...", flush=True
    )
    async with EmulatedStreet.open(HERE, runs=HERE, has_gantry=True) as street:
        street.plug_in(1)  # A stranger's cable, which the car must not pay for.
        card = await street.new_card("anna")
        async with tw.Vehicle.open(
            card=card, plate=PLATE, sellers=street.sellers, tell=print
        ) as car:
            await replay(street, car)
            async with asyncio.timeout(120):  # A gantry is paid after the car has passed it.
                while len(receipts := list(street.folder.glob(RECEIPTS))) < len(street.sellers):  # noqa: ASYNC110
                    await asyncio.sleep(0.5)

    run = street.folder.relative_to(HERE)
    print(f"Check a receipt with: tangleway receipt verify --policy {run}/policy.toml FILE")
    for receipt in receipts:
        print(f"Receipt: {receipt.relative_to(HERE)}")


try:
    asyncio.run(main())
except tw.TanglewayError as error:
    sys.exit(f"The drive has failed: {error}.")
except TimeoutError:
    sys.exit(f"The car was not served for two minutes: read the logs in {HERE / 'run-*'}.")
