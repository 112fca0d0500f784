"""Repeats a free action up to a thousand times: with one key, and with a new key each time.

A *key* stands for whatever is free and tells strangers apart at a door: an account, a connection,
an address or a card. Where a row's number is above a thousand, its test lowers it.
"""

from hashlib import sha256
from typing import NamedTuple

import pytest

from ledger_core import KeyPair
from tangleway.basics.limits import Limit

THOUSAND = 1_000

CHEAP_FROM = 50
"""An action that every check repeats less often is costly, such as a whole visit."""

TESTED: set[Limit] = set()
"""The rows that the imported modules test."""


class Flood(NamedTuple):
    """How often an action is repeated, and by how many keys."""

    times: int
    keys: int

    def owners(self) -> list[int]:
        """Return the number of the key for each repetition."""
        return [each % self.keys for each in range(self.times)]


def key(number: int) -> KeyPair:
    return KeyPair.from_seed(sha256(b"stranger %d" % number).digest())


def repeated(*rows: Limit, short: int = THOUSAND):
    """Mark a test of these rows, and give it each `flood`.

    Args:
        short: The number of repetitions in every check. `make long` plays a thousand, or five
            times as many if the action is costly.
    """
    TESTED.update(rows)
    floods = [
        pytest.param(
            Flood(times, keys),
            id=f"{times} times, {keys} keys",
            marks=[pytest.mark.slow] if times > short else [],
        )
        for times in sorted({short, THOUSAND if short >= CHEAP_FROM else 5 * short})
        for keys in (1, times)
    ]
    return pytest.mark.parametrize("flood", floods)
