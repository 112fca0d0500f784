"""Measures harm at cables, barriers and disks and on the ledger, not in the agents' books."""

from collections import Counter
from collections.abc import Sequence
from contextlib import AbstractContextManager
from itertools import pairwise
from unittest import mock

from ledger_core import Kind, record_ids
from ledger_core.units import US_PER_S
from scenarios.checks.gathering import timed_records
from scenarios.schema.programs import CAR_PARK, CHARGER, VEHICLE
from scenarios.simulation.agent_process import AgentProcess
from scenarios.simulation.disk import SimulatedJournal
from scenarios.simulation.empty_world import BEGAN_US
from scenarios.simulation.world import World
from tangleway.negotiation import DialogueState, ElementKind
from tangleway.runtime import Entry
from tangleway.runtime.places.places import PlaceState
from tests.harm_search.limits import HAGGLED_SHARE, HOUR_PRICE, KWH_PRICE, TOLL_PRICE
from tests.harm_search.outcome import Harm, Outcome, Victim, general
from tests.harm_search.street import Street

LOOK_INTERVAL_S = 60.0
"""How often outlets and cars are checked: amounts are in minutes. [s]"""

CLEARING_UP = "closing old dialogues"
"""What a car is doing after its last step."""

CROSSING_S = 10.0
"""Openings of a barrier within this time let only one car through. [s]"""

HOUR_S = 3_600


