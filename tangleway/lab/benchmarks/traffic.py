"""A long sequence of payments between many accounts, signed for a running node.

Account `n % ACCOUNTS` makes payment n, as its payment number `n // ACCOUNTS`. So separate processes
can sign any parts of the sequence. This is necessary because a signature takes 16 µs, and a node
needs millions. (Measurements with a fixed clock use `workload` instead.)
"""

import multiprocessing
import os
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ProcessPoolExecutor
from functools import lru_cache

import numpy as np

from ledger_core import (
    ID_SIZE,
    RECORD,
    RECORD_SIZE,
    SUPPLY_MAX,
    VERSION,
    Bytes,
    KeyPair,
    Kind,
    Records,
    genesis,
    parse_records,
    record_ids,
    signed_parts,
    transfer,
)
from ledger_core.units import ceil_div

NETWORK = 1
"""Number of the measured network."""

TOGETHER = 64
"""Number of records in a combined submission, each from another issuer, as when a site submits the
records of its cars."""

ACCOUNTS = 16 * TOGETHER
"""Number of accounts that pay. A town has about as many cars on its roads."""

APART = 64
"""Number of further accounts with money that take no part in the sequence of payments. Measurements
use them if one account has to send many payments."""

FUNDS = 1_000_000
"""Initial balance of each account, which is more than the account pays in total. [base units]"""

VALID_FOR_S = 86_400
"""How long the payments are valid: longer than any measurement. [s]"""

CHUNK = 128 * TOGETHER
"""Number of payments that a process signs at a time, which takes a fifth of a second."""

CHUNKS_AHEAD = 4
"""Number of chunks that are being signed or wait to be sent; together they need 8 MiB."""


class Traffic:
    """Signs payments in an order in which a node accepts all of them."""

    def __init__(self) -> None:
        bank = _all_key_pairs()[0]
        self.genesis = genesis(
            bank,
            network=NETWORK,
            target=bank.public_key,
            amount=SUPPLY_MAX,
            issued_at=_now_us(),
        )
        """The genesis record."""
        origin = record_ids(self.genesis).tobytes()
        self._funding = [
            _sign_funding(number, (origin, origin)) for number in range(ACCOUNTS + APART)
        ]
        first, second = (record_ids(record).tobytes() for record in self._funding[:2])
        self.parents = (first, second)
        """Ids of the two accepted records that new records name as their parents; at first, two of
        the payments that fund the accounts."""
        self._before = b"".join(record.tobytes() for record in self._funding[:2])
        """The last two records of the chunk sent last; the next parents are chosen from them."""
        self._next = 0
        self._apart = 0

    def funding(self) -> list[bytes]:
        """Return the submission that gives all accounts their money. It must be sent first."""
        return [b"".join(record.tobytes() for record in self._funding)]

    def single_payments(self, count: int) -> list[bytes]:
        """Sign the next payments. Each has its own submission, and a different payer."""
        return _split(self._sign_next(count), RECORD_SIZE)

    def payments_of_one(self, count: int) -> list[bytes]:
        """Sign payments that all come from the same account, each in its own submission."""
        pair = KeyPair.from_seed(self.seed(0))
        first, self._apart = self._apart, self._apart + count
        return [
            _sign_transfer(
                pair, _all_key_pairs()[1], sequence=first + number, parents=self.parents
            ).tobytes()
            for number in range(count)
        ]

    def seed(self, number: int) -> bytes:
        """Return the seed of one of the `APART` further accounts.

        Args:
            number: From 0 to `APART` (exclusive); negative numbers count from the end.
        """
        return _seed_of(1 + ACCOUNTS + number % APART)

    def combined_payments(self, count: int) -> list[bytes]:
        """Sign the next payments, `TOGETHER` in each submission; groups of accounts take turns.

        Args:
            count: How many, a multiple of `TOGETHER`.
        """
        assert count % TOGETHER == 0, "submissions are full"
        return _split(self._sign_next(count), TOGETHER * RECORD_SIZE)

    def keys(self) -> Bytes:
        """Return the public keys of the accounts that pay each other, shape (`ACCOUNTS`, 32)."""
        keys = b"".join(pair.public_key for pair in _all_key_pairs()[1 : 1 + ACCOUNTS])
        return np.frombuffer(keys, np.uint8).reshape(ACCOUNTS, -1)

    def stream(self, count: int) -> Iterator[bytes]:
        """Sign the next payments in separate processes, while earlier ones are sent.

        As with real clients, their parents are recent records. These must already be accepted, so
        they are taken from the second to last chunk that was sent.

        Args:
            count: How many, rounded up to a multiple of `CHUNK`.

        Yields:
            Submissions of `TOGETHER` payments.
        """
        first, self._next = self._next, self._next + ceil_div(count, CHUNK) * CHUNK

        waiting: deque[Future[bytes]] = deque()
        spawning = multiprocessing.get_context("spawn")  # ZeroMQ's threads do not survive a fork
        with ProcessPoolExecutor(os.cpu_count(), mp_context=spawning) as pool:
            for start in range(first, self._next, CHUNK):
                waiting.append(pool.submit(sign_payments, b"".join(self.parents), start, CHUNK))
                if len(waiting) > CHUNKS_AHEAD:
                    yield from self._submissions_of(waiting.popleft().result())
            while waiting:
                yield from self._submissions_of(waiting.popleft().result())

    def _submissions_of(self, chunk: bytes) -> Iterator[bytes]:
        """Yield a chunk of payments as submissions, then choose the parents for the next chunk."""
        yield from _split(chunk, TOGETHER * RECORD_SIZE)
        first, second, *_ = _split(record_ids(parse_records(self._before)).tobytes(), ID_SIZE)
        self.parents = (first, second)
        self._before = chunk[-2 * RECORD_SIZE :]

    def _sign_next(self, count: int) -> bytes:
        first, self._next = self._next, self._next + count
        return sign_payments(b"".join(self.parents), first, count)


