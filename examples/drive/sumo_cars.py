"""SUMO drives 20 cars along the street, in real time. First: pip install eclipse-sumo libsumo."""

import asyncio
import subprocess
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

import libsumo  # TraCI's calls, without a socket
import tangleway as tw
from tangleway.lab.street import EmulatedStreet, location_at

HERE = Path(__file__).resolve().parent
STEP_S = 0.5
OUTLET = 2
STOPS_M = (99, 199, 260, 319)  # the toll gate, the entry, the charger and the exit
ROAD = "--grid --grid.x-number 2 --grid.y-number 1 --grid.length 450 -X never -o road.xml"
SUMO = f"sumo -n road.xml -X never --step-length {STEP_S} --time-to-teleport -1 --no-step-log"


async def main():
    async with EmulatedStreet.open(HERE, runs=HERE) as street, AsyncExitStack() as stack:
        libsumo.start(SUMO.split())
        libsumo.route.add("east", ["A0B0"])
        cars = {}
        sumo = libsumo.vehicle
        plugged = None
        for plate in (f"M-TW {number * 437}" for number in range(1, 21)):
            own = {"card": await street.new_card(plate), "plate": plate, "sellers": street.sellers}
            opening = tw.Vehicle.open(**own, tell=partial(print, plate))
            cars[plate] = await stack.enter_async_context(opening)
            sumo.add(plate, "east")
            for stop_m in STOPS_M:
                sumo.setStop(plate, "A0B0", stop_m, duration=9999)

        while libsumo.simulation.getMinExpectedNumber():
            libsumo.simulationStep()
            places = {each: location_at(sumo.getLanePosition(each)) for each in sumo.getIDList()}
            await street.see(places)
            for plate, place in places.items():
                motion = {"speed_kmh": sumo.getSpeed(plate) * 3.6, "heading": sumo.getAngle(plate)}
                cars[plate].report(latitude=place[0], longitude=place[1], **motion)
                cars[plate].report(plugged=plate == plugged)
                if not sumo.isStopped(plate):
                    continue
                if barrier := street.barrier_at(place):
                    if street.is_open(barrier):
                        sumo.resume(plate)
                elif plugged is None:
                    street.plug_in(OUTLET)
                    plugged = plate
                elif street.charged_wh(OUTLET) >= 15:
                    street.unplug(OUTLET)
                    sumo.resume(plate)
                    plugged = None
            await asyncio.sleep(STEP_S)


subprocess.run(["netgenerate", *ROAD.split()], check=True)
asyncio.run(main())
