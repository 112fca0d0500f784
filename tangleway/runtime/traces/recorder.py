"""Collects the entries of a seller's traces, and writes them in batches from another thread."""

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path

import structlog
from structlog.typing import FilteringBoundLogger

from tangleway.basics.daemon_executor import SerialDaemonExecutor
from tangleway.runtime.clock import Clock
from tangleway.runtime.tasks import end_tasks
from tangleway.runtime.traces.files import (
    TraceEntry,
    TraceKind,
    append_entries,
    delete_oldest,
    device_folder,
    latest_entries,
    traced_devices,
)
from tangleway.settings.secret_texts import SecretMask

WRITE_INTERVAL_S = 1.0
"""Interval between two batches. A batch has all devices with news, and one device with only routine
entries such as meter values, so that a large site writes few pages. [real s]"""

CLOSE_TIMEOUT_S = 2.0
"""How long a seller that stops waits for the last batch. [real s]"""

WAITING_SIZE_MAX = 500_000
"""How much of a device's entries may wait in memory; the oldest are dropped. [characters]"""

ENTRY_OVERHEAD = 100
"""What an entry counts in addition to its text. [characters]"""

TEXT_LENGTH_MAX = 1_000
"""Length to which an entry is cut, unless it is a frame. [characters]"""

LATEST_SHOWN = 300
"""Number of entries that staff see if they name no period."""

STARTED = "the site has started"
STOPPED = "the site has stopped"

FrameMask = Callable[[Sequence[str], SecretMask], list[str]]
"""Returns frames without their secret fields, and lets the mask learn those."""


class DeviceTrace:
    """The entries of one device that are not on disk yet.

    Args:
        now_us: Returns the time. [µs since 1970]
        secrets: The secrets in the seller's settings.
    """

    def __init__(self, now_us: Callable[[], int], secrets: Iterable[str] = ()) -> None:
        self._now_us = now_us
        self._mask = SecretMask(secrets)
        self._waiting: deque[TraceEntry] = deque()
        self._size = 0
        self.mask_frames: FrameMask = lambda frames, _: list(frames)
        """The mask for the device's protocol, which its driver sets."""
        self.has_news = False
        """Whether an entry waits that is more than routine."""
        self.dropped = 0
        """The number of entries that were lost since the last batch on disk."""

    @property
    def waits_since_us(self) -> int | None:
        """The time of the oldest waiting entry; None if there is none. [µs since 1970]"""
        return self._waiting[0].at_us if self._waiting else None

    def add(self, kind: TraceKind, text: str, *, is_routine: bool = False) -> None:
        """Record an entry, which may still contain secrets."""
        self._waiting.append(TraceEntry(self._now_us(), kind, text))
        self._size += len(text) + ENTRY_OVERHEAD
        self.has_news = self.has_news or not is_routine
        while self._size > WAITING_SIZE_MAX:
            self._size -= len(self._waiting.popleft().text) + ENTRY_OVERHEAD
            self.dropped += 1

    def take(self) -> list[TraceEntry]:
        """Remove the waiting entries, and return them unmasked."""
        entries = list(self._waiting)
        self._waiting.clear()
        self._size = 0
        self.has_news = False
        return entries

    def latest(self) -> list[TraceEntry]:
        """Return the latest waiting entries, masked."""
        return self.masked(list(self._waiting))[-LATEST_SHOWN:]

    def masked(self, entries: Sequence[TraceEntry]) -> list[TraceEntry]:
        """Return entries without secrets, also without those that earlier entries have shown."""
        frames = [each.text for each in entries if each.kind.is_frame]
        masked_frames = iter(self.mask_frames(frames, self._mask))

        def masked_text(entry: TraceEntry) -> str:
            if entry.kind.is_frame:
                return self._mask.without_known(next(masked_frames))
            encodable = entry.text.encode(errors="replace").decode()
            return self._mask.masked(encodable)[:TEXT_LENGTH_MAX]

        return [TraceEntry(each.at_us, each.kind, masked_text(each)) for each in entries]


