"""`tangleway.sweep`: checks its arguments, runs the cases, and reports warnings and failures.

Each warning of the cases is reported once, with the name of its case. There is also a warning if
all seeds give the same rows because each case has a copy of the script's own random generator.
"""

import inspect
import multiprocessing
import os
import warnings
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import Executor
from contextlib import suppress
from itertools import pairwise
from numbers import Integral
from typing import Any

import loky

from ledger_core import CheckFailedError, InputError
from tangleway.basics.progress_bars import progress_bar
from tangleway.basics.visible_text import visible
from tangleway.scripting.calling import interruptible
from tangleway.scripting.copying import copied_ids
from tangleway.scripting.fingerprints import fingerprint
from tangleway.scripting.seeding import file_seeds
from tangleway.scripting.sweeps.case import CaseResult, Study, packed, playing
from tangleway.scripting.sweeps.grid import Grid
from tangleway.scripting.sweeps.module_state import module_warnings, shared_variables
from tangleway.scripting.sweeps.results import SweepRows
from tangleway.scripting.sweeps.runner import CaseRunner


def sweep(
    scenario: Callable[..., Any] | str | os.PathLike[str] | Mapping[str, Any],
    parameters: Mapping[str, Any] | None = None,
    *,
    seeds: int | Iterable[int] = 1,
    rows: str | Callable[[Any], Any] = "sales",
    processes: int | None = None,
    executor: Executor | None = None,
    progress: bool = True,
) -> SweepRows:
    """Simulate every combination of parameters with each seed, and return the rows of all cases.

    Each row starts with its case's parameters and `seed`. A case that fails gives a warning and
    an entry in the result's `failures`, and the others continue. The result is a list of dicts
    with the methods `to_pandas`, `plot` and `save_page`.

    A case's seed is also the default of `simulate`, and seeds `random` and `numpy.random`.

    Args:
        scenario: A function that takes the parameters by name, and returns a scenario or a
            finished run. Without parameters, it may be the scenario itself.
        parameters: The values of each parameter, as a list or as a dict from labels to values.
        seeds: The seeds, or a number n for the seeds 1 to n.
        rows: The name of a run's table, or a function that turns a run into a row or rows.
        processes: The number of processes; by default one for each core. With 1, the cases run
            in the calling process.
        executor: Any `concurrent.futures` executor, or a Dask client, to use instead.
        progress: Whether to show a progress bar in a terminal or notebook.

    Raises:
        InputError: An argument is invalid.
        CheckFailedError: Every case failed, or the first ones show that `rows` is wrong.
    """
    grid = Grid({} if parameters is None else parameters, seeds)
    study = _study(scenario, list(parameters or ()), rows)
    _check_executor(executor, processes)
    # Check each value now: one that cannot be copied would otherwise end the sweep halfway.
    values = (each for each in (study, *grid.values()) if not isinstance(each, int | float | str))
    for warning in dict.fromkeys(text for each in values for text in packed(each).warnings):
        warnings.warn(warning, stacklevel=2)
    copied = copied_ids(study)
    study = study._replace(shared=shared_variables(copied), file_seeds=file_seeds(copied))
    study = study._replace(is_compared=grid.is_compared, is_mapped=grid.is_mapped)

    try:
        with (
            interruptible(),
            progress_bar("sweep", total=len(grid), unit="cases", is_wanted=progress) as bar,
        ):
            runner = CaseRunner(study, grid, bar.update)
            if executor is not None and (reason := _run_on(executor, runner)) and runner.waiting:
                text = f"the executor broke ({reason}): continuing in local processes"
                warnings.warn(text, stacklevel=2)
            # A worker of `multiprocessing.Pool` may not start processes.
            if processes == 1 or multiprocessing.current_process().daemon:
                runner.run_here()
            else:
                runner.run_in_processes(processes)
    except KeyboardInterrupt:
        raise KeyboardInterrupt from None  # The place where it waited is of no interest.

    outcomes = dict(sorted(runner.outcomes.items()))
    is_lost = all(outcome.error for outcome in outcomes.values())
    for warning, category in _case_warnings(grid, outcomes, with_failures=not is_lost):
        warnings.warn(warning, category, stacklevel=2)
    differences = module_warnings(runner.module_reports, study.shared)
    for warning in (*differences, *_seed_warnings(grid, runner)):
        warnings.warn(warning, stacklevel=2)
    if is_lost:
        number, first = next(iter(outcomes.items()))
        which = "every case" if len(outcomes) == len(grid) else "every case so far"
        cause = visible(first.error)
        error = CheckFailedError(f"{which} failed, the first ({grid[number]}) with {cause}")
        error.add_note("\n".join(map(visible, first.traceback.split("\n"))))
        raise error
    return SweepRows.joined(grid, outcomes)


