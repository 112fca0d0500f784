"""Runs one case of a sweep, in whichever process it was sent to."""

import os
import pickle
import traceback
import warnings
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from ledger_core import InputError
from tangleway.basics.progress_bars import hidden_progress
from tangleway.scripting.copying import pickled_with_code
from tangleway.scripting.frames import Row
from tangleway.scripting.simulating import ONE_AT_A_TIME, simulate


class Study(NamedTuple):
    """The user's code, which all cases share."""

    scenario: Callable[..., Any]
    takes_seed: bool
    rows: str | Callable[[Any], Any]


class CaseResult(NamedTuple):
    """The result of a case. Errors are text, because not every exception can be unpickled."""

    rows: tuple[Row, ...] = ()
    warnings: tuple[tuple[type[Warning], str], ...] = ()
    error: str = ""
    traceback: str = ""

    @classmethod
    def of_error(cls, error: BaseException) -> "CaseResult":
        """Return the outcome of a case that has failed."""
        details = "".join(traceback.format_exception(error))
        return cls(error=f"{type(error).__name__}: {error}", traceback=details)


def packed(value: object) -> bytes:
    """Serialise a value with its lambdas, so that any executor can carry it.

    Raises:
        InputError: The value cannot be copied.
    """
    try:
        return pickled_with_code(value)
    except Exception as error:
        raise InputError(
            f"a function or value of the sweep cannot be copied ({error}): open files and"
            " connections inside the function, and return plain values"
        ) from error


def unpacked(data: bytes) -> Any:  # noqa: ANN401 (whatever was packed)
    """Return a copy of a value that was `packed`."""
    return pickle.loads(data)  # noqa: S301 (from the user's own script or workers)


def run_case(study: bytes, arguments: bytes) -> bytes:
    """Run a case on its own copy of the study, and return its packed `CaseResult`."""
    with ONE_AT_A_TIME, hidden_progress(), warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")  # The caller's filters decide later.
        try:
            outcome = CaseResult(rows=_rows(unpacked(study), unpacked(arguments)))
        except (Exception, SystemExit) as error:  # noqa: BLE001 (reported to the caller)
            outcome = CaseResult.of_error(error)
    distinct = dict.fromkeys((each.category, str(each.message)) for each in caught)
    return packed(outcome._replace(warnings=tuple(distinct)))


def _rows(study: Study, arguments: dict[str, Any]) -> tuple[Row, ...]:
    seed = arguments["seed"] if study.takes_seed else arguments.pop("seed")
    run = study.scenario(**arguments)
    if run is None:
        raise InputError("the function returned None: return the scenario")
    if isinstance(run, str | os.PathLike | Mapping):
        run = simulate(run, seed=seed)

    found = study.rows(run) if callable(study.rows) else _table(run, study.rows)
    if hasattr(found, "to_dict"):  # a DataFrame or a Series
        found = found.to_dict("records") if hasattr(found, "columns") else found.to_dict()
    is_table = isinstance(found, Iterable) and not isinstance(found, Mapping)
    rows = list(found) if is_table else [found]
    if not all(isinstance(row, Mapping) for row in rows):
        raise InputError(
            f"rows returned {found!r:.40}: return a dict such as {{'kwh': 12}}, or a list of dicts"
        )
    return tuple(dict(row) for row in rows)


def _table(run: object, name: str) -> Any:  # noqa: ANN401 (checked by the caller)
    if not hasattr(run, name):
        tables = [key for key in dir(run) if key[0] != "_" and isinstance(getattr(run, key), list)]
        raise InputError(
            f"a {type(run).__name__} has no table {name!r}: set rows to"
            f" {' or '.join([*map(repr, tables), 'a function'])}"
        )
    return getattr(run, name)
