"""The benchmark of signatures: each engine on one core, compared with single calls of PyNaCl.

*Cached* keys have been used before, so engines may use prepared tables; each *new* key has signed
only once. As in a node, libsodium checks some of the accepted signatures again. Processor time is
measured, since other work on the machine disturbs it less than clock time.
"""

import time
from collections import defaultdict
from functools import partial
from statistics import median

import numpy as np

from ledger_core import BATCH_MAX, EngineError, KeyPair, Records, signed_parts, verify_batch
from tangleway.lab.benchmarks.building_blocks import PEER, verify_singly
from tangleway.lab.benchmarks.machine import chosen_engine, one_core
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result
from tangleway.lab.benchmarks.rounds import Rounds
from tangleway.lab.benchmarks.workload import BusyTown

SECONDS = 0.3
"""Minimum duration of each measurement in a run. [s]"""

NEW_KEYS = 2 * BATCH_MAX
"""Number of verified signatures whose keys have not been used before."""

SODIUM = 128
"""Number of signatures that libsodium gets at a time. More would be divided among several
threads."""

_PEER_RECORDS = 512

_UNIT = "signatures/s"


def run(options: Options) -> list[Result]:
    """Measure signature verification.

    Returns:
        ``signatures.sodium``; and, if the vector engine can run, ``signatures.cached`` and
        ``signatures.new``.
    """
    report = options.progress
    runs = options.runs
    report(0, runs, "signing")
    known = BusyTown().independent(BATCH_MAX)
    new = _signed_by_new_keys(NEW_KEYS)
    few = known[:_PEER_RECORDS]
    pynacl = partial(_pynacl_rate, few)
    rounds = defaultdict[str, Rounds[float]](Rounds)

    with one_core():
        for done in range(runs):
            report(done, runs, "engine sodium")
            with chosen_engine("sodium"):
                rounds["signatures.sodium"].measure(lambda: _verify_rate(few, SODIUM), pynacl)
            try:
                with chosen_engine("lanes"):
                    report(done, runs, "engine lanes")
                    rounds["signatures.new"].measure(lambda: _rate_of_one_pass(new), pynacl)
                    _rate_of_one_pass(known)  # the engine prepares tables at a key's second use
                    _rate_of_one_pass(known)
                    rounds["signatures.cached"].measure(
                        lambda: _verify_rate(known, BATCH_MAX), pynacl
                    )
            except EngineError as error:
                report(done, runs, str(error))
    report(runs, runs, "done")
    return [rounds[name].result(name, unit=_UNIT, peer_name=PEER) for name in sorted(rounds)]


def _pynacl_rate(records: Records) -> float:
    """Return how many signatures PyNaCl verifies in a second of processor time. [1/s]"""
    return median(verify_singly(records, clock=time.process_time) for _ in range(5))


def _signed_by_new_keys(count: int) -> Records:
    """Sign records, each with a different key; they are well-formed, but no ledger accepts them."""
    records = np.resize(BusyTown(2).independent(2), count).copy()
    pairs = [KeyPair.from_seed(number.to_bytes(32, "little")) for number in range(count)]
    keys = b"".join(pair.public_key for pair in pairs)
    records["issuer"] = np.frombuffer(keys, np.uint8).reshape(count, -1)
    messages = signed_parts(records)
    signatures = b"".join(
        pair.sign(message.tobytes()) for pair, message in zip(pairs, messages, strict=True)
    )
    records["signature"] = np.frombuffer(signatures, np.uint8).reshape(count, -1)
    return records


def _verify_rate(records: Records, together: int) -> float:
    """Return how many signatures are verified in a second of processor time. [1/s]

    Args:
        records: The signed records, which are verified repeatedly for long enough.
        together: Number of records in a batch.
    """
    parts = [records[start : start + together] for start in range(0, len(records), together)]
    done = 0
    begin_s = time.process_time()
    while (spent_s := time.process_time() - begin_s) < SECONDS or not done:
        for part in parts:
            _verify_all(part)
        done += len(records)
    return done / spent_s


def _rate_of_one_pass(records: Records) -> float:
    """Verify each record once; return the number per second of processor time. [1/s]"""
    begin_s = time.process_time()
    for start in range(0, len(records), BATCH_MAX):
        _verify_all(records[start : start + BATCH_MAX])
    return len(records) / (time.process_time() - begin_s)


def _verify_all(records: Records) -> None:
    good = verify_batch(records["issuer"], signed_parts(records), records["signature"])
    assert good.all(), "all of them are signed"
