"""Verifies batches of signatures with exactly the verdicts of libsodium.

Libraries disagree on edge cases of Ed25519 (a non-canonical S, points of small order, cofactors),
and if two nodes disagree, the ledger forks. So there is one rule: a signature is valid if libsodium
accepts it, as released with PyNaCl. Faster implementations must give the same verdict on every
input.

This module uses libsodium itself, on two threads. `ledger_core.engine_choice` can choose another
engine.
"""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import numpy.typing as npt

from ledger_core.errors import BatchError
from ledger_core.keys import KEY_SIZE, SIGNATURE_SIZE, is_account_key, is_signed
from ledger_core.records import Bytes, row_bytes

THREADS = 2
"""Number of threads that verify signatures at the same time. PyNaCl releases the GIL, so two
threads are 1.9 times as fast as one."""

CHUNK = 128
"""Number of signatures that a thread takes at a time: about 5 ms of work, so that the overhead is
small."""


def verify_by_sodium(
    public_keys: Bytes, messages: Bytes, signatures: Bytes
) -> npt.NDArray[np.bool_]:
    """Verify signatures over messages of equal length, with libsodium.

    Returns:
        Whether each signature is valid, bool, shape (n,).
    """
    signed = row_bytes(np.hstack([signatures, messages]))
    keys = row_bytes(public_keys)
    return _results_by_row(len(keys), lambda row: is_signed(signed[row], keys[row]))


def check_keys_by_sodium(public_keys: Bytes) -> npt.NDArray[np.bool_]:
    """Return whether each key can belong to an account, see `is_account_key`.

    Returns:
        Bool, shape (n,).
    """
    keys = row_bytes(public_keys)
    return _results_by_row(len(keys), lambda row: is_account_key(keys[row]))


def _results_by_row(count: int, is_good: Callable[[int], bool]) -> npt.NDArray[np.bool_]:
    """Return the results of a function for all rows, with several threads if there are many."""
    good = np.zeros(count, dtype=np.bool_)

    def check_chunk(start: int) -> None:
        rows = range(start, min(start + CHUNK, count))
        good[start : rows.stop] = [is_good(row) for row in rows]

    if count < THREADS * CHUNK:
        good[:] = [is_good(row) for row in range(count)]
        return good
    # Each call has its own thread pool: starting it costs a hundredth of the work, and no thread
    # outlives the call, so the process may fork or end at any time.
    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(check_chunk, range(0, count, CHUNK)))
    return good


Verify = Callable[[Bytes, Bytes, Bytes], npt.NDArray[np.bool_]]
"""A function that verifies many signatures, like `verify_batch`."""


CheckKeys = Callable[[Bytes], npt.NDArray[np.bool_]]
"""A function that checks many keys, like `are_account_keys`."""


class Verifying:
    """The signature engine in use."""

    def __init__(self) -> None:
        self.batch: Verify = verify_by_sodium
        """Verifies signatures over messages of one length."""
        self.keys: CheckKeys = check_keys_by_sodium
        """Checks whether keys can be accounts."""


VERIFYING = Verifying()
"""The signature engine of this process; `ledger_core.engine_choice` sets it."""


def verify_batch(public_keys: Bytes, messages: Bytes, signatures: Bytes) -> npt.NDArray[np.bool_]:
    """Verify signatures over messages of equal length.

    Args:
        public_keys: Ed25519 public keys, uint8, shape (n, 32).
        messages: The signed messages, uint8, shape (n, m); m may be 0.
        signatures: Detached signatures, uint8, shape (n, 64).

    Returns:
        Whether each signature is good, bool, shape (n,).

    Raises:
        BatchError: When an array is not uint8 or has another shape.

    >>> from ledger_core.keys import KeyPair
    >>> pair = KeyPair.from_seed(bytes(32))
    >>> def row(data): return np.frombuffer(data, dtype=np.uint8).reshape(1, -1)
    >>> verify_batch(row(pair.public_key), row(b"hello"), row(pair.sign(b"hello"))).tolist()
    [True]
    """
    count = public_keys.shape[0] if public_keys.ndim else 0
    _check_rows(public_keys, "public_keys", (count, KEY_SIZE))
    width = messages.shape[1] if messages.ndim == 2 else 0
    _check_rows(messages, "messages", (count, width))
    _check_rows(signatures, "signatures", (count, SIGNATURE_SIZE))
    return VERIFYING.batch(public_keys, messages, signatures)


def are_account_keys(public_keys: Bytes) -> npt.NDArray[np.bool_]:
    """Return whether each key can belong to an account; faster than `is_account_key`.

    Args:
        public_keys: Keys, uint8, shape (n, 32).

    Returns:
        Bool, shape (n,).

    >>> are_account_keys(np.zeros((2, 32), np.uint8)).tolist()
    [False, False]
    """
    return VERIFYING.keys(public_keys)


def _check_rows(array: Bytes, name: str, shape: tuple[int, int]) -> None:
    if array.dtype != np.uint8 or array.shape != shape:
        raise BatchError(
            f"Expected {name} as uint8 of shape {shape}, not {array.dtype} of {array.shape}: "
            "give one row for each signature."
        )