class TraceRecorder:
    """The traces of one seller's devices.

    Args:
        folder: Where they are written.
        size_max: The limit for each device's files; 0 to delete them, and keep only the latest
            entries, in memory. [bytes]
        secrets: The secrets in the seller's settings.
    """

    def __init__(
        self,
        clock: Clock,
        folder: Path,
        *,
        size_max: int,
        secrets: Iterable[str] = (),
        log: FilteringBoundLogger | None = None,
    ) -> None:
        self._clock = clock
        self._folder = folder
        self._size_max = size_max
        self._secrets = tuple(secrets)
        self._log = log or structlog.get_logger()
        self._devices: dict[str, DeviceTrace] = {}
        self._writer = SerialDaemonExecutor()
        self._is_failing = False

    def device(self, name: str) -> DeviceTrace:
        """Return the trace of a device, which has a name like `station CP1` or `barrier exit`."""
        if name not in self._devices:
            self._devices[name] = DeviceTrace(self._clock.now_us, self._secrets)
            self._devices[name].add(TraceKind.EVENT, STARTED)
        return self._devices[name]

    @contextlib.asynccontextmanager
    async def writing(self) -> AsyncIterator[None]:
        """Write the traces during a `with` block, and the rest at its end."""
        task = asyncio.create_task(self._keep_writing())
        try:
            yield
        finally:
            await end_tasks(task)
            for each in self._devices.values():
                each.add(TraceKind.EVENT, STOPPED)
            with contextlib.suppress(TimeoutError):
                async with self._clock.timeout(CLOSE_TIMEOUT_S):
                    await self.write()

    async def write(self, names: Iterable[str] | None = None) -> None:
        """Write the waiting entries of some devices, by default of all."""
        if not self._size_max:
            return
        batches = [
            (self._devices[name], device_folder(self._folder, name), self._devices[name].take())
            for name in (self._devices if names is None else names)
            if self._devices[name].waits_since_us is not None
        ]
        if batches:  # A cancelled call would be skipped, and its entries lost.
            await asyncio.shield(asyncio.wrap_future(self._writer.submit(self._append, batches)))

    async def latest(self, name: str) -> list[TraceEntry]:
        """Return a device's latest entries, masked and oldest first."""
        trace = self.device(name)
        if not self._size_max:
            return trace.latest()
        await self.write([name])
        folder = device_folder(self._folder, name)
        with contextlib.suppress(OSError):
            reading = self._writer.submit(latest_entries, folder, LATEST_SHOWN)
            return await asyncio.wrap_future(reading)
        return []

    async def _keep_writing(self) -> None:
        await asyncio.wrap_future(self._writer.submit(self._apply_limit))
        while self._size_max:
            await self._clock.sleep(WRITE_INTERVAL_S)
            due = [name for name, each in self._devices.items() if each.has_news]
            routine = [
                (since_us, name)
                for name, each in self._devices.items()
                if not each.has_news and (since_us := each.waits_since_us) is not None
            ]
            if routine:
                due.append(min(routine)[1])
            await self.write(due)

    # These run in the writer's thread.

    def _apply_limit(self) -> None:
        """Delete what exceeds the limit, which the owner may have lowered."""
        with contextlib.suppress(OSError):
            for folder in traced_devices(self._folder).values():
                delete_oldest(folder, size_max=self._size_max)

    def _append(self, batches: list[tuple[DeviceTrace, Path, list[TraceEntry]]]) -> None:
        for trace, folder, entries in batches:
            dropped = trace.dropped
            gap = TraceEntry(entries[0].at_us, TraceKind.EVENT, f"{dropped} entries were dropped")
            try:
                masked = trace.masked(entries)
                append_entries(
                    folder, [gap, *masked] if dropped else masked, size_max=self._size_max
                )
            except Exception as error:  # noqa: BLE001 (no trace is worth a sale)
                trace.dropped += len(entries)
                self._report(error)
            else:
                trace.dropped -= dropped
                self._is_failing = False

    def _report(self, error: Exception) -> None:
        if not self._is_failing:
            with contextlib.suppress(OSError):  # The log is usually on the same disk.
                self._log.warning("traces are being dropped: check the disk", reason=str(error))
        self._is_failing = True
