"""`tangleway.sweep`: checks its arguments, and joins the cases' rows, warnings and failures."""

import inspect
import os
import warnings
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import Executor
from numbers import Integral
from typing import Any

from ledger_core import CheckFailedError, InputError
from tangleway.basics.progress_bars import progress_bar
from tangleway.scripting.frames import Row
from tangleway.scripting.simulating import read_scenario
from tangleway.scripting.sweeps.case import CaseResult, Study, packed
from tangleway.scripting.sweeps.grid import SweepCase, cases_of
from tangleway.scripting.sweeps.workers import CaseRunner


class SweepRows(list[Row]):
    """The rows of a sweep: a list of dicts that suits pandas and `csv.DictWriter`."""

    failures: list[Row]
    """A row for each case that failed, with its parameters, `seed`, `error` and `traceback`."""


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
    an entry in the result's `failures`, and the others continue.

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
        CheckFailedError: Every case failed.
    """
    cases = cases_of({} if parameters is None else parameters, seeds)
    study = packed(_study(scenario, list(parameters or ()), rows))
    executor = _checked_executor(executor, processes)

    try:
        with progress_bar("sweep", total=len(cases), unit="cases", is_wanted=progress) as bar:
            runner = CaseRunner(study, (packed(case.arguments) for case in cases), bar.update)
            if processes == 1:
                runner.run_here()
            elif executor is not None:
                runner.run_on(executor)
                if runner.unfinished:
                    warnings.warn("the executor broke: continuing in local processes", stacklevel=2)
            runner.run_in_processes(processes)
    except KeyboardInterrupt:
        raise KeyboardInterrupt from None  # The place where it waited is of no interest.

    results = [(case, runner.outcomes[number]) for number, case in enumerate(cases)]
    table = _joined(results)
    is_lost = len(table.failures) == len(cases)
    for warning, category in _warnings(results, with_failures=not is_lost):
        warnings.warn(warning, category, stacklevel=2)
    if is_lost:
        case, first = results[0]
        error = CheckFailedError(f"every case failed, the first ({case}) with {first.error}")
        error.add_note(first.traceback)
        raise error
    return table


def _study(scenario: object, names: list[str], rows: object) -> Study:
    if not (isinstance(rows, str) or callable(rows)):
        raise InputError('rows must be the name of a table, such as "steps", or a function')
    if not callable(scenario):
        if names or not isinstance(scenario, str | os.PathLike | Mapping):
            raise InputError(
                "the first argument must be a function that takes the parameters and returns a"
                " scenario"
            )
        table = scenario if isinstance(scenario, Mapping) else read_scenario(scenario)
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


def _checked_executor(executor: Executor | None, processes: object) -> Executor | None:
    if processes is not None and not (isinstance(processes, Integral) and int(processes) > 0):
        raise InputError(f"processes is {processes!r}: give 1 or more, or None for all cores")
    if executor is None:
        return None
    if processes is not None:
        raise InputError("an executor has its own processes: pass only one of the two")
    if isinstance(executor, type) or not hasattr(executor, "submit"):
        raise InputError(f"{executor!r} is not an executor: pass one like ProcessPoolExecutor()")
    # Dask would otherwise reuse the results of an earlier sweep, whose files may have changed.
    return executor.get_executor(pure=False) if hasattr(executor, "get_executor") else executor


def _joined(results: list[tuple[SweepCase, CaseResult]]) -> SweepRows:
    table = SweepRows(_named(case, row) for case, outcome in results for row in outcome.rows)
    table.failures = [
        _named(case, {"error": outcome.error, "traceback": outcome.traceback})
        for case, outcome in results
        if outcome.error
    ]
    return table


def _named(case: SweepCase, row: Row) -> Row:
    """Put the case's columns first; a result with the name of one of them gets a suffix."""
    own = case.columns
    return own | {f"{key}_result" if key in own else key: value for key, value in row.items()}


def _warnings(
    results: list[tuple[SweepCase, CaseResult]], *, with_failures: bool
) -> Iterator[tuple[str, type[Warning]]]:
    """Yield each distinct warning once, with the first case that it concerns."""
    concerned: dict[tuple[type[Warning], str], list[SweepCase]] = defaultdict(list)
    for case, outcome in results:
        for warning in outcome.warnings:
            concerned[warning].append(case)
        if outcome.error and with_failures:
            concerned[UserWarning, f"a case failed and has no rows: {outcome.error}"].append(case)

    for (category, text), (first, *others) in concerned.items():
        more = f", and {len(others)} more" if others else ""
        # A library's own class may need further arguments than the text.
        plain = next(each for each in category.__mro__ if _takes_text(each))
        yield f"{text} (case {first}{more})", plain


def _takes_text(category: type) -> bool:
    return issubclass(category, Warning) and not inspect.isfunction(category.__init__)
