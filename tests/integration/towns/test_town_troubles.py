"""No sequence of pauses, power cuts and lost links erases or doubles an acknowledged payment."""

import subprocess
import sys

import pytest

from tests.integration.support.town_payments import RECORD_BYTES, faults, payee
from tests.integration.towns import wired_machines
from tests.support.project import ROOT


@pytest.mark.slow  # Each seed takes three minutes of real time, so only `make search` plays them.
@pytest.mark.seeds(0)
@pytest.mark.timeout(1_200)
def test_random_failures_of_three_machines_lose_no_payment(seed, server_program):
    for program in ("etcd", "patroni", "postgres", "mosquitto"):
        server_program(program)
    if not wired_machines.is_possible():
        pytest.skip("this needs root, loop devices, and Debian's iproute2 and e2fsprogs")
    command = [*wired_machines.ISOLATED, sys.executable, "-m", wired_machines.__name__, str(seed)]
    assert subprocess.run(command, cwd=ROOT, check=False).returncode == 0


@pytest.mark.parametrize(
    ("numbers", "found"),
    [
        ((0, 1), []),
        ((0, 1, 2), []),
        ((0,), ["payment 1 is lost"]),
        ((0, 2, 1), ["payment 1 is moved"]),
        ((0, 1, 2, 2), ["payment 2 is doubled"]),
    ],
)
def test_log_checker_detects_lost_moved_and_duplicated_payments(numbers, found):
    log = b"".join(payee(each).ljust(RECORD_BYTES, b"\0") for each in numbers)
    assert faults({0: 0, 1: 1}, 3, log) == found
