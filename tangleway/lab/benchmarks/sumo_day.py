"""The district's day in Eclipse SUMO: the same streets, trips, charging sites and car parks.

Each car is one trip with stops. SUMO compares no prices, so a stop is at the nearest seller with
room, and a rerouter offers the other car parks. There is no toll.
"""

import math
import shutil
from collections import Counter
from datetime import datetime
from itertools import zip_longest
from pathlib import Path
from xml.etree.ElementTree import Element, ElementTree, SubElement

from ledger_core import CheckFailedError
from tangleway.lab.benchmarks.district_day import MIDNIGHT, Table
from tangleway.lab.benchmarks.timed_programs import timed_program

NO_SCHEMAS = ("--xml-validation", "never", "--xml-validation.net", "never")
"""Otherwise SUMO may fetch its schemas."""

SIMULATION = (
    *("-n", "net.xml", "-r", "routes.xml", "-a", "additional.xml", "-b", "21600", "-e", "113000"),
    *("--no-step-log", "--xml-validation.routes", "never", "--tripinfo-output", "trips.xml"),
    # By default, SUMO updates all roads' speeds each second, which takes most of its time.
    *("--device.rerouting.adaptation-interval", "0"),
)

STOP_EDGE_MAX_M = 500
"""Cars do not stop on longer roads, such as the bypass."""

SLOW_OUTLET_W = 22_000
"""Cars that stay overnight use outlets up to this power, and the others the faster ones."""

ARRIVES_WITH_WH = 20_000
QUICK_CHARGE_WH = 18_000
QUICK_CHARGE_S = 1_200


def is_installed() -> bool:
    """Return whether SUMO's programs are on the PATH."""
    return all(map(shutil.which, ("sumo", "netconvert")))


