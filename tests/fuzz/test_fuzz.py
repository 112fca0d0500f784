"""Every decoder, fuzzed: a bounded sample here, a million inputs by `tests.fuzz.campaign`."""

import re
import sys
from pathlib import Path
from types import FrameType

import pytest

from tests.fuzz.campaign import GROWTH_MAX, all_targets, fuzz
from tests.fuzz.mutation import SIZE_MAX, Mutator
from tests.fuzz.target import ALLOWED, Target, tried

ROOT = Path(__file__).parents[2]
PACKAGES = (
    "ledger_core", "tangleway", "vehicle_agent", "charger_agent", "parking_agent", "scenarios",
)  # fmt: skip
PARSER = re.compile(r"^ *def ((?:parse|decode|unseal)(?:_(?!own)\w+)?)\(", re.MULTILINE)
"""Names of functions that read what others wrote; `unseal_own` is for what was sealed here."""

SAMPLE = 6_000
"""Inputs in the usual tests: some seconds."""


def failures(folder: Path, *, inputs: int, seed: int) -> list[str]:
    """Return what was wrong, a line each."""
    report = fuzz(all_targets(folder), inputs=inputs, seed=seed)
    assert report.inputs == inputs
    found = [f"{name}: {wrong} {data[:60]!r}" for name, data, wrong in report.failures]
    if report.growth > GROWTH_MAX:
        found.append(f"memory grew by {report.growth} bytes")
    return found


def test_every_decoder_accepts_its_valid_seed_samples(tmp_path: Path) -> None:
    """So the fuzzed inputs are close to valid ones."""
    for target in all_targets(tmp_path):
        for sample in target.samples:
            try:
                target.read(sample)
            except ALLOWED as error:
                pytest.fail(f"{target.name}: {error}")


def test_every_parser_function_is_reached_by_a_fuzz_target(tmp_path: Path) -> None:
    """That is every function called parse, decode or unseal."""
    wanted = {
        (str(path), name)
        for package in PACKAGES
        for path in (ROOT / package).rglob("*.py")
        for name in PARSER.findall(path.read_text("utf-8"))
    }
    entered = set()

    def note(frame: FrameType, event: str, _: object) -> None:
        if event == "call":
            entered.add((frame.f_code.co_filename, frame.f_code.co_name))

    targets = all_targets(tmp_path)
    sys.setprofile(note)
    try:
        for target in targets:
            for sample in target.samples[:1]:
                target.read(sample)
    finally:
        sys.setprofile(None)
    assert wanted - entered == set()


def test_fuzzed_decoders_raise_only_expected_errors(tmp_path: Path) -> None:
    """They also stay within their time and memory limits."""
    assert failures(tmp_path, inputs=SAMPLE, seed=1) == []


def test_same_seed_generates_the_same_fuzz_inputs() -> None:
    """A seed gives the same inputs every time, none of them too large."""
    samples = [b'{"a": [1, 2]}', bytes(300)]

    def made(seed: int) -> list[bytes]:
        mutator = Mutator(seed)
        return [mutator.mutated(samples) for _ in range(300)]

    assert made(7) == made(7) != made(8)
    assert max(map(len, made(7))) <= SIZE_MAX
    assert sum(data in samples for data in made(7)) < 30


def test_fuzzer_reports_a_decoder_that_leaks_an_unexpected_exception() -> None:

    def careless(data: bytes) -> str:
        return data.decode()

    target = Target(name="careless", read=careless, samples=[b"hello"])
    report = fuzz([target], inputs=500, seed=1)
    assert report.failures
    assert report.failures[0][2].startswith("UnicodeDecodeError")
    assert tried(target, b"fine").error is None
