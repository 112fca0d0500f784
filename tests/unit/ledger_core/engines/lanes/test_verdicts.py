"""Lanes give libsodium's verdict on every input, whether a key is new, known or in between."""

from collections.abc import Callable, Iterator
from random import Random
from typing import Any

import numpy as np
import pytest

from ledger_core.engines.lanes.combs import build_combs
from ledger_core.engines.lanes.curve import BASE, ORDER, add, encode, times
from ledger_core.engines.lanes.directory import assign_slots
from ledger_core.engines.lanes.layout import CHUNK
from ledger_core.engines.lanes.self_test import check_lanes
from ledger_core.engines.lanes.subgroup import check_subgroup
from ledger_core.engines.lanes.verification import verify_chunk
from ledger_core.engines.lanes.verifier import KEYS_THREADED_FROM, THREADED_FROM, Verifier
from ledger_core.signatures import check_keys_by_sodium, verify_by_sodium
from tests.support.shares import one_in
from tests.unit.ledger_core.engines.lanes.cases import (
    Case,
    arrays,
    awkward,
    of_mixed_order,
    signed,
    spoilt,
    torsion,
    with_awkward_points,
    with_edge_scalars,
)
from tests.unit.ledger_core.signature_vectors import needs_vectors, read_vectors

pytestmark = pytest.mark.heavy  # compiled lanes

USES = 3
"""New, getting combs, having them."""


@pytest.fixture(scope="module")
def verifier() -> Verifier:
    """Return lanes that have met other keys before."""
    return Verifier(table_bytes=4 << 20, threads=2)


def differences(verifier: Verifier, cases: list[Case]) -> list[Case]:
    """Return the cases on which lanes differ from libsodium."""
    batch = arrays(cases)
    expected = verify_by_sodium(*batch)
    found: set[int] = set()
    for _ in range(USES):
        found.update(np.flatnonzero(verifier.verify(*batch) != expected).tolist())
    return [cases[row] for row in found]


@pytest.mark.parametrize("length", one_in(3, [0, 1, 47, 48, 111, 112, 192]))
@pytest.mark.parametrize(
    "kind",
    [spoilt, with_awkward_points, of_mixed_order, with_edge_scalars],
    ids=lambda k: k.__name__,
)
def test_adversarial_signatures_get_the_same_verdict_as_from_libsodium(
    verifier: Verifier, kind: Callable[[Random, int], Iterator[Case]], length: int
) -> None:
    random = Random(length)
    cases = [case for _ in range(10 if kind is spoilt else 1) for case in kind(random, length)]
    assert differences(verifier, cases) == []


def test_valid_and_altered_signatures_are_told_apart_at_every_message_length(
    verifier: Verifier,
) -> None:
    random = Random(7)
    for length in range(301):
        key, message, signature = signed(random, length)
        changed = signature[:40] + bytes([signature[40] ^ 1]) + signature[41:]
        batch = arrays([(key, message, signature), (key, message, changed)])
        assert verifier.verify(*batch).tolist() == [True, False], length


@pytest.mark.parametrize(
    "count", [1, 2, 7, 8, 9, CHUNK - 1, CHUNK + 1, THREADED_FROM - 1, THREADED_FROM + 300]
)
def test_verdicts_keep_their_row_order_at_any_batch_size(verifier: Verifier, count: int) -> None:
    random = Random(count)
    keys, messages, signatures = (
        array.copy() for array in arrays([signed(random, 192) for _ in range(count)])
    )
    bad = np.arange(count) % 37 == 5
    bad[-1] = count > 1
    signatures[bad, 40] ^= 4
    keys[::5] = np.frombuffer(random.randbytes(32 * len(keys[::5])), np.uint8).reshape(-1, 32)
    expected = verify_by_sodium(keys, messages, signatures)
    for _ in range(USES):
        assert (verifier.verify(keys, messages, signatures) == expected).all()


def test_leftover_data_in_unused_simd_lanes_does_not_affect_verdicts(verifier: Verifier) -> None:
    random = Random(11)
    for count in (8, 3, 1, 200, 9, 1):
        fresh = list(spoilt(random, 64)) * count
        assert differences(Verifier(table_bytes=1 << 17), fresh[:count]) == []


