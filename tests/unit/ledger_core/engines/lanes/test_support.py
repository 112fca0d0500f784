"""What the machine has for lanes."""

import os

import pytest
from numba.core.registry import cpu_target

from ledger_core.engines.lanes.instruction_sets import INSTRUCTION_SETS, can_run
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


@pytest.mark.parametrize(
    ("target", "has_neon"),
    [("arm64-apple-darwin24", True), ("aarch64-linux-gnu", True), ("x86_64-apple-darwin", False)],
)
def test_64_bit_arm_has_neon_even_if_llvm_lists_no_features(target, has_neon, monkeypatch) -> None:
    codegen = type(cpu_target.target_context.codegen())
    monkeypatch.setattr(codegen, "magic_tuple", lambda _: (target, "generic", ""))
    usable = [each.name for each in INSTRUCTION_SETS if can_run(each)]
    assert usable == (["neon"] if has_neon else [])
