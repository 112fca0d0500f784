"""The validator's benchmark: signatures and rules on one core, compared with other programs.

Each run measures everything once, PyNaCl first, so that noise affects both values of a ratio. The
process only uses one core; the node's benchmark shows the effect of two.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from nacl import bindings

from ledger_core import (
    BATCH_MAX,
    Ledger,
    PlainLedger,
    Records,
    Verdict,
    apply_one,
    rules,
    signed_parts,
)
from tangleway.lab.benchmarks.building_blocks import PEER
from tangleway.lab.benchmarks.machine import chosen_engine, one_core
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result, summarize
from tangleway.lab.benchmarks.workload import AT_US, BusyTown

UNSIGNED = "rules.py without signatures"
"""Name of the reference for the rules: the same rules applied to single records, without checking
signatures or updating the ledger."""

INDEPENDENT = "validator.rules"
"""Name of the reference measurement: a batch of payments that do not depend on each other. It is
compared with a batch in which all payments involve the same account."""

SECONDS = 0.3
"""Minimum duration of each measurement in a run. [s]"""

SECONDS_QUICK = 0.1
"""Minimum duration of each measurement in a quick run. [s]"""

_REFERENCE = 512
"""Number of records for the reference implementation of the rules, which takes about 0.1 ms for
each."""


@dataclass(frozen=True, slots=True)
class _Task:
    """One measured task: its amount of work, and a function that prepares an attempt."""

    name: str
    amount: int
    attempt: Callable[[], Callable[[], None]]


def run(options: Options, *, size: int = BATCH_MAX) -> list[Result]:
    """Measure how fast signatures are checked and rules are applied.

    Args:
        options: How often to measure, and where to report progress.
        size: Records in a batch.

    Returns:
        ``validator.signed`` (`Ledger.apply` with signatures, by the engine that the node would
        choose), ``validator.rules`` (the same, but the signatures are already checked),
        ``validator.contended`` (the same, all records on one account) and ``rules.reference``
        (`apply_one` with signatures).
    """
    options.progress(0, options.runs, "signing transactions")
    tasks = _prepare_tasks(size)
    with one_core(), chosen_engine("auto"):
        return _measure_tasks(tasks, options)


def run_rules(options: Options) -> list[Result]:
    """Measure only the reference implementation of the rules, as `run` does.

    Returns:
        ``rules.reference``.
    """
    options.progress(0, options.runs, "signing transactions")
    peer, *_, reference = _prepare_tasks(_REFERENCE)
    with one_core():
        return _measure_tasks([peer, reference], options)


def _measure_tasks(tasks: list[_Task], options: Options) -> list[Result]:
    """Measure each task once in each run."""
    seconds = SECONDS_QUICK if options.is_quick else SECONDS
    figures: dict[str, list[float]] = {task.name: [] for task in tasks}
    for done in range(options.runs):
        for task in tasks:
            options.progress(done, options.runs, task.name)
            figures[task.name].append(_measure_rate(task, seconds))
    options.progress(options.runs, options.runs, "done")
    return [_summarize_task(task, figures) for task in tasks if task.name not in {PEER, UNSIGNED}]


def _summarize_task(task: _Task, figures: dict[str, list[float]]) -> Result:
    name = PEER
    beside = figures[PEER]
    if task.name == "validator.rules":
        name = UNSIGNED
        beside = figures[UNSIGNED]
    elif task.name == "validator.contended":
        name = INDEPENDENT
        beside = figures["validator.rules"]
    return summarize(
        task.name, figures[task.name], unit="records/s", peer_name=name, peer_figures=beside
    )


def _measure_rate(task: _Task, seconds: float) -> float:
    """Repeat a task for long enough, and return the amount of work done in a second."""
    done = 0
    spent = 0.0
    while not done or spent < seconds:
        work = task.attempt()
        begin = time.perf_counter()
        work()
        spent += time.perf_counter() - begin
        done += task.amount
    return done / spent


def _prepare_tasks(size: int) -> list[_Task]:
    """Return the reference task and all measured ones."""
    town = BusyTown()
    hub_town = BusyTown()
    plain = town.independent(size)
    contended = hub_town.contended(size)
    few = plain[:_REFERENCE]
    return [
        _Task(PEER, len(few), lambda: _prepare_verifying(few)),
        _Task("validator.signed", size, lambda: _prepare_apply(town, plain, known=False)),
        _Task("validator.rules", size, lambda: _prepare_apply(town, plain, known=True)),
        _Task("validator.contended", size, lambda: _prepare_apply(hub_town, contended, known=True)),
        _Task(UNSIGNED, len(few), lambda: _prepare_reading(town, few)),
        _Task("rules.reference", len(few), lambda: _prepare_applying_singly(town, few)),
    ]


def _prepare_verifying(records: Records) -> Callable[[], None]:
    signed = [row.tobytes() for row in np.hstack([records["signature"], signed_parts(records)])]
    keys = [key.tobytes() for key in records["issuer"]]

    def work() -> None:
        for message, key in zip(signed, keys, strict=True):
            bindings.crypto_sign_open(message, key)

    return work


def _prepare_apply(town: BusyTown, records: Records, *, known: bool) -> Callable[[], None]:
    ledger: Ledger = town.ledger()
    verified = np.ones(len(records), dtype=np.bool_) if known else None

    def work() -> None:
        codes = ledger.apply(records, at=AT_US, verified=verified)
        assert not codes.any(), "all of them are accepted"

    return work


def _prepare_reading(town: BusyTown, records: Records) -> Callable[[], None]:
    state = PlainLedger(town.genesis)
    for record in town.funding():
        assert not apply_one(state, record, AT_US), "the accounts are funded"
    unsigned = [rule for verdict, rule in rules.RULES if verdict is not Verdict.BAD_SIGNATURE]

    def work() -> None:
        for record in records:
            case = rules.Case(state, rules.read_transaction(record), AT_US)
            broken = any(is_broken(case) for is_broken in unsigned)
            assert not broken, "each is the first of its account"

    return work


def _prepare_applying_singly(town: BusyTown, records: Records) -> Callable[[], None]:
    state = PlainLedger(town.genesis)
    for record in town.funding():
        assert not apply_one(state, record, AT_US), "the accounts are funded"

    def work() -> None:
        for record in records:
            assert not apply_one(state, record, AT_US), "all of them are accepted"

    return work
