"""Keeps a simulated clock from running away while a thread works.

Minutes of a scenario pass in a few milliseconds, which a thread on a busy machine needs to start.
"""

import asyncio
from contextlib import contextmanager

THREAD_PATIENCE_S = 5.0
"""A thread that takes longer may be waiting for the simulated clock, which then goes on."""


class Threads:
    """The work that the running event loop has handed to threads."""

    def __init__(self):
        self._jobs = set()

    @contextmanager
    def watching(self):
        """Record the work that begins during a block."""
        loop = asyncio.get_running_loop()
        if "run_in_executor" in vars(loop):  # Another block is watching.
            yield
            return

        def run_in_executor(*call):
            job = type(loop).run_in_executor(loop, *call)
            self._jobs.add(job)
            job.add_done_callback(self._jobs.discard)
            return job

        loop.run_in_executor = run_in_executor
        try:
            yield
        finally:
            del loop.run_in_executor

    async def finish(self):
        """Wait for the work that has begun so far."""
        if self._jobs:
            jobs = {*self._jobs}
            self._jobs.clear()
            await asyncio.wait(jobs, timeout=THREAD_PATIENCE_S)
