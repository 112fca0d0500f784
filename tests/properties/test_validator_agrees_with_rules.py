"""NumPy, kernels and the path for small batches give every record the verdict of the rules."""

from collections.abc import Iterator
from dataclasses import dataclass, field

import numpy as np
import pytest
from hypothesis import given, settings, strategies as st

from ledger_core import (
    Ledger,
    PlainLedger,
    Records,
    Verdict,
    apply_one,
    record_ids,
    signed_parts,
    verify_batch,
)
from ledger_core.engines.numpy_judging import NumpyJudging
from ledger_core.units import US_PER_S
from tests.properties.ledger_author import (
    GENESIS,
    PRELUDE,
    START_US,
    STEPS,
    SUPPLY,
    TARGETS,
    Author,
    Step,
    as_batch,
)
from tests.properties.memory_archive import MemoryArchive
from tests.support.ledger.compiled_kernels import compiled_kernels

EXAMPLES = 6 * settings().max_examples
"""Some 5 s with the everyday profile, half an hour with HYPOTHESIS_PROFILE=night."""


BATCHES = st.lists(
    st.tuples(
        st.sampled_from([0, 0, 1, 3, 50]),
        st.lists(STEPS, max_size=5) | st.lists(STEPS, min_size=15, max_size=30),
    ),
    min_size=1,
    max_size=5,
)
"""Each batch with the time since the one before. [s]"""


@dataclass
class Twins:
    """Hold all implementations and a ledger that chooses one by a batch's size."""

    window: int
    closed_holds: int
    with_archive: bool
    archive: MemoryArchive = field(default_factory=MemoryArchive)

    def __post_init__(self) -> None:
        archive = self.archive if self.with_archive else None
        limits = {"window": self.window, "closed_holds": self.closed_holds}
        self.state = PlainLedger(GENESIS, archive=archive, **limits)
        self.ledgers = [
            Ledger(GENESIS, archive=archive, judging=judging, **limits)
            for judging in (NumpyJudging(), compiled_kernels(), None)
        ]
        self.author = Author(self.state)
        self.archive.file(self.state.genesis_id, 0)

    def apply(self, steps: list[Step], at: int, *, verified: bool) -> None:
        """Apply one batch to each and compare everything that can be seen from outside."""
        self.author.begin_batch()
        records, verdicts, accepted = [], [], []
        for record in self._submitted(steps, at):
            records.append(record)
            verdicts.append(apply_one(self.state, record, at))
            if verdicts[-1] == Verdict.ACCEPTED:
                self.author.accept(record)
                accepted.append((record_ids(record).tobytes(), self.state.size - 1))
        batch = as_batch(records)
        for ledger in self.ledgers:
            codes = ledger.apply(batch, at=at, verified=_verify(batch) if verified else None)
            assert [Verdict(code) for code in codes] == verdicts
            self.compare(ledger)
        for record_id, position in accepted:
            self.archive.file(record_id, position)

    def _submitted(self, steps: list[Step], at: int) -> Iterator[Records]:
        """Write records and yield them in the order in which they are submitted."""
        written: list[Records] = []
        for step in steps:
            written.append(self.author.write(step, at))
            if not step.late:
                yield from reversed(written)
                written.clear()
        yield from reversed(written)

    def compare(self, ledger: Ledger) -> None:
        """Compare the whole visible state of a ledger with that of the rules."""
        state = self.state
        for key in TARGETS:
            assert ledger.balance(key) == state.balance(key)
            assert ledger.next_sequence(key) == state.next_sequence(key)
            assert ledger.has_account(key) == state.has_account(key)
        for record_id in self.author.ids:
            assert ledger.hold(record_id) == state.hold(record_id)
            assert ledger.position(record_id) == state.position(record_id)
        assert ledger.size == state.size
        assert ledger.balances_total == state.balances_total
        assert ledger.holds_total == state.holds_total
        assert ledger.balances_total + ledger.holds_total == SUPPLY


def _verify(records: Records) -> np.ndarray[tuple[int], np.dtype[np.bool_]]:
    return verify_batch(records["issuer"], signed_parts(records), records["signature"])


CASES = {
    "batches": BATCHES,
    "window": st.sampled_from([1, 2, 3, 5, 8, 20, 1000, 1000]),
    "closed_holds": st.sampled_from([1, 2, 1000]),
    "with_archive": st.sampled_from([True, True, False]),
    "verified": st.booleans(),
    "funded": st.sampled_from([True, True, False]),
}


@given(**CASES)
def test_fast_validators_give_the_same_verdicts_and_state_as_the_reference_rules(**case):
    """Whatever batches come, verdicts, accounts, holds, positions and supply are the same."""
    check_same(**case)


@pytest.mark.slow
@pytest.mark.timeout(600 + EXAMPLES // 10)
@settings(max_examples=EXAMPLES)
@given(**CASES)
def test_fast_validators_match_the_reference_rules_over_many_more_examples(**case):
    check_same(**case)


def check_same(
    *,
    batches: list[tuple[int, list[Step]]],
    window: int,
    closed_holds: int,
    with_archive: bool,
    verified: bool,
    funded: bool,
) -> None:
    """Let both judge batches, one after the other."""
    twins = Twins(window, closed_holds, with_archive)
    at = START_US
    if funded:
        twins.apply(PRELUDE, at, verified=verified)
    for seconds, steps in batches:
        at += seconds * US_PER_S
        twins.apply(steps, at, verified=verified)
