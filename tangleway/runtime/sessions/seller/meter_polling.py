"""When a seller reads its meter during a delivery, and how it dates and checks the readings."""

import asyncio
import contextlib
import math
from typing import NamedTuple

import msgspec

from ledger_core.units import S_PER_HOUR, US_PER_S, W_PER_KW
from tangleway.negotiation import (
    ElementKind,
    GrantedPower,
    Reading,
    SellerDialogue,
    Service,
    Terms,
)
from tangleway.negotiation.exposure import METER_LATEST_S, UnpaidWindow
from tangleway.runtime.clock import Clock, monotonic_s
from tangleway.runtime.journal.session_summary import QUANTITY_MAX

READINGS_PER_SLICE = 8
"""Number of meter readings while one slice (the part that is delivered before it is paid) flows at
full power. With fewer, a seller would have to stop the delivery early, because it could not see how
much it has delivered."""

POLL_MIN_S = 0.02
"""Shortest interval between readings: a device needs some time to answer. [real s]"""

POLL_MAX_S = 0.25
"""Longest interval between readings: a delivery exceeds its limits by at most that time. [real
s]"""

NEWS_WAIT_S = 12.0
"""Longest wait for a device's news: a station's usual interval, and some delay. [real s]"""

ROOM_S = 26
"""A seller waits for news only while no limit can be reached in this time. It is more than two
waits, because a device may report late, and less than half of the usual slice. [real s]"""

RENEW_BEFORE_S = 0.5
"""How long before its end a limit is renewed, because busy machines read late. [real s]"""

TICK_S = 0.001
"""Waiting times that are shorter than this are skipped. [real s]"""


READING_DELAY_US = 50_000
"""Usual limit of the time between counting a reading's seconds and looking at the clock. [real
µs]"""


def poll_s(terms: Terms, *, speed: float) -> float:
    """Return the interval for reading the meter: short enough to notice a slice's end. [real s]"""
    tariff = terms.tariff
    # The three parts of what an hour costs at full power. [base units]
    energy = tariff.price(ElementKind.ENERGY) * terms.limits.power_w_max / W_PER_KW
    time = max(tariff.price(kind) for kind in (ElementKind.TIME, ElementKind.PARKING_TIME))
    booked_w = max(terms.limits.capacity.powers_w) if terms.limits.capacity else 0
    capacity = tariff.price(ElementKind.CAPACITY) * booked_w / W_PER_KW
    if energy + time + capacity <= 0:
        return POLL_MAX_S
    slice_s = terms.slice_amount / (energy + time + capacity) * S_PER_HOUR / speed
    return min(POLL_MAX_S, max(POLL_MIN_S, slice_s / READINGS_PER_SLICE))


class MeterPace(NamedTuple):
    """How a delivery goes on until its device has news."""

    power_w: int | None = None
    """The highest power, if the meter is always up to date; None if it reports late. [W]"""
    steady_s: float = math.inf
    """When the device stops unless a reading renews its limit. [simulated s]"""


async def wait_until_due(
    dialogue: SellerDialogue, news: asyncio.Event, pace: MeterPace, *, flow: "Flow", clock: Clock
) -> None:
    """Wait until a device has news, or until the bill or the device needs the next reading."""
    window = UnpaidWindow(dialogue.memory)
    speed = clock.speed
    renew_s = max(pace.steady_s / 2, pace.steady_s - RENEW_BEFORE_S * speed)
    lasts_s = min(renew_s, window.order_lasts_s(pace.power_w or 0))
    # The voucher that arrives meanwhile may ask for more power, up to the agreed one.
    highest_w = max(pace.power_w, dialogue.terms.limits.power_w_max) if pace.power_w else 0
    safe_s = min(lasts_s, window.order_lasts_s(highest_w))
    first_s = min(poll_s(dialogue.terms, speed=speed), max(2 * TICK_S, safe_s / speed))
    await flow.wait(first_s)  # Meanwhile, the latest chunk is paid.

    if pace.power_w is None:
        has_room = pace.steady_s > ROOM_S and dialogue.has_room(ROOM_S)
        due_s = NEWS_WAIT_S if has_room else 0.0
    else:
        memory = dialogue.memory
        since_us = memory.metered_at_us
        if memory.service is Service.PARK and memory.call and memory.call.takes_readings:
            since_us = dialogue.reported_at_us
            lasts_s = window.booking_lasts_s
        unbilled_us = max(0, memory.latest.at_us - since_us) if memory.latest else 0
        every_s = METER_LATEST_S if pace.power_w else dialogue.resting_s
        sign_of_life_s = (every_s - unbilled_us / US_PER_S % every_s) * speed
        within_s = min(lasts_s, sign_of_life_s)
        due_s = window.due_s(pace.power_w, within_s=within_s, speed=speed) / speed

    dialogue.has_waited = due_s > first_s
    if dialogue.has_waited:
        with contextlib.suppress(TimeoutError):
            async with clock.timeout(due_s - first_s):
                await news.wait()


class Flow:
    """Measures how long a delivery has continued without a pause.

    A seller estimates from the last two readings how much is delivered until the next one. If the
    device paused between them, the estimate would be too low. So the meter is read only after the
    delivery has run for a complete interval. Setting the machine's clock does not change this.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since_s: float | None = None

    def begin(self) -> None:
        """Record that the delivery is running; repeating it changes nothing."""
        if self._since_s is None:
            self._since_s = monotonic_s(self._clock)

    def pause(self) -> None:
        """Record that the delivery has stopped."""
        self._since_s = None

    async def wait(self, seconds: float) -> None:
        """Wait until the delivery has run for this long without a pause. [real s]"""
        left_s = seconds
        while left_s > TICK_S:
            await self._clock.sleep(left_s)
            flowing_s = 0.0 if self._since_s is None else monotonic_s(self._clock) - self._since_s
            left_s = seconds - flowing_s


class ReadingTimes:
    """Dates each reading of a delivery with the moment at which its last counted second ended.

    The microsecond at which a meter happened to be read says nothing, but a bill keeps it for ten
    years, and it cannot be compressed. These times follow from the time registers, and so take no
    space. They are never later than the clock. If they fall behind it, as in a pause, they catch up
    in equal steps.

    Args:
        speed: Simulated seconds in a real second.
    """

    def __init__(self, speed: float) -> None:
        self._second_us = int(US_PER_S / speed)
        self._previous: Reading | None = None

    def dated(self, reading: Reading) -> Reading:
        """Return a reading with its time set back by about a counted second at most."""
        if previous := self._previous:
            counted_us = previous.at_us + reading.since(previous).stay_s * self._second_us
            if counted_us <= reading.at_us:
                early_us = (reading.at_us - counted_us) % (self._second_us + READING_DELAY_US)
                reading = msgspec.structs.replace(reading, at_us=reading.at_us - early_us)
        self._previous = reading
        return reading


def is_reading(reading: object) -> bool:
    """Return whether a meter reading has only numbers that the bill and the journal can store."""
    if not isinstance(reading, Reading):
        return False
    registers = msgspec.structs.astuple(reading)
    if isinstance(reading.grant, GrantedPower):
        registers += msgspec.structs.astuple(reading.grant)
    # `grant` itself is no number: its fields were added above.
    counted = [each for each in registers if each is not msgspec.UNSET and each != reading.grant]
    return all(type(each) is int and 0 <= each <= QUANTITY_MAX for each in counted)