class SumoDay:
    """Writes a scenario as SUMO's files into a folder, and simulates it there."""

    def __init__(self, scenario: Table, folder: Path) -> None:
        self._scenario = scenario
        self._folder = folder
        self._positions = {place["name"]: place["position_m"] for place in scenario["place"]}
        self._stop_edges: dict[str, str] = {}
        """For each place, the longest street that leads to it."""
        self._taken = Counter[str]()

        for root in (self._nodes(), self._edges(), self._sellers(), self._trips()):
            ElementTree(root).write(folder / f"{root.tag}.xml")
        files = ("-n", "nodes.xml", "-e", "edges.xml", "-o", "net.xml")
        timed_program(("netconvert", *files, *NO_SCHEMAS), folder)

    def processor_s(self) -> float:
        """Simulate the day microscopically, in steps of a second; return the processor time.

        Raises:
            CheckFailedError: SUMO has failed, or not all cars have finished their trips.
        """
        used_s = timed_program(("sumo", *SIMULATION, *NO_SCHEMAS), self._folder).processor_s
        finished = (self._folder / "trips.xml").read_text("utf-8").count("<tripinfo ")
        if finished != (cars := len(self._scenario["vehicle"])):
            raise CheckFailedError(f"in SUMO, only {finished} of {cars} cars have finished")
        return used_s

    def _nodes(self) -> Element:
        root = Element("nodes")
        for name, (x, y) in self._positions.items():
            _add(root, "node", id=name, x=x, y=y, type="priority")
        return root

    def _edges(self) -> Element:
        root = Element("edges")
        longest_m: dict[str, float] = {}
        for road in self._scenario["road"]:
            ends = road["ends"]
            length_m = road.get("length_m") or math.dist(*map(self._positions.__getitem__, ends))
            speed = road.get("speed_limit_kmh", 50) / 3.6
            for start, end in [ends] if road.get("one_way") else [ends, ends[::-1]]:
                name = f"e{len(root)}"
                _add(root, "edge", id=name, to=end, speed=speed, length=length_m, **{"from": start})
                if longest_m.get(end, 0) <= length_m < STOP_EDGE_MAX_M:
                    longest_m[end] = length_m
                    self._stop_edges[end] = name
        return root

    def _sellers(self) -> Element:
        root = Element("additional")
        for seller in self._scenario["charger"] + self._scenario["car_park"]:
            where = {"id": seller["name"], "lane": f"{self._stop_edges[seller['place']]}_0"}
            _add(root, "parkingArea", **where, roadsideCapacity=_room(seller))
            if "outlets" in seller:
                powers = {"power": _outlet_w(seller), "totalPower": _kilo(seller["site_power_w"])}
                area = seller["name"]
                _add(root, "chargingStation", **where, **powers, parkingArea=area, efficiency=1)

        parks = self._scenario["car_park"]
        entries = " ".join(self._stop_edges[park["place"]] for park in parks)
        rerouter = _add(root, "rerouter", id="full", edges=entries)
        always = _add(rerouter, "interval", begin=0, end=200_000)
        for park in parks:
            _add(always, "parkingAreaReroute", id=park["name"])
        return root

    def _trips(self) -> Element:
        root = Element("routes")
        kind = _add(root, "vType", id="ev", emissionClass="Energy/unknown", mass=1_600)
        _add(kind, "param", key="has.battery.device", value="true")
        trips = [self._trip(car) for car in self._scenario["vehicle"]]
        root.extend(sorted(trips, key=lambda trip: float(trip.attrib["depart"])))
        return root

    def _trip(self, car: Table) -> Element:
        steps = car["itinerary"]
        place = car["place"]
        depart = str(_day_s(steps[0]["depart_s"]))
        trip = Element("trip", {"from": self._stop_edges[place]}, id=car["name"], depart=depart)
        wanted_wh = next(
            (_kilo(step["energy_wh"]) for step in steps if "energy_wh" in step), QUICK_CHARGE_WH
        )
        _add(trip, "param", key="device.battery.capacity", value=ARRIVES_WITH_WH + wanted_wh)
        _add(trip, "param", key="device.battery.chargeLevel", value=ARRIVES_WITH_WH)

        for step, following in zip_longest(steps, steps[1:], fillvalue=Table()):
            if step["step"] == "drive":
                place = step["to"]
                end = _end_of_stop(following.get("depart_s"), 1)
                _add(trip, "stop", edge=self._stop_edges[place], parking="true", **end)
            else:
                seller = self._seller_for(step, place)
                place = seller["place"]
                end = _end_of_stop(step.get("leaves_s"), step.get("duration_s", QUICK_CHARGE_S))
                _add(trip, "stop", parkingArea=seller["name"], **end)
        trip.attrib |= {"type": "ev", "to": self._stop_edges[place]}
        return trip

    def _seller_for(self, step: Table, place: str) -> Table:
        """Return the nearest seller with room; a car that stays long takes one of its places."""
        stays = step["step"] == "park" or "leaves_s" in step
        sellers: list[Table] = self._scenario["car_park"]
        if step["step"] == "charge":
            sites = self._scenario["charger"]
            sellers = [site for site in sites if (_outlet_w(site) <= SLOW_OUTLET_W) == stays]

        free = [each for each in sellers if self._taken[each["name"]] < _room(each)] or sellers
        here = self._positions[place]
        nearest = min(free, key=lambda each: math.dist(self._positions[each["place"]], here))
        if stays:
            self._taken[nearest["name"]] += 1
        return nearest


def _add(parent: Element, tag: str, /, **attributes: object) -> Element:
    return SubElement(parent, tag, {key: str(value) for key, value in attributes.items()})


def _end_of_stop(until: str | None, duration_s: float) -> dict[str, float]:
    return {"until": _day_s(until)} if until else {"duration": duration_s}


def _day_s(time: str) -> float:
    return (datetime.fromisoformat(time) - datetime.fromisoformat(MIDNIGHT)).total_seconds()


def _kilo(text: str) -> float:
    """Return a value in kW or kWh as W or Wh."""
    return 1_000 * float(text.split(maxsplit=1)[0])


def _outlet_w(site: Table) -> float:
    return _kilo(site["outlets"][0]["power_w_max"])


def _room(seller: Table) -> int:
    return int(seller.get("bays") or len(seller["outlets"]))
