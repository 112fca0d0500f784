"""A scenario's toll gate with a queue: `python -m scenarios.schema.queued_gate --config gate.toml`.

It sells tolls like a real gate. A car pays when it arrives, and then waits for its turn, so no
negotiation is open in the queue. Cars ask for their waits and turns with a `QueueQuestion`; those
of earlier releases use a dialogue for each.
"""

import sys
from functools import partial

import msgspec

from ledger_core.units import MS_PER_S, US_PER_S
from parking_agent import TollSettings
from parking_agent.agent import GateDeviceHost
from parking_agent.gantries.gantry import GantrySeller
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.toll import KIND as PLAIN_KIND, TollAgent
from scenarios.schema.gate_queue import Booths, GateQueue, VariedGateQueue
from scenarios.schema.service_times import ServiceTimes
from tangleway.alerts.faults import Faults
from tangleway.negotiation import Cfp, DialogueState, Opening, Refusal
from tangleway.runtime import AgentKind, DevicePorts, JournalNotes, Runtime
from tangleway.runtime.journal.note_kinds import NoteKind
from vehicle_agent.simulated.roads.queue_questions import ADVERT_KEY, QueueAnswer, read_question
from vehicle_agent.simulated.roads.road_map import ServiceSeconds
from vehicle_agent.simulated.roads.tolls import DECIDES_S

FREE_NOTE = NoteKind("queue ends", list[int])
"""The journal key of the times by which the booths will have served the cars that have arrived.
[µs since 1970]"""


