"""When a node returns freed memory, and that the system really gets it."""

import os
import platform
from itertools import accumulate
from pathlib import Path

import pytest

from tangleway.node.process.heap_trim import HeapTrimTimer, trim_heap


@pytest.mark.parametrize(
    ("loads_s", "expected"),
    [
        pytest.param([0.1, 0.1, 0.1], [], id="always calm"),
        pytest.param([1.2, 0.5, 0.9, 0.45], [], id="never calm"),
        pytest.param([0.3, 1.3, 0.3, 0.3], [2], id="slow machine"),
        pytest.param([0.6, 0.1, 0.6, 0.1], [], id="never busy"),
        pytest.param([1.2, 0.5, 0.1, 0.1, 1.2, 0.0], [2, 5], id="two floods"),
    ],
)
def test_memory_is_returned_once_after_each_flood(loads_s, expected):
    times_s, seconds = accumulate(loads_s, initial=0.0), []
    timer = HeapTrimTimer(worked_s=lambda: next(times_s), trim=lambda: seconds.append(second))

    for second in range(len(loads_s)):  # noqa: B007 - `trim` reads it
        timer.return_if_calm()

    assert seconds == expected


def resident_bytes():
    return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc can trim its heap")
def test_heap_trim_returns_freed_memory_between_live_payloads():
    payloads = [bytes([1 + number % 255]) * 32_768 for number in range(2_000)]
    payloads = payloads[::50]
    before = resident_bytes()

    trim_heap()

    assert resident_bytes() < before - 32_000_000
    assert all(payload.count(payload[:1]) == 32_768 and payload[0] for payload in payloads)