def sign_payments(parents: bytes, first: int, count: int) -> bytes:
    """Sign a part of the sequence of payments.

    Args:
        parents: Ids of two accepted records, concatenated.
        first: Number of the first payment.
        count: The number of payments to sign.

    Returns:
        The records, concatenated.
    """
    pairs = _all_key_pairs()[1 : 1 + ACCOUNTS]
    numbers = np.arange(first, first + count)
    payers = numbers % ACCOUNTS
    keys = np.array([np.frombuffer(pair.public_key, np.uint8) for pair in pairs])

    records = np.zeros(count, RECORD)
    records["version"] = VERSION
    records["kind"] = Kind.TRANSFER
    records["network"] = NETWORK
    records["valid_for"] = VALID_FOR_S
    records["parent_a"] = np.frombuffer(parents[:32], np.uint8)
    records["parent_b"] = np.frombuffer(parents[32:], np.uint8)
    records["issuer"] = keys[payers]
    # Each account is paid once in each round, and none pays itself.
    records["target"] = keys[(payers * 7 + 13) % ACCOUNTS]
    records["amount"] = 1
    records["sequence"] = numbers // ACCOUNTS
    records["issued_at"] = _now_us()

    signed = signed_parts(records)
    signatures = b"".join(
        pairs[payer].sign(signed[row].tobytes()) for row, payer in enumerate(payers.tolist())
    )
    records["signature"] = np.frombuffer(signatures, np.uint8).reshape(count, -1)
    return records.tobytes()


@lru_cache(maxsize=1)
def _all_key_pairs() -> tuple[KeyPair, ...]:
    """Return the keys of the bank, then those of all accounts.

    Each process gets the same keys.
    """
    return tuple(KeyPair.from_seed(_seed_of(number)) for number in range(1 + ACCOUNTS + APART))


def _seed_of(number: int) -> bytes:
    return (1 + number).to_bytes(32, "big")


def _sign_funding(number: int, parents: tuple[bytes, bytes]) -> Records:
    bank, *pairs = _all_key_pairs()
    return _sign_transfer(bank, pairs[number], sequence=number, amount=FUNDS, parents=parents)


def _sign_transfer(
    payer: KeyPair,
    payee: KeyPair,
    *,
    sequence: int,
    parents: tuple[bytes, bytes],
    amount: int = 1,
) -> Records:
    return transfer(
        payer,
        network=NETWORK,
        parents=parents,
        target=payee.public_key,
        amount=amount,
        sequence=sequence,
        issued_at=_now_us(),
        valid_for=VALID_FOR_S,
    )


def _split(content: bytes, size: int) -> list[bytes]:
    return [content[start : start + size] for start in range(0, len(content), size)]


def _now_us() -> int:
    return time.time_ns() // 1_000
