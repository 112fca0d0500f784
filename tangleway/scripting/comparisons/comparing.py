"""`tangleway.compare`: a sweep whose one parameter is the case."""

import inspect
import os
import warnings
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Executor
from contextlib import ExitStack
from functools import partial
from numbers import Real
from typing import Any

import scenarios
from ledger_core import InputError
from tangleway.basics.own_code import lent_name
from tangleway.scripting.comparisons.comparison import Comparison
from tangleway.scripting.frames import Row
from tangleway.scripting.scenario_tables import checked_scenario
from tangleway.scripting.simulating import Simulation, read_scenario
from tangleway.scripting.sweeps.sweeping import sweep

OwnFigures = Mapping[str, Callable[[Any], float | None]]


def compare(
    cases: Mapping[str, Any],
    *,
    seeds: int | Iterable[int] = 5,
    figures: OwnFigures | None = None,
    processes: int | None = None,
    executor: Executor | None = None,
    progress: bool = True,
) -> Comparison:
    """Run several cases with the same seeds, and compare each with the first one.

    Args:
        cases: Each case by its name: a scenario's table, name or file, a finished replay, or a
            function that returns one of these or a finished simulation. The function may have an
            argument `seed`.
        seeds: The seeds, or a number n for the seeds 1 to n.
        figures: Your own figures by their names: functions that turn a run into a number.
        processes: The number of processes; by default one for each core.
        executor: Any `concurrent.futures` executor, or a Dask client, to use instead.
        progress: Whether to show a progress bar in a terminal or notebook.

    Raises:
        InputError: An argument or a scenario has a mistake.
        CheckFailedError: No seed has succeeded in the first case and the others.
    """
    try:
        checked = _checked_cases(cases)
        _check_figures(figures)
    except InputError as error:  # Its sentence names the argument, so our own calls only distract.
        raise error.with_traceback(None) from None
    is_exact = not any(callable(each) or isinstance(each, Mapping) for each in checked.values())
    caught: list[warnings.WarningMessage] = []
    try:
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            rows = sweep(
                _run_of,
                {"case": checked},
                seeds=1 if is_exact else seeds,
                rows=partial(_own_row, figures or {}),
                processes=1 if is_exact else processes,
                executor=None if is_exact else executor,
                progress=progress,
            )
    finally:
        for each in caught:
            warnings.warn(each.message, stacklevel=2)
    return rows.compared(is_exact=is_exact)


def _checked_cases(cases: object) -> dict[str, object]:
    if not isinstance(cases, Mapping) or len(set(map(str, cases))) <= 1:
        raise InputError('name two or more cases, as in {"today": town, "toll": "toll.toml"}')
    checked = {}
    for name, case in cases.items():
        try:
            checked[str(name)] = _checked_case(case)
        except InputError as error:
            raise InputError(f"case {name!r}: {error}") from None
    return checked


def _checked_case(case: object) -> object:
    """Return a case with its file read, so that a mistake costs no runs."""
    if isinstance(case, str | os.PathLike):
        case = read_scenario(case)
    if isinstance(case, Mapping):
        with ExitStack() as stack:
            name_of = lambda function: stack.enter_context(lent_name(function))  # noqa: E731
            scenarios.check_simulated(checked_scenario(case, seed=None, name_of=name_of).story)
    elif isinstance(case, Simulation):
        raise InputError("a finished simulation cannot run with other seeds: pass its scenario")
    elif callable(case):
        _check_function(case)
    elif not hasattr(case, "_summary"):
        raise InputError(f"it is a {type(case).__name__}: pass a scenario, a function or a replay")
    return case


def _check_function(function: Callable[..., object]) -> None:
    try:
        inspect.signature(function).bind(**_seed_argument(function, 0))
    except TypeError as error:
        raise InputError(f"its function may only need the argument seed ({error})") from None


def _check_figures(figures: object) -> None:
    if figures is None:
        return
    if not isinstance(figures, Mapping) or not all(map(callable, figures.values())):
        raise InputError('figures must map names to functions, as in {"sales": count_sales}')


def _seed_argument(function: Callable[..., object], seed: int) -> dict[str, int]:
    return {"seed": seed} if "seed" in inspect.signature(function).parameters else {}


def _run_of(case: object, seed: int) -> object:
    return case(**_seed_argument(case, seed)) if callable(case) else case


def _own_row(figures: OwnFigures, run: object) -> list[Row]:
    if not hasattr(run, "_summary"):
        raise InputError(f"a case returned a {type(run).__name__}: return a scenario or a run")
    row = {str(name): function(run) for name, function in figures.items()}
    for name, value in row.items():
        if value is not None and not isinstance(value, Real):
            raise InputError(f"the figure {name!r} returned {value!r:.40}: return a number")
    return [row] if row else []
