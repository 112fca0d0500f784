"""Distributes the cases of a sweep over local processes, or over the caller's executor.

A case is copied only when it is about to run, so those that wait take no memory.

A large table is sent to each process once. Cases that the caller's executor does not run, because
it broke or was closed, run locally.
"""

from collections import Counter, deque
from collections.abc import Callable, Hashable, Iterable
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Executor, Future, wait

import loky

from tangleway.scripting.sweeps.case import (
    RESEND_WITH_ALL_PARTS,
    CaseResult,
    PackedCase,
    Study,
    run_case,
    unpacked,
)
from tangleway.scripting.sweeps.grid import Grid
from tangleway.scripting.sweeps.module_state import ModuleReport
from tangleway.scripting.sweeps.packing import CasePacker
from tangleway.scripting.sweeps.workers import SweepWorker, close_idle_workers

ATTEMPTS_MAX = 2
"""A case whose process dies gets a second one, because the cause may lie outside of the case."""

SAME_MISTAKES_MAX = 4
"""A sweep ends if its first results are this many equal mistakes, from both ends of the grid."""

QUEUED_CASES_MAX = 1_000
QUEUED_BYTES_MAX = 8_000_000
"""An executor gets more cases than it has workers only within these limits."""

PROGRESS_INTERVAL_S = 0.5

PROCESS_DIED = "its process died twice: look for a crash, or a lack of memory"


class CaseRunner:
    """Runs the cases of a grid, and collects their outcomes.

    Args:
        on_progress: Called regularly, with the number of cases finished since the last call.
    """

    def __init__(self, study: Study, grid: Grid, on_progress: Callable[[int], object]) -> None:
        self._grid = grid
        self._on_progress = on_progress
        self._packer = CasePacker(study, grid)
        self._incomplete: set[int] = set()  # Their processes have lacked a part.
        self._unstarted = range(len(grid))
        self._returned: deque[int] = deque()
        self._mistake: str | None = ""  # The error of all cases so far; None if there is none.
        self.outcomes: dict[int, CaseResult] = {}
        self.module_reports: set[ModuleReport] = set()

    @property
    def has_generator(self) -> bool:
        """Whether a random generator was copied into the cases."""
        return self._packer.has_generator

    @property
    def is_given_up(self) -> bool:
        """Whether the cases so far show that the argument `rows` is wrong."""
        is_repeated = len(self.outcomes) >= SAME_MISTAKES_MAX
        return bool(self._mistake) and is_repeated and len(self._grid) - 1 in self.outcomes

    @property
    def waiting(self) -> int:
        """The number of cases that still have to be started."""
        return 0 if self.is_given_up else len(self._unstarted) + len(self._returned)

    def run_here(self) -> None:
        """Run the waiting cases in this process."""
        while self.waiting:
            number = self._take()
            self._finish(number, _outcome_of(run_case(self._packer.packed(number))))

    def run_on(self, executor: Executor, workers: int) -> str:
        """Run the cases on an executor. Return why some are still waiting, if any are.

        Args:
            workers: How many cases it can run at once.
        """
        running: dict[Future[bytes], tuple[int, PackedCase]] = {}
        lost: list[int] = []
        reason = ""
        is_open = True
        try:
            while (running or (is_open and self.waiting)) and not self.is_given_up:
                while is_open and self.waiting and self._has_room(running.values(), workers):
                    case = self._packed(number := self._take(), id(executor))
                    try:
                        running[executor.submit(run_case, case)] = number, case
                    except Exception as error:  # noqa: BLE001 (each executor has its own)
                        lost.append(number)
                        reason = reason or type(error).__name__
                        is_open = False
                for future in self._wait(running):
                    number, case = running.pop(future)
                    try:
                        result = future.result()
                    except Exception as error:  # noqa: BLE001 (the same)
                        lost.append(number)
                        reason = reason or type(error).__name__
                    else:
                        self._receive(number, case, result, sender=id(executor))
        finally:
            for future in running:
                future.cancel()
        self._returned += lost
        return reason

    def run_in_processes(self, count: int | None) -> None:
        """Run the waiting cases in other processes, by default one for each usable core."""
        idle = [SweepWorker.take() for _ in range(min(count or loky.cpu_count(), self.waiting))]
        workers = list(idle)
        deaths = Counter[int]()
        running: dict[Future[bytes], tuple[int, PackedCase, SweepWorker]] = {}
        try:
            while (self.waiting or running) and not self.is_given_up:
                while self.waiting and idle:
                    case = self._packed(number := self._take(), worker := idle.pop())
                    running[worker.submit(run_case, case)] = number, case, worker
                for future in self._wait(running):
                    number, case, worker = running.pop(future)
                    idle.append(worker)
                    try:
                        self._receive(number, case, future.result(), sender=worker)
                    except BrokenExecutor as error:
                        deaths[number] += 1
                        if deaths[number] < ATTEMPTS_MAX:
                            self._returned.append(number)
                        else:
                            died = CaseResult(error=PROCESS_DIED, traceback=str(error))
                            self._finish(number, died)
            for worker in idle:
                worker.release()
                workers.remove(worker)
        except KeyboardInterrupt:
            close_idle_workers()
            raise
        finally:
            for worker in workers:
                worker.close()

    def _take(self) -> int:
        """Return the next case; after nothing but mistakes, from the other end of the grid."""
        if self._returned:
            return self._returned.popleft()
        cases = self._unstarted
        number, self._unstarted = (
            (cases[-1], cases[:-1]) if self._mistake else (cases[0], cases[1:])
        )
        return number

    def _packed(self, number: int, receiver: Hashable) -> PackedCase:
        needs_all = number in self._incomplete
        return self._packer.packed(number, receiver=None if needs_all else receiver)

    def _receive(self, number: int, case: PackedCase, result: bytes, *, sender: Hashable) -> None:
        """Take a result. An executor has many processes, and a worker may have a new one."""
        if result == RESEND_WITH_ALL_PARTS:
            self._incomplete.add(number)
            self._returned.append(number)
            return
        outcome = _outcome_of(result)
        if outcome.modules:  # It has run in another process.
            self._packer.record_receipt(case, sender)
        self._finish(number, outcome)

    def _has_room(self, running: Iterable[tuple[int, PackedCase]], workers: int) -> bool:
        """Return whether an executor gets another case. Until one has worked, none queues up."""
        sizes = [sum(len(part.data) for part in case.parts) for _, case in running]
        is_small = len(sizes) < QUEUED_CASES_MAX and sum(sizes) < QUEUED_BYTES_MAX
        return len(sizes) < workers or (self._mistake is None and is_small)

    def _wait(self, running: Iterable[Future[bytes]]) -> set[Future[bytes]]:
        self._on_progress(0)
        done, others = wait(running, PROGRESS_INTERVAL_S, FIRST_COMPLETED)
        # `wait` overlooks the futures that an executor cancels when it shuts down.
        return done or {future for future in others if future.cancelled()}

    def _finish(self, number: int, outcome: CaseResult) -> None:
        is_same = outcome.is_rows_mistake and self._mistake in {"", outcome.error}
        self._mistake = outcome.error if is_same else None
        if outcome.modules:
            self.module_reports.add(outcome.modules)
        self.outcomes[number] = outcome._replace(modules=None)
        self._on_progress(1)


def _outcome_of(result: bytes) -> CaseResult:
    try:
        outcome: CaseResult = unpacked(result)
    except Exception as error:  # noqa: BLE001 (the rows may hold the user's own objects)
        return CaseResult.of_error(error)
    return outcome
