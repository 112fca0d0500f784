"""Whole signatures by the instructions of other processors, as far as this one can stand in."""

import os
import subprocess
import sys

import pytest

from ledger_core.engines.lanes.instruction_sets import FORCED, INSTRUCTION_SETS
from ledger_core.engines.lanes.layout import INSTRUCTIONS

OTHERS = [known.name for known in INSTRUCTION_SETS if known.name != INSTRUCTIONS.name]


@pytest.mark.slow
@pytest.mark.parametrize("instructions", OTHERS)
def test_verifier_matches_libsodium_on_other_cpu_instruction_sets(instructions: str) -> None:
    """As many lanes, limbs and digits as there, good and bad signatures, keys new and known."""
    command = [sys.executable, "-m", "tests.unit.ledger_core.engines.lanes.differential", "9000"]
    environment = {**os.environ, FORCED: instructions}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.startswith(f"{instructions}: 9,")