class QueuedGateSettings(TollSettings, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of a toll gate, with its capacity."""

    service_s: ServiceSeconds = 0.0
    """The time in which one car passes; 0 for no queue. [simulated s]"""
    service_function: str = ""
    """The function that returns that time for each car instead, as `module:name`."""
    booths: Booths = 1
    """The number of cars that can pass at once."""


class QueuedGateSeller(TollGateSeller):
    """A toll gate that gives cars their turns, and names its wait with each answer."""

    def __init__(self, settings: QueuedGateSettings, ports: DevicePorts, *, account: bytes) -> None:
        super().__init__(settings, ports, account=account)
        self._queue: GateQueue | None = None
        self._times: ServiceTimes | None = None
        if settings.service_function:
            self._times = ServiceTimes(
                settings.service_function, gate=settings.name, seed=settings.seed, log=ports.log
            )
            self._queue = VariedGateQueue(self._times, settings.booths)
        elif settings.service_s:
            self._queue = GateQueue(settings.service_s, settings.booths)
        self._free_us: JournalNotes[list[int]] | None = None
        self._saved_free_s: list[float] = []
        self._prices.queue_wait_s = self.queue_wait_s

    async def load_queue(self, runtime: Runtime) -> None:
        """Continue behind the cars that were waiting when the gate stopped."""
        self._free_us = JournalNotes(runtime.journal, FREE_NOTE)
        if self._queue is not None and (times_us := await self._free_us.get()):
            now_s = self._clock.story_s()
            self._queue.free_s.extend(now_s + self._ahead_s(each) for each in times_us)

    @property
    def status(self) -> dict[str, object]:
        if self._queue is None:
            return super().status
        return super().status | {"queue": self._queue.length(self._clock.story_s())}

    @property
    def faults(self) -> Faults:
        return Faults(super().faults, self._times.caller.alerts if self._times else {})

    def advert_details(self) -> dict[str, object]:
        return super().advert_details() | ({} if self._queue is None else {ADVERT_KEY: True})

    async def answer_queue_question(self, frame: bytes) -> bytes | None:
        if (queue := self._queue) is None or (question := read_question(frame)) is None:
            return None
        car = question.car
        now_s = self._clock.story_s()
        arrival_s = question.arrival_ms / MS_PER_S
        if question.joins:
            vehicle_class = question.vehicle_class
            wait_s = queue.join(car, arrival_s=arrival_s, now_s=now_s, vehicle_class=vehicle_class)
            answer = QueueAnswer(wait_ms=_ms(wait_s), service_ms=_ms(queue.service_s_of(car)))
        else:
            arrival_s = max(arrival_s, now_s)
            wait_s = queue.expected_wait_s(car, arrival_s=arrival_s, now_s=now_s)
            undecided_s = self._record_enquiry(queue, car, arrival_s=arrival_s)
            answer = QueueAnswer(wait_ms=_ms(wait_s), undecided_ms=_ms(undecided_s))
        await self.save_queue()
        return msgspec.msgpack.encode(answer)

    async def why_not_at_barrier(self, call: Cfp) -> Refusal | None:
        if _named_arrival_s(call) is None:
            return await super().why_not_at_barrier(call)
        return None

    def serve_at_barrier(self, memory: DialogueState, call: Cfp) -> Opening | None:
        """Answer a request for a turn without an offer, because the toll is a separate sale."""
        if _named_arrival_s(call) is None:
            return super().serve_at_barrier(memory, call)
        return Opening.ENTRY

    def queue_wait_s(self, buyer: bytes, call: Cfp) -> float | None:
        if self._queue is None:
            return None
        now_s = self._clock.story_s()
        if (arrival_s := _named_arrival_s(call)) is not None:
            wait_s = self._queue.join(
                buyer, arrival_s=arrival_s, now_s=now_s, vehicle_class=call.needs.vehicle_class
            )
            adds_service = call.car is not None and call.car.adds_service
            return wait_s + self._queue.service_s_of(buyer) if adds_service else wait_s
        arrival_s = now_s + self._ahead_s(call.needs.arrival_us)
        return self._queue.expected_wait_s(buyer, arrival_s=arrival_s, now_s=now_s)

    def undecided_wait_s(self, buyer: bytes, call: Cfp) -> float:
        if self._queue is None or _named_arrival_s(call) is not None:
            return 0.0
        arrival_s = self._clock.story_s() + self._ahead_s(call.needs.arrival_us)
        return self._record_enquiry(self._queue, buyer, arrival_s=arrival_s)

    def _record_enquiry(self, queue: GateQueue, car: bytes, *, arrival_s: float) -> float:
        """Count a car as undecided, and return the wait that other such cars may add."""
        clock = self._clock
        return queue.undecided_wait_s(
            car, arrival_s=arrival_s, now_s=clock.story_s(), decides_s=DECIDES_S * clock.speed
        )

    async def save_queue(self) -> None:
        if self._queue is None or self._free_us is None:
            return
        clock = self._clock
        free_s = list(self._queue.free_s)
        if free_s[-1] > clock.story_s() and free_s != self._saved_free_s:
            self._saved_free_s = free_s
            left_us = (round((each - clock.story_s()) / clock.speed * US_PER_S) for each in free_s)
            await self._free_us.set("", [clock.now_us() + each for each in left_us])


class QueuedGantrySeller(QueuedGateSeller, GantrySeller):
    """A gantry at a bottleneck of the road."""


class QueuedGateAgent(TollAgent):
    """The agent of a toll gate with a queue."""

    def __init__(
        self, settings: QueuedGateSettings, runtime: Runtime, seller: QueuedGateSeller | None = None
    ) -> None:
        self._seller = seller or _new_seller(
            settings,
            DevicePorts(clock=runtime.clock, random=runtime.random, log=runtime.log),
            account=runtime.key_pair.public_key,
        )
        super().__init__(settings, runtime, self._seller)

    async def run(self) -> None:
        """Sell until cancelled."""
        await self._seller.load_queue(self._runtime)
        await super().run()


def _named_arrival_s(call: Cfp) -> float | None:
    """Return the arrival for which a request asks for a turn; None for a request for a price."""
    if call.car is None or call.car.reaches_gate_ms is None:
        return None
    return call.car.reaches_gate_ms / MS_PER_S


def _ms(time_s: float) -> int:
    return round(time_s * MS_PER_S)


def _new_seller(
    settings: QueuedGateSettings, ports: DevicePorts, *, account: bytes
) -> QueuedGateSeller:
    kind = QueuedGantrySeller if settings.gantry else QueuedGateSeller
    return kind(settings, ports, account=account)


KIND = AgentKind(
    role=PLAIN_KIND.role,
    settings_type=QueuedGateSettings,
    agent_type=QueuedGateAgent,
    household=partial(
        GateDeviceHost,
        seller_type=_new_seller,
        agent_type=QueuedGateAgent,
        site_of=lambda seller: seller,
    ),
)

if __name__ == "__main__":
    sys.exit(KIND.run())
