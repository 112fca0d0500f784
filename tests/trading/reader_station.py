"""A scripted OCPP station with cables and a card reader, in a town in memory.

The site runs its real driver, which passes ids to the kiosk's desk. The station knows which car is
at which outlet, so a test can compare that with what the kiosk has paid for.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import structlog

from charger_agent import OutletSettings, SharedParts
from charger_agent.policy import Pricing
from charger_agent.sale.charging_seller import ChargingSeller
from ledger_core.units import US_PER_S
from tangleway.runtime import DevicePorts, SellerSessions
from tangleway.wallet import encode_address
from tests.support.ocpp.charge_point import CONNECTION_S, ChargePoint
from tests.support.ocpp.memory_link import Endpoint, Street
from tests.support.ocpp.ocpp_site import URL
from tests.support.ocpp.plug import TX, Plug
from tests.support.patience import beside
from tests.support.town import shops
from tests.support.town.bad_luck import LONG_HOLDS
from tests.support.town.town import Town, key_of

CAR_W = 11_000


class ReaderStation(ChargePoint):
    """A station whose outlets have the names "1", "2" and so on.

    Args:
        asks: Whether it asks about an id. Otherwise it starts, and ends that when it is refused.
    """

    start_delay_s = 1.0

    def __init__(self, town: Town, *, outlets: int, asks: bool) -> None:
        self.plugs_number, self.asks = outlets, asks
        super().__init__(Street(), "mill", town.clock)
        self.keys["NumberOfConnectors"] = str(outlets)
        self.cars: dict[int, str] = {}
        """The name of the car at each connector."""
        self.faults: set[int] = set()
        self._remote_tags: set[str] = set()

    @property
    def now_s(self) -> float:
        return self.clock.story_s()

    def date(self, at_s: float | None = None) -> str:
        at = datetime.fromtimestamp(self.clock.now_us() / US_PER_S, tz=UTC)
        return at.isoformat(timespec="seconds").replace("+00:00", "Z")

    def own_s(self, date: str) -> float:
        began_s = self.clock.now_us() / US_PER_S - self.now_s
        return datetime.fromisoformat(date).timestamp() - began_s

    @property
    def is_online(self) -> bool:
        return self._ready.is_set()

    def is_charging(self, number: int) -> bool:
        return self.plugs[number].power_w(self.now_s, 0) > 0

    def state(self, plug: Plug) -> str:
        if plug.number in self.faults:
            return "Faulted"
        if plug.number not in self.cars:
            return "Available"
        return "Preparing" if plug.transaction is None else super().state(plug)

    async def report_state(self, plug: Plug, state: str = "") -> None:
        is_usual = plug.number in self.cars and plug.number not in self.faults
        await super().report_state(plug, state if is_usual else "")

    def remote_start(self, payload: dict) -> str:
        self._remote_tags.add(payload["idTag"])
        is_faulted = payload["connectorId"] in self.faults
        return "Rejected" if is_faulted else super().remote_start(payload)

    async def begin(self, plug: Plug, request: dict) -> None:
        until_s = self.now_s + CONNECTION_S
        while self.now_s < until_s:
            await self.clock.sleep(self.start_delay_s)
            if plug.number in self.cars:
                await self._start_if_free(plug, request["idTag"])
                return

    async def _start_if_free(self, plug: Plug, tag: str) -> None:
        if plug.transaction is None and plug.number in set(self.cars) - self.faults:
            if tag not in self._remote_tags:  # A remote start's limit is only for that start.
                plug.profiles = [each for each in plug.profiles if each.purpose != TX]
            await self.start(plug, tag)

    def plug_in(self, number: int, car: str) -> None:
        self.cars[number] = car
        self.later(self.report_state(self.plugs[number]))

    def unplug(self, number: int) -> None:
        del self.cars[number]
        self._end(number, "EVDisconnected")

    def set_fault(self, number: int, *, is_faulted: bool) -> None:
        self.faults = self.faults | {number} if is_faulted else self.faults - {number}
        self._end(number, "Other")

    def _end(self, number: int, reason: str) -> None:
        plug = self.plugs[number]
        if plug.transaction is not None:
            self.later(self.report("StopTransaction", self.close_transaction(plug, reason)))
        self.later(self.report_state(plug))

    async def _ask_and_start(self, token: str, number: int) -> None:
        answer = await self.tell("Authorize", {"idTag": token})
        if answer and answer["idTagInfo"]["status"] == "Accepted":
            await self.begin(self.plugs[number], {"idTag": token})

    def read(self, token: str, number: int) -> bool:
        """Read the id of a card or car whose owner means a connector; return False if it cannot."""
        if self.asks:
            self.later(self._ask_and_start(token, number))
            return True
        self.later(self._start_if_free(self.plugs[number], token))
        return self.plugs[number].transaction is None


@asynccontextmanager
async def open_station_site(town: Town, station: ReaderStation) -> AsyncIterator[shops.Shop]:
    """Run the site "mill" for the length of a block; at its end it vanishes as in a crash."""
    options = {"station": "mill", "listen": URL, "kiosk": "kiosk.sock"}
    tariff = shops.tariff(energy=shops.ENERGY_PRICE)
    kiosk = encode_address(key_of("kiosk").public_key, network="town")
    settings = shops.charger(
        ledger=LONG_HOLDS,
        pricing=Pricing(tariff=tariff, load_percent=0, kiosks=(kiosk,)),
        outlets=tuple(
            OutletSettings(
                name=str(number),
                power_w_max=CAR_W,
                driver="ocpp16",
                options=options | {"connector": number},
            )
            for number in station.plugs
        ),
    )
    async with town.runtime(settings, "charger") as runtime:
        shared, log = SharedParts(), structlog.get_logger()
        endpoint = shared.part(
            ("ocpp listener", URL), lambda: Endpoint(URL, clock=town.clock, log=log)
        )
        station.street.open(endpoint)
        ports = DevicePorts(clock=town.clock, random=runtime.random, journal=runtime.journal)
        seller = ChargingSeller(settings, ports, account=key_of("mill").public_key, shared=shared)
        await seller.open()
        desk = SellerSessions.open(runtime, seller, "tcp://127.0.0.1:40000")
        await runtime.discovery.advertise(
            endpoint=desk.endpoint,
            services=("charge",),
            position_m=settings.position_m,
            details={"places": [str(number) for number in station.plugs]},
        )
        try:
            async with beside(desk.run()) as serving, beside(seller.watch()):
                try:
                    yield shops.Shop(runtime, seller, desk, serving)
                finally:
                    station.street.shut()
        finally:
            await seller.close()