def test_strided_array_columns_are_verified_correctly(verifier: Verifier) -> None:
    keys, messages, signatures = arrays([signed(Random(row), 192) for row in range(20)])
    wide = np.zeros((20, 288), np.uint8)
    wide[:, :32], wide[:, 32:224], wide[:, 224:] = keys, messages, signatures
    wide[3, 230] ^= 1
    good = verifier.verify(wide[:, :32], wide[:, 32:224], wide[:, 224:])
    assert np.flatnonzero(~good).tolist() == [3]


def test_unusual_array_layouts_trigger_no_recompilation(verifier: Verifier) -> None:
    """Read-only, strided and unaligned arrays use the one compiled form of each kernel."""
    keys, messages, signatures = arrays([signed(Random(row), 13) for row in range(9)])
    shifted = np.zeros(9 * 109 + 1, np.uint8)[1:].reshape(9, 109)
    shifted[:, :32], shifted[:, 32:45], shifted[:, 45:] = keys, messages, signatures
    for _ in range(USES):
        assert verifier.verify(keys, messages, signatures).all()
        assert verifier.verify(shifted[:, :32], shifted[:, 32:45], shifted[:, 45:]).all()
        assert verifier.verify(keys[:1], messages[:1], signatures[:1]).all()
        assert verifier.verify(keys[::2], messages[::2], signatures[::2]).all()
        assert verifier.check_keys(shifted[:, :32]).all()
        assert verifier.check_keys(keys[::2]).all()
    kernels: list[Any] = [verify_chunk, build_combs, assign_slots, check_subgroup]
    assert [len(kernel.signatures) for kernel in kernels] == [1, 1, 1, 1]


def test_empty_batch_returns_no_verdicts(verifier: Verifier) -> None:
    nothing = np.zeros((0, 64), np.uint8)
    assert verifier.verify(nothing[:, :32], nothing, nothing).shape == (0,)


def payees(random: Random) -> list[bytes]:
    """Return keys of all kinds: of the subgroup, of mixed and small order, and of no point."""
    points = [times(random.randrange(1, ORDER), BASE) for _ in range(8)]
    mixed = [encode(add(point, small)) for point in points for small in torsion()]
    return [*mixed, *awkward(), *(random.randbytes(32) for _ in range(200))]


@pytest.mark.parametrize("count", [0, 1, 3, 9, KEYS_THREADED_FROM - 1, KEYS_THREADED_FROM + 230])
def test_account_key_validation_matches_libsodium(verifier: Verifier, count: int) -> None:
    random = Random(count)
    chosen = random.sample(payees(random), count)
    keys = np.frombuffer(b"".join(chosen), np.uint8).reshape(count, 32)
    assert (verifier.check_keys(keys) == check_keys_by_sodium(keys)).all()


def test_only_prime_order_points_are_valid_account_keys(verifier: Verifier) -> None:
    """Of a point and its seven neighbours of mixed order, one can be an account."""
    point = times(12_345, BASE)
    keys = np.frombuffer(b"".join(encode(add(point, one)) for one in torsion()), np.uint8)
    assert verifier.check_keys(keys.reshape(8, 32)).tolist() == [True] + 7 * [False]


def test_simd_verifier_passes_its_startup_self_test(verifier: Verifier) -> None:
    check_lanes(verifier)


@needs_vectors
def test_speccheck_edge_cases_match_libsodium(verifier: Verifier) -> None:
    """The twelve edge cases on which libraries differ."""
    found = read_vectors("ed25519_speccheck.json")
    assert isinstance(found, list)
    fields = ("pub_key", "message", "signature")
    verdicts = ""
    for case in found:
        key, message, signature = (bytes.fromhex(case[field]) for field in fields)
        assert differences(verifier, [(key, message, signature)]) == []
        verdicts += "XV"[int(verifier.verify(*arrays([(key, message, signature)]))[0])]
    assert verdicts == "XXXVXXXXXXXX"


@needs_vectors
def test_wycheproof_vectors_give_their_published_results(verifier: Verifier) -> None:
    found = read_vectors("ed25519_wycheproof.json")
    assert isinstance(found, dict)
    checked = 0
    for group in found["testGroups"]:
        key = bytes.fromhex(group["publicKey"]["pk"])
        for test in group["tests"]:
            message, signature = bytes.fromhex(test["msg"]), bytes.fromhex(test["sig"])
            if len(signature) == 64:
                [good] = verifier.verify(*arrays([(key, message, signature)]))
                assert good == (test["result"] == "valid"), test
                checked += 1
    assert checked == 139
