"""Tells a car's owner why a barrier stays shut, or has opened late.

The agent does not see the barrier. Where the car may only stand beside it, a line begins with "If".
"""

from collections.abc import Container

from ledger_core.units import US_PER_S
from tangleway.basics.locations import Location
from tangleway.negotiation import Cause, cause_of
from tangleway.runtime import Advert, Runtime
from vehicle_agent.drivers import CarSignals, CarValue
from vehicle_agent.real.approach import Approach
from vehicle_agent.real.barrier_geometry import BARRIER_M, BarrierGeometry
from vehicle_agent.real.listed_sellers import ListedSellers, list_entry
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.places import BarrierPlaces
from vehicle_agent.real.queueing import MISREAD_S, OPEN_AGAIN_S, WAITING
from vehicle_agent.real.troubles import CarTroubleKind

ASKING_S = 10.0
"""A car whose next request is overdue by more has stopped asking. [s]"""

LEFT_BEHIND_S = 75.0
"""A car that still stands so long after an opening needs help: even a source that looks once a
minute would have seen it leave. [s]"""

OPENING_USED = "it has no camera, so another car may have used the opening"


class BarrierLines:
    """Finds the cause that fits a car's signals and a barrier's answers."""

    def __init__(
        self,
        runtime: Runtime,
        signals: CarSignals,
        *,
        places: BarrierPlaces,
        sellers: ListedSellers,
        lines: OwnerLines,
    ) -> None:
        self._clock = runtime.clock
        self._has_restarted = runtime.boot > 1
        self._restarted_at: Location | None = None  # Where a restarted agent has found its car.
        self._signals = signals
        self._places = places
        self._sellers = sellers
        self._lines = lines
        self._car = BarrierGeometry(signals)
        self._latest_opening_us = 0
        self._latest_opened: Approach | None = None

    def explain_if_late(self, approach: Approach, *, was_open: bool) -> None:
        """Explain an opening for which the driver may have waited."""
        name = approach.advert.agent
        self._latest_opening_us = self._clock.now_us()
        self._latest_opened = approach
        late = f"The barrier of {name} may have opened late"
        if self._has_restarted and not was_open and not self._signals.was_seen_moving:
            self._lines.show_once(f"{late}: the agent was not running.", name)
        if approach.reads_plates:
            return
        if was_open:
            self._lines.show_once(f"Asked {name} to open again: {OPENING_USED}.", name)
        elif self._signals.has_rare_positions:
            cause = "it has no camera, and the car reports its position rarely"
            self._lines.show_once(f"{late}: {cause}.", name)

    def explain_refusal(self, approach: Approach, error: Exception) -> None:
        """Explain a refusal, unless the car has probably driven on since an opening."""
        reason: object = error
        is_plain_refusal = CarTroubleKind.of(error) is None and cause_of(error) not in WAITING
        is_unseen = self._signals.located_us <= self._places.opened_us(approach)
        if is_plain_refusal and is_unseen and self._signals.has_rare_positions:
            return
        if cause_of(error) is Cause.IN_USE and approach.has_camera:
            reason = "its camera has not read the car's plate: wait for your turn, or clean it"
        elif is_plain_refusal and self._places.opened_us(approach) and not approach.reads_plates:
            reason = f"{OPENING_USED}: call the staff"
        kind = CarTroubleKind.QUEUE if cause_of(error) in WAITING else CarTroubleKind.BARRIER
        self._lines.not_bought(approach.seller, reason, kind)

    async def explain_if_waiting(self, approach: Approach) -> None:
        """Explain a barrier at which the car may wait, although no request is being refused."""
        if self._places.opened_us(approach):
            self._explain_if_left_behind(approach)
        elif approach.kind == "exit":
            await self._explain_if_without_stay(approach)
        else:
            await self._explain_if_shut(approach)

    async def _explain_if_without_stay(self, approach: Approach) -> None:
        """Explain an exit that is not asked, because the agent has not opened the entry."""
        signals = self._signals
        advert = approach.advert
        has_stood = max(approach.began_us, signals.moved_us) < self._ago(OPEN_AGAIN_S)
        if not has_stood or signals.is_at_cable or not signals.is_standing:
            return
        if self._places.car_park(approach.seller).visit.has_begun:
            return
        entries = (each for each in advert.barriers if each.kind == "entry")
        if any(map(self._car.faces, entries)) or not await self._sellers.has(advert):
            return
        if any(map(self._car.faces, approach.barriers)):
            self._lines.show_once(
                f"If the car waits at the exit of {advert.agent}, pay by phone or call the staff:"
                f" the agent has no parking session there; {self._why_unnoticed(advert)}.",
                advert.agent,
            )

    def explain_unnoticed_exit(self, advert: Advert) -> None:
        """Explain a stay that has only ended when the car was seen far away."""
        cause = self._why_unnoticed(advert)
        self._lines.tell(
            f"The parking session at {advert.agent} has not ended at its exit: {cause}."
        )

    def _why_unnoticed(self, advert: Advert) -> str:
        if not advert.details.get("reads_plates"):
            cause = "it has no camera, so the car may have used another car's opening"
        elif self._places.checksum is None:
            cause = "the car's file has no plate"
        else:
            cause = "perhaps its camera has not read the car's plate"
        return f"{cause}, or the agent was not running" if self._has_restarted else cause

    async def _explain_if_shut(self, approach: Approach) -> None:
        """Explain a barrier at which the car may wait, although its position does not show that."""
        signals = self._signals
        advert = approach.advert
        if approach.refused_us or signals.last(CarValue.PLUGGED):
            return
        is_inside = any(each.is_inside for each in self._places.car_parks.values())
        is_asking = approach.asks_us > self._ago(ASKING_S) or approach.turn.is_elsewhere
        is_queueing = approach.turn.held_back_us and signals.moved_us > self._ago(MISREAD_S)
        exits_us = (each.exit_opened_us for each in self._places.car_parks.values())
        is_long = max(approach.began_us, self._latest_opening_us, *exits_us) < self._ago(MISREAD_S)
        if is_inside or is_asking or is_queueing:
            return
        has_come_unseen = self._has_come_unseen(approach)
        may_wait = is_long and any(map(self._car.may_wait_at, approach.barriers))
        if not (has_come_unseen or may_wait) or not await self._sellers.admits(advert):
            return
        if has_come_unseen:
            self._explain_restart(advert)
            return

        camera = approach.camera_answer if approach.has_camera else "it has no camera to ask"
        if approach.has_camera and self._places.checksum is None:
            camera = "the car's file has no plate"
        position = (
            "is too old" if signals.age_s > OPEN_AGAIN_S else "does not show it standing there"
        )
        self._lines.show_once(
            f"If the car waits at {advert.agent}, pay by phone or call the staff: {camera}, and the"
            f" car's position {position}.",
            advert.agent,
        )

    def _has_come_unseen(self, approach: Approach) -> bool:
        """Return whether the car has stood since a restart at a barrier that cannot recognise it.

        Its heading is then unknown, or comes from its receiver's noise.
        """
        signals = self._signals
        has_stayed = signals.distance_m(self._restarted_at) <= BARRIER_M and signals.is_standing
        can_be_read = approach.has_camera and self._places.checksum is not None
        if not has_stayed or can_be_read or self._latest_opening_us:
            return False
        return any(map(self._car.is_before, approach.barriers))

    def _explain_if_left_behind(self, approach: Approach) -> None:
        """Explain a barrier without a camera that has opened, but perhaps for another car."""
        signals = self._signals
        name = approach.advert.agent
        if approach.reads_plates or self._places.opened_us(approach) >= self._ago(LEFT_BEHIND_S):
            return
        if self._lines.trouble or approach.turn.is_lane_empty or signals.is_at_cable:
            return
        if self._latest_opened not in {approach, None}:  # The car has reached the next barrier.
            return
        stands = signals.is_fresh and signals.is_standing and signals.moved_us <= signals.located_us
        if stands and any(map(self._car.is_before, approach.barriers)):
            line = f"If the car still waits at {name}, call the staff: {OPENING_USED}."
            self._lines.show_once(line, name)

    async def explain_if_unseen(self, watched: Container[tuple[bytes, str]]) -> None:
        """Explain a barrier that is not asked, because a restart has lost the car's arrival."""
        if not self._has_restarted:
            return
        await self._clock.sleep(OPEN_AGAIN_S)
        signals = self._signals
        while signals.location is None:  # A standing car may report only once a minute.
            await signals.changed()
        self._restarted_at = signals.location
        if signals.heading is not None or signals.is_slow or signals.last(CarValue.PLUGGED):
            return
        for advert in self._places.adverts():
            park = self._places.car_parks.get(list_entry(advert))
            kinds = {"exit"} if park and park.is_inside else {"gate", "entry"}
            ahead = (each for each in advert.barriers if each.kind in kinds)
            is_watched = any((advert.public_key, each) in watched for each in kinds)
            is_missed = not is_watched and any(map(self._car.is_before, ahead))
            if is_missed and await self._sellers.has(advert):
                self._explain_restart(advert)

    def _explain_restart(self, advert: Advert) -> None:
        self._lines.show_once(
            f"If the car waits at {advert.agent}, pay by phone or call the staff: the agent was not"
            " running, and has not seen the car move since.",
            advert.agent,
        )

    def _ago(self, time_s: float) -> int:
        return self._clock.now_us() - int(time_s * US_PER_S)
