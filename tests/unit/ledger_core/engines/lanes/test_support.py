"""What the machine has for lanes."""

import os

import pytest

from ledger_core.engines.lanes.support import usable_cores

pytestmark = pytest.mark.heavy  # compiled lanes


@pytest.mark.skipif(not hasattr(os, "sched_setaffinity"), reason="cores can not be chosen here")
def test_usable_core_count_respects_cpu_affinity() -> None:
    before = os.sched_getaffinity(0)
    assert usable_cores() == len(before)
    os.sched_setaffinity(0, {min(before)})
    try:
        assert usable_cores() == 1
    finally:
        os.sched_setaffinity(0, before)
