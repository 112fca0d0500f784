"""Workers that play seeds."""

import os

from scenarios.schema.loading import find_scenario
from scenarios.simulation.seeds import Worker


def test_an_interrupt_is_not_for_workers() -> None:
    """A terminal sends Ctrl+C to the whole group: workers would print a stack trace each."""
    worker = Worker(find_scenario("one_charge"))
    try:
        assert os.getpgid(worker._process.pid) != os.getpgrp()
    finally:
        worker.close()