class Measures:
    """The measurements of one play.

    Args:
        world: The simulated world.
        honest: Its honest agents.
        street: Its devices.
        replaced: Names of cars that run another program, whose purchases are not measured here.
    """

    def __init__(
        self,
        world: World,
        honest: Sequence[AgentProcess],
        street: Street,
        *,
        replaced: frozenset[str],
    ) -> None:
        self._world, self._honest, self._street, self._replaced = world, honest, street, replaced
        self._written: Counter[str] = Counter()
        self._late_cars: set[str] = set()
        self.outcome = Outcome()

    def counting_writes(self) -> AbstractContextManager[object]:
        """Record the largest state that each honest agent saves, which it does every second."""
        journals = {id(each.journal): each.name for each in self._honest}
        save, written = SimulatedJournal.save, self._written

        async def save_and_count(journal: SimulatedJournal, entry: Entry, **more: object) -> None:
            name = journals.get(id(journal), "")
            written[name] = max(written[name], len(entry.snapshot))
            await save(journal, entry, **more)

        return mock.patch.object(SimulatedJournal, "save", save_and_count)

    async def watch(self) -> None:
        """Count the minutes of delays and blocked outlets, until cancelled."""
        clock, amounts = self._world.new_clock(), self.outcome.amounts
        while True:
            await clock.sleep(LOOK_INTERVAL_S)
            for each in self._honest:
                if self._is_car(each):
                    amounts[Victim(Harm.DELAYED, each.name)] += is_under_way(each)
                elif each.agent.kind == CHARGER:
                    amounts[Victim(Harm.BLOCKED, each.name)] += self._blocked_outlets(each)

    def record_late_cars(self) -> None:
        """Record which cars are still under way, before all agents are stopped."""
        self._late_cars = {
            each.name for each in self._honest if self._is_car(each) and is_under_way(each)
        }

    async def finish(self, *, is_cut_short: bool = False) -> Outcome:
        """Measure everything else at the end of a play.

        Args:
            is_cut_short: Whether cars may still be busy, so that only skipped steps count.
        """
        outcome, dialogues = self.outcome, set()
        skipped = self._world.watch.unfinished
        history, reasons = [], {general(line.partition(" ")[2]) for line in skipped}

        for each in self._honest:
            entries = await each.journal.sessions()
            dialogues |= {entry.dialogue for entry in entries}
            reasons |= {general(entry.reason) for entry in entries if entry.reason}
            history += [_line(each.name, entry) for entry in entries]
            self._measure(each, entries)
            if is_cut_short and self._is_car(each) and each.failure is None:
                has_given_up = any(line.startswith(f"{each.name} gave up") for line in skipped)
                outcome.amounts[Victim(Harm.UNFINISHED, each.name)] = has_given_up
            if each.name in self._late_cars:
                outcome.amounts[Victim(Harm.UNFINISHED, each.name)] = True
            if each.failure is not None and not self._is_car(each):
                outcome.failures += (f"{each.name}: {each.failure!r}",)

        for name, token_hours in self._on_hold().items():
            outcome.amounts[Victim(Harm.ON_HOLD, name)] = round(token_hours)
        outcome.dialogues = len(dialogues)
        outcome.reasons, outcome.history = frozenset(reasons), (*history, *skipped)
        return outcome

    def _measure(self, agent: AgentProcess, entries: Sequence[Entry]) -> None:
        name, amounts = agent.name, self.outcome.amounts
        paid = sum(entry.paid - DialogueState.decode(entry.snapshot).credited for entry in entries)

        if self._is_car(agent):
            purchases = {name.encode(), *(bytes.fromhex(entry.dialogue) for entry in entries)}
            self._measure_car(agent, paid, purchases)
        elif agent.agent.kind == CHARGER:
            due = HAGGLED_SHARE * self._worth_of_charges(agent)
            amounts[Victim(Harm.UNPAID, name)] = round(due - paid)
        elif agent.agent.kind == CAR_PARK:
            entered, left = (self._street.openings[name, way] for way in ("entry", "exit"))
            stood_s = time_inside_s(entered, left) * self._world.scenario.speed
            due = HAGGLED_SHARE * HOUR_PRICE * stood_s / HOUR_S
            amounts[Victim(Harm.UNPAID, name)] = round(due - paid)
        elif name not in self._replaced:
            crossings = sum(map(count_crossings, self._street.openings.values()))
            amounts[Victim(Harm.UNPAID, name)] = crossings * TOLL_PRICE - paid
        amounts[Victim(Harm.WRITTEN, name)] = self._written[name] // 1_000

    def _is_car(self, agent: AgentProcess) -> bool:
        return agent.agent.kind == VEHICLE and agent.name not in self._replaced

    def _measure_car(self, car: AgentProcess, paid: int, purchases: set[bytes]) -> None:
        name, amounts = car.name, self.outcome.amounts
        got_wh = worth = 0.0
        for (site, _), outlet in self._street.outlets.items():
            flowed_wh = sum(outlet.sold_wh[purchase] for purchase in purchases)
            price = self._world.process(site).settings.pricing.tariff.price(ElementKind.ENERGY)
            got_wh += flowed_wh
            worth += HAGGLED_SHARE * price * flowed_wh / 1_000

        wanted_wh = sum(getattr(step, "energy_wh", 0) for step in car.settings.itinerary)
        amounts[Victim(Harm.NOT_CHARGED, name)] = max(0, wanted_wh - round(got_wh))
        amounts[Victim(Harm.OVERPAID, name)] = round(paid - worth)

        skipped = [line for line in self._world.watch.unfinished if line.startswith(f"{name} ")]
        has_skipped = any(CLEARING_UP not in line for line in skipped)
        is_unfinished = has_skipped or car.failure is not None
        amounts[Victim(Harm.UNFINISHED, name)] = is_unfinished

    def _worth_of_charges(self, site: AgentProcess) -> float:
        """Return what the energy and the fees of a site have cost by its tariff. [base units]"""
        tariff = site.settings.pricing.tariff
        outlets = [each for (name, _), each in self._street.outlets.items() if name == site.name]
        energy = sum(KWH_PRICE * outlet.sold_wh.total() / 1_000 for outlet in outlets)
        start_fees = tariff.price(ElementKind.FLAT) * sum(len(+each.sold_wh) for each in outlets)
        idle_price = tariff.price(ElementKind.PARKING_TIME)
        idle_fees = sum(idle_price * outlet.idle_s / HOUR_S for outlet in outlets)
        return energy + start_fees + idle_fees

    def _blocked_outlets(self, site: AgentProcess) -> int:
        """Return how many outlets of a site are neither free nor in use."""
        seller = getattr(site.running_agent, "trade", None)
        outlets = seller.site.outlets.items() if seller is not None else ()
        return sum(
            place.state is not PlaceState.FREE
            and not self._street.outlets[site.name, name].power_w > 0
            for name, place in outlets
        )

    def _on_hold(self) -> Counter[str]:
        """Return how much money of honest agents was on hold, and for how long. [token-hours]"""
        names = {each.key_pair.public_key: each.name for each in self._honest}
        end_us = BEGAN_US + round(self._world.loop.time() * US_PER_S)
        holds: dict[bytes, tuple[str, int, int, int]] = {}
        on_hold: Counter[str] = Counter()

        def add(name: str, amount: int, from_us: int, until_us: int) -> None:
            tokens, hours = amount / 1e6, (until_us - from_us) / US_PER_S / HOUR_S
            on_hold[name] += tokens * hours

        for at_us, record in timed_records(self._world.ledger.log.kept):
            kind, target = record["kind"], record["target"].tobytes()
            if kind == Kind.HOLD and (name := names.get(record["issuer"].tobytes())):
                expires_us = at_us + int(record["valid_for"]) * US_PER_S
                id_ = record_ids(record.reshape(1))[0].tobytes()
                holds[id_] = (name, int(record["amount"]), at_us, expires_us)
            elif target in holds and kind in {Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM}:
                name, amount, from_us, _ = holds.pop(target)
                add(name, amount, from_us, at_us)

        for name, amount, from_us, expires_us in holds.values():
            add(name, amount, from_us, max(expires_us, end_us))
        return on_hold


def is_under_way(car: AgentProcess) -> bool:
    """Return whether a car still has steps to carry out."""
    return (
        not car.is_done
        and car.running_agent is not None
        and car.running_agent._car.doing != CLEARING_UP
    )


def count_crossings(openings_s: Sequence[float]) -> int:
    """Return how many cars can have passed a barrier."""
    pairs = pairwise([-CROSSING_S, *openings_s])
    return sum(later - earlier >= CROSSING_S for earlier, later in pairs)


def time_inside_s(entries: Sequence[float], exits: Sequence[float]) -> float:
    """Return how long the cars that have left were inside, at least. [s]"""
    inside, total_s = sorted(entries), 0.0
    for left_s in sorted(exits):
        entered_s = max((each for each in inside if each < left_s), default=None)
        if entered_s is not None:
            inside.remove(entered_s)
            total_s += left_s - entered_s
    return total_s


def _line(name: str, entry: Entry) -> str:
    return (
        f"{name}: {entry.service} {entry.dialogue[:4]} is {entry.state}, got {entry.quantity},"
        f" paid {entry.paid}: {entry.reason}"
    )
