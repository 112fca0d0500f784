"""Finds the sellers that a car can ask, and the routes to them."""

import contextlib
from collections import Counter
from collections.abc import Collection, Iterable
from functools import partial

from ledger_core import InputError
from ledger_core.units import US_PER_S
from tangleway.negotiation import SERVICES, Service
from tangleway.runtime import Advert, Runtime
from vehicle_agent.errors import NoRouteError, NoSellerError
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.request import PurchaseRequest
from vehicle_agent.simulated.roads.road import Route
from vehicle_agent.simulated.roads.ways import Way, Ways

SEEK_S = 5.0
"""How long a car waits for the first adverts of a service. [real s]"""

SELLERS_ASKED_MAX = 16
"""Maximum number of sellers that are asked in one round. The next round begins with sellers that
were not asked yet."""

NO_BROKER = "its MQTT broker does not answer: check the broker, and the network"


class NearbySellers:
    """The sellers within a car's reach.

    Args:
        ways: Weighs the tolls on the way to a seller; None to ignore them.
    """

    def __init__(self, runtime: Runtime, car: Car, ways: Ways | None) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._car = car
        self._ways = ways
        self._chosen_ways: dict[tuple[str, str], Way] = {}
        """The ways to the sellers of the latest round and onwards, by their ends."""
        self._failures: Counter[bytes] = Counter()
        """By seller's key: in how many rounds it had no usable offer, or no agreement was made."""
        self._online_count = 0
        self._obstacle = ""
        """Why the car cannot drive to the sellers of the latest round, and the remedy."""

    async def find(
        self,
        request: PurchaseRequest,
        *,
        avoid: tuple[frozenset[bytes], ...],
        excluded: Collection[str],
    ) -> list[Advert]:
        """Return the adverts of suitable sellers that the car can reach.

        They are sorted by the number of failures, then by distance: only the first ones are asked.

        Args:
            avoid: Sets with keys of sellers to leave out. If the first set leaves no seller, the
                next set is used instead.
            excluded: The names of sellers that are always left out.
        """
        role = SERVICES[request.service].seller
        discovery = self._runtime.discovery
        self._obstacle = ""
        suitable = await discovery.find_near(
            role,
            within_s=SEEK_S,
            centre_m=self._car.roads.position_m(request.near),
            radius_m=request.within_m,
            count=SELLERS_ASKED_MAX + len(self._failures) + max(map(len, avoid)),
            suits=lambda advert: request.may_ask(advert) and self._can_buy_from(advert),
        )
        suitable = [advert for advert in suitable if advert.agent not in excluded]

        self._online_count = discovery.online(role)
        if request.service is Service.ITEM:  # Shops with other items do not count.
            self._online_count = sum(map(request.may_ask, discovery.adverts.values()))
        if request.seller and not any(map(request.may_ask, discovery.adverts.values())):
            self._obstacle = f"{request.seller!r} is not online: check the step's seller"

        adverts = sorted(suitable, key=lambda advert: self._failures[advert.public_key])
        for unwanted in avoid:
            if wanted := [advert for advert in adverts if advert.public_key not in unwanted]:
                return wanted
        return adverts

    def _can_buy_from(self, advert: Advert) -> bool:
        if advert.public_key == self._runtime.key_pair.public_key:
            self._obstacle = self._obstacle or "it does not buy at its own shop: add another one"
            return False
        try:
            if self._car.has_energy_for(self._usual_route(self._car.place, self.place_of(advert))):
                return True
            self._obstacle = "its battery is too low for the way: let it charge earlier"
        except NoRouteError as error:
            self._obstacle = self._obstacle or str(error)
        return False

    def count_failures(self, sellers: Iterable[bytes]) -> None:
        """Move sellers back in the order of `find`."""
        self._failures.update(sellers)

    def no_seller_error(self, request: PurchaseRequest, service: str) -> NoSellerError:
        """Return why the latest search has found no seller."""
        is_cut_off = not (self._online_count or self._runtime.discovery.is_connected)
        return NoSellerError(
            service,
            near=request.near,
            within_m=request.within_m,
            online_count=self._online_count,
            obstacle=NO_BROKER if is_cut_off else self._obstacle,
        )

    async def choose_ways(self, request: PurchaseRequest, adverts: list[Advert]) -> list[Advert]:
        """Choose the way to each seller and onwards; leave out those behind a closed gate."""
        here = self._car.place
        chosen = self._chosen_ways
        if self._ways is None or not self._car.roads.gates:
            return adverts
        chosen.clear()
        places = dict.fromkeys(map(self.place_of, adverts))
        has_queues = bool(self._car.roads.service_s)  # A reservation must outlast the wait.
        choose_way = partial(self._ways.choose, needs_toll=len(places) > 1 or has_queues)
        for place in places:
            at_s = self._clock.story_s()
            way = await choose_way(here, place, at_s=at_s)
            chosen[here, place] = way
            at_s += way.duration_s + request.needs.time_s
            if request.onward is not None and len(places) > 1:
                with contextlib.suppress(InputError):
                    onward = await choose_way(place, request.onward, at_s=at_s)
                    chosen.setdefault((place, request.onward), onward)
        return [each for each in adverts if chosen[here, self.place_of(each)].is_open] or adverts

    def place_of(self, advert: Advert) -> str:
        car = self._car
        return car.place if advert.sells_anywhere else car.roads.nearest(advert.position_m)

    def way(self, origin: str, destination: str) -> Way:
        chosen = self._chosen_ways.get((origin, destination))
        return chosen or Way(self._usual_route(origin, destination))

    def way_to(self, advert: Advert) -> Way:
        return self.way(self._car.place, self.place_of(advert))

    def _usual_route(self, origin: str, destination: str) -> Route:
        if self._ways is None:
            return self._car.roads.route(origin, destination)
        return self._ways.usual_route(origin, destination)

    def detour(self, via: str, destination: str | None) -> tuple[float, float, int]:
        """Return the added length [m] and time [simulated s] of a visit, and all its tolls."""
        there = self.way(self._car.place, via)
        one_way = there.route.length_m, there.duration_s, there.toll
        if destination is None:
            return one_way
        try:
            onward = self.way(via, destination)
            direct = self._usual_route(self._car.place, destination)
        except InputError:  # No road leads onwards, or none from here.
            return one_way
        return (
            max(0.0, there.route.length_m + onward.route.length_m - direct.length_m),
            max(0.0, there.duration_s + onward.duration_s - direct.duration_s),
            there.toll + onward.toll,
        )

    def latest_arrival_us(self, adverts: list[Advert]) -> int:
        """Return when the car can be at the farthest seller. [µs since the Unix epoch]"""
        ways = [self.way_to(each) for each in adverts]
        drive_s = max((way.duration_s for way in ways), default=0.0)
        clock = self._clock
        return clock.now_us() + round(drive_s / clock.speed * US_PER_S)
