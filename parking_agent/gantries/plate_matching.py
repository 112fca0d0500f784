"""Matches the plates that a gantry's camera reads with the payments of cars.

Either may come first. A plate waits for its payment on disk, and a payment for its plate in memory.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Collection
from contextlib import suppress

from ledger_core import UnavailableError
from ledger_core.units import S_PER_HOUR, US_PER_S
from parking_agent.drivers.plate_cameras import PlateCamera
from parking_agent.gantries.unpaid_crossings import (
    MATCH_US,
    PaidCrossing,
    PhonePayment,
    SeenCrossing,
    UnpaidCrossings,
)
from parking_agent.gate_view import UnmatchedPayment, UnpaidPlates
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.barriers import (
    CROSSINGS_NOT_SAVED,
    GANTRY_CAMERA_OFFLINE,
    UNMATCHED_TOLLS,
)
from tangleway.alerts.problem import Problem
from tangleway.basics.plate_text import in_latin, plate_letters
from tangleway.runtime import Clock, confirmed_us

POLL_INTERVAL_S = 0.5

SAME_CROSSING_US = 60 * US_PER_S
"""A plate that is read again so soon is the same crossing: cameras read it in many frames. [µs]"""

EXPIRY_INTERVAL_US = S_PER_HOUR * US_PER_S
"""How often old plates are deleted. [µs]"""

WAITING_MAX = 10_000
"""Length of each queue in memory: more than an hour of a full motorway."""

PLATE_LENGTH_MAX = 32
"""Length to which a camera's text is cut, with its spaces and dashes. [characters]"""


async def expire_plates(unpaid: UnpaidCrossings, clock: Clock) -> None:
    """Delete old plates until cancelled, for a gantry whose camera has been removed."""
    while unpaid.file.exists():
        if now_us := confirmed_us(clock):
            with suppress(UnavailableError):
                await asyncio.to_thread(unpaid.expire, now_us)
        await clock.sleep(EXPIRY_INTERVAL_US / US_PER_S if now_us else POLL_INTERVAL_S)


class PlateMatching:
    """Keeps the list of a gantry's unpaid crossings up to date.

    Args:
        is_free: Returns whether no vehicle owes a toll now.
    """

    def __init__(
        self,
        camera: PlateCamera,
        unpaid: UnpaidCrossings,
        *,
        clock: Clock,
        is_free: Callable[[], bool],
    ) -> None:
        self.camera = camera
        self._unpaid = unpaid
        self._clock = clock
        self._is_free = is_free
        self._read_us: dict[str, int] = {}
        """When each plate of the last minute was last read, by its letters."""
        self._seen: deque[SeenCrossing] = deque(maxlen=WAITING_MAX)
        self._paid: deque[PaidCrossing] = deque(maxlen=WAITING_MAX)
        self._unmatched: deque[PaidCrossing] = deque(maxlen=WAITING_MAX)
        """Payments whose plate the camera may still report."""
        self._by_phone: list[PhonePayment] = []
        self.unmatched_by_phone: list[UnmatchedPayment] = []
        """The payments by phone that have settled nothing so far."""
        self._expired_us: int | None = None
        """The confirmed time at which old plates were last deleted. [µs since 1970]"""
        self._file_fault: Problem | None = None
        self._lock = asyncio.Lock()

    @property
    def faults(self) -> Faults:
        """An alert about the camera and the file, if they do not work."""
        faults = Faults({"unpaid passages": self._file_fault})
        if not self.camera.is_online:
            faults.add("camera", GANTRY_CAMERA_OFFLINE())
        if count := len(self.unmatched_by_phone):
            payments = "1 payment settles" if count == 1 else f"{count} payments settle"
            faults.add("payments", UNMATCHED_TOLLS(payments=payments))
        return faults

    async def run(self) -> None:
        """Read the camera until cancelled."""
        while True:
            await self.save()
            await self._clock.sleep(POLL_INTERVAL_S)

    def add(self, paid: PaidCrossing | PhonePayment) -> None:
        """Add a payment; the next `save` deletes its plate."""
        if isinstance(paid, PhonePayment):
            self._by_phone.append(paid)
        else:
            self._paid.append(paid)

    async def save(self) -> None:
        """Write new plates and payments to the file; after a failure, keep them for next time."""
        async with self._lock:
            now_us = self._clock.now_us()
            self._read_camera(now_us)
            seen = list(self._seen)
            paid = list(self._paid)
            sure_us = confirmed_us(self._clock)
            last_us = self._expired_us
            is_expiry_due = last_us is None or abs(sure_us - last_us) >= EXPIRY_INTERVAL_US
            if not (seen or paid or self._by_phone or is_expiry_due):
                return

            self._seen.clear()
            self._paid.clear()
            try:
                if is_expiry_due:
                    await asyncio.to_thread(self._unpaid.expire, sure_us)
                    self._expired_us = sure_us
                unmatched = await asyncio.to_thread(self._unpaid.update, seen, paid)
            except UnavailableError as error:
                self._seen += seen
                self._paid += paid
                self._file_fault = CROSSINGS_NOT_SAVED.quoting(str(error))
            else:
                self._unmatched += unmatched
                self._file_fault = None
                if self._by_phone or self.unmatched_by_phone or is_expiry_due:
                    await self._settle_by_phone(now_us)

    async def _settle_by_phone(self, now_us: int) -> None:
        new = list(self._by_phone)
        try:
            unmatched = await asyncio.to_thread(self._unpaid.settle, new, now_us=now_us)
        except UnavailableError as error:
            self._file_fault = CROSSINGS_NOT_SAVED.quoting(str(error))
        else:
            self.unmatched_by_phone = unmatched
            del self._by_phone[: len(new)]

    async def dismiss(self, sessions: Collection[str]) -> int:
        """See `UnpaidCrossings.dismiss`."""
        async with self._lock:
            now_us = self._clock.now_us()
            count = await asyncio.to_thread(self._unpaid.dismiss, sessions)
            await self._settle_by_phone(now_us)
            return count

    async def remove(self, ids: Collection[str]) -> list[int]:
        """See `UnpaidCrossings.remove`."""
        async with self._lock:
            return await asyncio.to_thread(self._unpaid.remove, ids)

    async def unpaid_plates(self) -> UnpaidPlates | None:
        """Return the number and the latest times of the unpaid crossings; None if unknown."""
        async with self._lock:
            try:
                return await asyncio.to_thread(self._unpaid.summary)
            except UnavailableError:  # `save` reports that.
                return None

    def _read_camera(self, now_us: int) -> None:
        while self._unmatched and self._unmatched[0].at_us < now_us - MATCH_US:
            self._unmatched.popleft()
        since_us = now_us - SAME_CROSSING_US
        self._read_us = {key: at_us for key, at_us in self._read_us.items() if at_us > since_us}

        take_all = getattr(self.camera, "take_plates", lambda: [self.camera.take_plate()])
        for text in take_all():
            plate = "".join(filter(str.isprintable, " ".join(text.split())))[:PLATE_LENGTH_MAX]
            letters = plate_letters(in_latin(plate))
            if letters and letters not in self._read_us and not self._is_free():
                self._add_seen(SeenCrossing(now_us, plate))
            self._read_us[letters] = now_us

    def _add_seen(self, seen: SeenCrossing) -> None:
        if paid := next((each for each in self._unmatched if each.covers(seen)), None):
            self._unmatched.remove(paid)
        else:
            self._seen.append(seen)
