"""A gantry: a toll gate without a barrier, whose cars pay after they have passed.

A car names the time of its passage as its arrival, and pays the price of that time. No answer
depends on what the camera has read, so nobody can ask whether a plate has passed.
"""

import asyncio
from collections.abc import Mapping
from pathlib import Path

import msgspec

from ledger_core import InputError
from ledger_core.units import US_PER_S
from parking_agent.drivers import GateDriver, SensorSetup, load_camera
from parking_agent.plate_matching import PlateMatching
from parking_agent.plates import Plate
from parking_agent.settings import FREE_FLOW, TollSettings
from parking_agent.toll_trade import TollTrade
from parking_agent.unpaid_passages import KEPT_US, PaidPassage, UnpaidPassages
from tangleway.negotiation import Cfp, DialogueState, Needs, Opening, Refusal, Service, Terms
from tangleway.runtime import DevicePorts, end_tasks


class GantryTrade(TollTrade):
    """The seller backend of a gantry. Its delivery deletes a plate from the unpaid passages."""

    def __init__(
        self,
        settings: TollSettings,
        ports: DevicePorts,
        *,
        account: bytes,
        service: Service = Service.TOLL,
    ) -> None:
        without_devices = msgspec.structs.replace(settings, gantry=False, gate=FREE_FLOW)
        super().__init__(without_devices, ports, account=account, service=service)
        self._paying: dict[bytes, PaidPassage] = {}
        """The passages whose payments are on their way to the ledger, by dialogue."""
        self._matching: PlateMatching | None = None
        self._reading: asyncio.Task[None] | None = None
        if (camera := settings.gate.camera) is not None:
            setup = SensorSetup(
                gate=settings.name,
                options=camera.options,
                clock=ports.clock,
                random=ports.random,
                log=ports.log,
            )
            self._matching = PlateMatching(
                load_camera(camera.driver)(setup),
                UnpaidPassages.beside(Path(settings.journal), gantry=settings.name),
                clock=ports.clock,
                is_free=self._is_free_for_all,
            )

    # A sale.

    async def why_not_at_barrier(self, call: Cfp) -> Refusal | None:
        """Refuse nobody: there is no queue."""
        return None

    def serve_at_barrier(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Tell a car that its passage was free; None if it must pay."""
        if not self._is_free(memory.partner, call, arrival_us=call.needs.arrival_us):
            return None
        if self._matching and (passage := _passage_in(call, payer=memory.partner)):
            self._matching.add(passage)
        return Opening.ENTRY

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        """Record that a passage is paid."""
        await super().deliver(terms, demand_w)
        if self._matching and (passage := self._paying.pop(terms.dialogue, None)):
            self._matching.add(passage)
            await self._matching.save()

    def closed(self, memory: DialogueState) -> None:
        """Forget a sale that has ended."""
        super().closed(memory)
        self._paying.pop(memory.dialogue, None)

    def _record_arrival(self, memory: DialogueState) -> None:
        super()._record_arrival(memory)
        if memory.call and (passage := _passage_in(memory.call, payer=memory.partner)):
            self._paying[memory.dialogue] = passage

    def _ahead_s(self, arrival_us: int) -> float:
        """Return the time until a passage, which is negative for a past one. [story s]"""
        ahead_us = max(-KEPT_US, arrival_us - self._clock.now_us()) if arrival_us else 0
        return ahead_us / US_PER_S * self._clock.speed

    def _is_free_for_all(self) -> bool:
        pricing = self._settings.pricing
        classes = (Needs(vehicle_class=name) for name in pricing.classes)
        return not pricing.hook and all(self._has_no_toll(each, arrival_us=0) for each in classes)

    # Devices and staff.

    async def _connect(self) -> None:
        await super()._connect()
        if self._matching:
            await self._matching.camera.open()
            self._reading = asyncio.create_task(self._matching.run())

    async def close(self) -> None:
        """Save the last plates, and disconnect from the camera."""
        await super().close()
        if self._matching and self._reading:
            await self._matching.save()
            await end_tasks(self._reading)
            await self._matching.camera.close()

    async def _open_once(self, plate: Plate | None = None) -> None:
        """Do nothing: there is no barrier."""

    @property
    def gates(self) -> Mapping[str, GateDriver]:
        """No barriers."""
        return {}

    @property
    def faults(self) -> dict[str, str]:
        """Problems that need attention, as sentences by their subject."""
        return super().faults | (self._matching.faults if self._matching else {})

    async def pass_by_hand(self, barrier: str, who: str) -> str:
        """Raise an `InputError`, since nothing can be opened."""
        raise InputError("this is a gantry, so it has no barrier to open")


def _passage_in(call: Cfp, *, payer: bytes) -> PaidPassage | None:
    """Return the passage that a request names; None if it names no plate or no possible time."""
    if call.car is None or not call.car.plate_hash or not 0 < call.needs.arrival_us < 2**62:
        return None
    return PaidPassage(call.needs.arrival_us, payer, call.car.plate_hash)