def _study(scenario: object, names: list[str], rows: object) -> Study:
    if not (isinstance(rows, str) or callable(rows)):
        raise InputError('rows must be the name of a table, such as "steps", or a function')
    if not callable(scenario):
        if names or not isinstance(scenario, str | os.PathLike | Mapping):
            raise InputError(
                "the first argument must be a function that takes the parameters and returns a"
                " scenario"
            )
        table = scenario if isinstance(scenario, Mapping) else playing().read_scenario(scenario)
        return Study(lambda: table, takes_seed=False, rows=rows)

    signature = inspect.signature(scenario)
    takes_seed = "seed" in signature.parameters
    try:
        signature.bind(**dict.fromkeys([*names, "seed"] if takes_seed else names))
    except TypeError as error:
        raise InputError(
            f"the function does not match the parameters {names} ({error}): use the same names"
        ) from None
    return Study(scenario, takes_seed=takes_seed, rows=rows)


def _check_executor(executor: object, processes: object) -> None:
    if processes is not None and not (isinstance(processes, Integral) and int(processes) > 0):
        raise InputError(f"processes is {processes!r}: give 1 or more, or None for all cores")
    if executor is None:
        return
    if processes is not None:
        raise InputError("an executor has its own processes: pass only one of the two")
    if isinstance(executor, type) or not hasattr(executor, "submit"):
        raise InputError(f"{executor!r} is not an executor: pass one like ProcessPoolExecutor()")


def _run_on(executor: Any, runner: CaseRunner) -> str:  # noqa: ANN401 (or a Dask client)
    """Run the cases on an executor or a Dask client. Return why some are left, if any are."""
    workers = getattr(executor, "_max_workers", None) or loky.cpu_count()
    if hasattr(executor, "get_executor"):
        with suppress(Exception):  # If the cluster has ended, submitting fails too.
            workers = max(workers, sum(executor.nthreads().values()))
        # Dask would otherwise reuse the results of an earlier sweep, whose files may have changed.
        executor = executor.get_executor(pure=False)
    return runner.run_on(executor, workers)


def _seed_warnings(grid: Grid, runner: CaseRunner) -> Iterator[str]:
    """Yield a warning if the seeds have made no difference, and there is a likely cause."""
    if runner.has_generator:
        cause = (
            "each case gets a copy of your random generator, so create it in the function, from"
            " its argument `seed`"
        )
    elif any(outcome.has_own_seed for outcome in runner.outcomes.values()):
        cause = "the scenario sets its own `seed`, so remove that key"
    else:
        return

    if len(set(grid.seeds)) > 1 and not runner.is_given_up:
        for first in range(0, len(grid), len(grid.seeds)):
            tables = [runner.outcomes[first + each].rows for each in range(len(grid.seeds))]
            digests = (fingerprint(rows).digest for rows in tables)
            if all(tables) and all(a == b for a, b in pairwise(digests)):
                yield f"all seeds gave the same rows: {cause}"
                return


def _case_warnings(
    grid: Grid, outcomes: Mapping[int, CaseResult], *, with_failures: bool
) -> Iterator[tuple[str, type[Warning]]]:
    """Yield each distinct warning once, with the first case that it concerns."""
    firsts: dict[tuple[type[Warning], str], int] = {}
    counts = Counter[tuple[type[Warning], str]]()
    for number, outcome in outcomes.items():
        caught = list(outcome.warnings)
        if outcome.error and with_failures:
            caught.append((UserWarning, f"a case failed and has no rows: {outcome.error}"))
        for warning in caught:
            firsts.setdefault(warning, number)
            counts[warning] += 1

    for (category, text), number in firsts.items():
        others = counts[category, text] - 1
        more = f", and {others} more" if others else ""
        # A library's own class may need further arguments than the text.
        plain = next(each for each in category.__mro__ if _takes_text(each))
        yield f"{visible(text)} (case {grid[number]}{more})", plain


def _takes_text(category: type) -> bool:
    return issubclass(category, Warning) and not inspect.isfunction(category.__init__)
