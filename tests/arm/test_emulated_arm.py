"""Tangleway gives the same results on a 64-bit ARM processor, such as a Raspberry Pi's.

`make arm` installs a Python for ARM, and runs these tests with it under QEMU.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tangleway.cli.example import examples_folder
from tests.integration.support.whole_site import owner_in
from tests.support.project import ON_CI, ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1_200)]

ARM_PYTHON = os.environ.get("ARM_PYTHON", "")

ENGINE_TESTS = (
    "tests/unit/ledger_core/engines/lanes/test_verdicts.py",
    "tests/unit/ledger_core/engines/test_judging.py",
    "tests/unit/ledger_core/test_signatures.py",
)


@pytest.fixture(autouse=True)
def needs_arm(monkeypatch):
    if not ARM_PYTHON:
        (pytest.fail if ON_CI else pytest.skip)("ARM_PYTHON is not set: run `make arm`")
    monkeypatch.delenv("TANGLEWAY_LANES", raising=False)


def output(python: str, *words: object, folder: Path = ROOT) -> str:
    command = [python, *map(str, words)]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_engines_give_the_verdicts_of_libsodium_and_the_rules_on_arm():
    # The tests of the vector engine would be skipped if it could not run, so this comes first.
    compared = output(ARM_PYTHON, "-m", "tests.unit.ledger_core.engines.lanes.differential", 9000)
    assert compared.startswith("neon: 9,")

    options = ("-q", "-p", "no:cacheprovider")
    print(compared, output(ARM_PYTHON, "-m", "pytest", *options, *ENGINE_TESTS))  # noqa: T201


def test_simulation_on_arm_gives_the_same_digests_as_here(tmp_path):
    words = ("-m", "tangleway", "simulate", examples_folder() / "scenarios/town.toml", "--json=-")
    here, on_arm = (
        json.loads(output(python, *words, folder=tmp_path))["digests"]
        for python in (sys.executable, ARM_PYTHON)
    )
    assert here
    assert on_arm == here


def test_site_on_arm_sells_a_charge(tmp_path):
    with owner_in(tmp_path) as owner:
        owner.python = ARM_PYTHON
        owner.create()
        owner.start()
        assert Path(f"/proc/{owner.process.pid}/exe").resolve().name == "qemu-aarch64"

        [sale] = owner.charge()

        assert float(sale["EUR"]) > 0
        owner.until_books_agree()
        assert owner.stop() == 0
