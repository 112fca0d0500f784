"""Reference measurements, taken in the same runs as the benchmarks that are compared with them.

A slow machine slows down both measurements, so their ratio says more than the result alone.
"""

import os
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import median, quantiles

import numpy as np
from nacl import bindings

from ledger_core import Records, parse_records, signed_parts

PEER = "PyNaCl verify, one core"
"""Name of the reference for signature checks: PyNaCl verifies one signature after the other."""

DISK = "fdatasync of 4 KiB, same folder, p50"
"""Name of a value that answers are compared with: the time for one write to the disk. No answer can
be saved in less time."""

_SYNCS = 200
_VERIFIED = 512
_MS = 1_000.0


def verify_rate(submissions: Sequence[bytes], *, count: int = _VERIFIED) -> float:
    """Return how many signatures PyNaCl verifies on one core. [1/s]

    Args:
        submissions: Each contains one or more signed records.
        count: About how many of the first records are verified.
    """
    joined = bytearray()
    for records in submissions:
        joined += records
        if len(joined) >= count * 256:
            break
    return verify_singly(parse_records(bytes(joined)))


def verify_singly(records: Records, *, clock: Callable[[], float] = time.perf_counter) -> float:
    """Return how many signatures a second PyNaCl verifies on one core. [1/s]

    Args:
        records: Records to verify, shape (n,).
        clock: Returns the time. [s]
    """
    signed = [row.tobytes() for row in np.hstack([records["signature"], signed_parts(records)])]
    keys = [key.tobytes() for key in records["issuer"]]
    begin_s = clock()
    for message, key in zip(signed, keys, strict=True):
        bindings.crypto_sign_open(message, key)
    return len(keys) / (clock() - begin_s)


def sync_ms(place: Path) -> float:
    """Return the median time to write one page to disk. [ms]

    Args:
        place: A folder on that disk.
    """
    path = place / "sync"
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    times = []
    try:
        for _ in range(_SYNCS):
            begin_s = time.perf_counter()
            os.write(file, bytes(4_096))
            os.fdatasync(file)
            times.append(time.perf_counter() - begin_s)
    finally:
        os.close(file)
        path.unlink()
    return median(times) * _MS


def percentiles_ms(seconds: Sequence[float]) -> tuple[float, float]:
    """Return median and 99th percentile. [ms]

    Args:
        seconds: At least two times. [s]
    """
    return median(seconds) * _MS, quantiles(seconds, n=100)[98] * _MS
