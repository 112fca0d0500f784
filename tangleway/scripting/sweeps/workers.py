"""Distributes the cases of a sweep over local processes, or over the caller's executor."""

import os
import signal
from collections import Counter, deque
from collections.abc import Callable, Iterable
from concurrent.futures import FIRST_COMPLETED, BrokenExecutor, Executor, Future, wait
from contextlib import suppress
from multiprocessing import resource_tracker
from typing import Any

import loky

from scenarios.simulation.seeds import end_with
from tangleway.scripting.sweeps.case import CaseResult, run_case, unpacked

ATTEMPTS_MAX = 2
"""A case whose process dies gets a second one, because the cause may lie outside of the case."""

PROGRESS_INTERVAL_S = 0.5

PROCESS_DIED = "its process died twice: look for a crash, or a lack of memory"


class CaseRunner:
    """Runs packed cases, and collects their outcomes.

    Args:
        on_progress: Called regularly, with the number of cases finished since the last call.
    """

    def __init__(
        self, study: bytes, cases: Iterable[bytes], on_progress: Callable[[int], object]
    ) -> None:
        self._study = study
        self._on_progress = on_progress
        self.unfinished = dict(enumerate(cases))
        self.outcomes: dict[int, CaseResult] = {}

    def run_here(self) -> None:
        """Run the cases in this process."""
        for number, case in list(self.unfinished.items()):
            try:
                outcome = unpacked(run_case(self._study, case))
            except Exception as error:  # noqa: BLE001 (reported to the caller)
                outcome = CaseResult.of_error(error)
            self._finish(number, outcome)

    def run_on(self, executor: Executor) -> None:
        """Run the cases on an executor. If it breaks, the rest stays `unfinished`."""
        running: dict[Future[bytes], int] = {}
        try:
            with suppress(BrokenExecutor):
                for number, case in self.unfinished.items():
                    running[executor.submit(run_case, self._study, case)] = number
            while running:
                for future in self._wait(running):
                    with suppress(BrokenExecutor):
                        self._finish(running.pop(future), _outcome_of(future))
        finally:
            for future in running:
                future.cancel()

    def run_in_processes(self, count: int | None) -> None:
        """Run the cases in new processes, by default one for each core that may be used."""
        waiting, deaths = deque(self.unfinished), Counter[int]()
        workers = [_Worker() for _ in range(min(count or loky.cpu_count(), len(waiting)))]
        idle = list(workers)
        running: dict[Future[bytes], tuple[int, _Worker]] = {}
        try:
            while waiting or running:
                while waiting and idle:
                    number, worker = waiting.popleft(), idle.pop()
                    running[worker.submit(self._study, self.unfinished[number])] = number, worker
                for future in self._wait(running):
                    number, worker = running.pop(future)
                    idle.append(worker)
                    try:
                        self._finish(number, _outcome_of(future))
                    except BrokenExecutor as error:
                        deaths[number] += 1
                        if deaths[number] < ATTEMPTS_MAX:
                            waiting.append(number)
                        else:
                            self._finish(
                                number, CaseResult(error=PROCESS_DIED, traceback=str(error))
                            )
        finally:
            for worker in workers:
                worker.close(kill=bool(self.unfinished))

    def _wait(self, running: Iterable[Future[bytes]]) -> set[Future[bytes]]:
        self._on_progress(0)
        done, others = wait(running, PROGRESS_INTERVAL_S, FIRST_COMPLETED)
        # `wait` overlooks the futures that an executor cancels when it shuts down.
        return done or {future for future in others if future.cancelled()}

    def _finish(self, number: int, outcome: CaseResult) -> None:
        self.outcomes[number] = outcome
        del self.unfinished[number]
        self._on_progress(1)


class _Worker:
    """A pool of one process: in a larger pool, one death would fail all running cases."""

    def __init__(self) -> None:
        self._pool: Any = None

    def submit(self, study: bytes, case: bytes) -> Future[bytes]:
        """Start a case, in a new process if there is no living one."""
        if self._pool is not None:
            with suppress(BrokenExecutor):
                return self._submit(study, case)
            self.close(kill=True)

        # The process inherits the blocked signal, so only the caller handles Ctrl+C. Starting a
        # resource tracker unblocks it, which is why Python's and loky's are started first.
        resource_tracker.ensure_running()
        self._pool = loky.ProcessPoolExecutor(1, initializer=end_with, initargs=(os.getpid(),))
        earlier = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            return self._submit(study, case)
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, earlier)

    def close(self, *, kill: bool) -> None:
        if self._pool is not None:
            self._pool.shutdown(kill_workers=kill)

    def _submit(self, study: bytes, case: bytes) -> Future[bytes]:
        future: Future[bytes] = self._pool.submit(run_case, study, case)
        return future


def _outcome_of(future: Future[bytes]) -> CaseResult:
    try:
        outcome: CaseResult = unpacked(future.result())
    except BrokenExecutor:
        raise
    except Exception as error:  # noqa: BLE001 (such as Dask's KilledWorker)
        return CaseResult.of_error(error)
    return outcome
