"""Runs one case of a parameter sweep, in a worker or in the script's own process.

A *case* is one combination of the sweep's arguments. It arrives as pickles, its *parts*. A worker
caches the parts that several cases share, so that they need not be sent again.
"""

import gc
import os
import pickle
import socket
import traceback
import warnings
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from importlib import import_module
from types import ModuleType
from typing import Any, NamedTuple

from ledger_core import InputError
from tangleway.basics.paused_collection import paused_collection
from tangleway.basics.progress_bars import hidden_progress
from tangleway.scripting.comparisons.summary import RunSummary
from tangleway.scripting.copying import Copy, copy_of, load_all
from tangleway.scripting.frames import FrameLayout, Row
from tangleway.scripting.seeding import FileSeed, kept_generators, seeded_case
from tangleway.scripting.sweeps.collecting import collect_rows
from tangleway.scripting.sweeps.module_state import (
    ModuleReport,
    ModuleSnapshot,
    Variable,
    replaced_variables,
)
from tangleway.scripting.turns import own_turn

GARBAGE_BYTES_MAX = 16_000_000
"""Collect garbage after cases of this total size. A copied function and its variables refer to each
other, and Python's collector counts objects, however large they are."""

RESEND_WITH_ALL_PARTS = b""
"""The result of a case that must be sent again, with all of its parts."""

_WRONG_ROWS_ERRORS = (InputError, AttributeError, KeyError, NameError, TypeError)
"""The errors of `rows` that suggest a wrong name or type, rather than an unusual run."""


class Study(NamedTuple):
    """The user's code, which all cases share."""

    scenario: Callable[..., Any]
    takes_seed: bool
    rows: str | Callable[[Any], Any]
    shared: Mapping[Variable, object] = {}
    """The objects in it that are also variables of the user's modules."""
    file_seeds: frozenset[FileSeed] = frozenset()
    """The seeds of the tables that the script has read from files."""
    is_compared: bool = False
    """Whether each case returns its figures, too."""
    is_mapped: bool = False
    """Whether these include its settings and traffic."""


class CasePart(NamedTuple):
    """A pickle that several cases may need."""

    number: int | None
    """The number by which a process keeps it during the sweep; None if it is not to be kept."""
    data: bytes
    """Empty if the process is thought to have it."""


class PackedCase(NamedTuple):
    """A case in a form that any executor can carry."""

    parts: tuple[CasePart, ...]
    """The study, and the arguments that are objects. They share their global variables."""
    plain_arguments: dict[str, Any]
    """The numbers and texts, and None in the place of each other argument."""
    names: frozenset[str]
    """The names that the code in the parts mentions."""
    sweep_id: str
    caller: str
    """The `process_name` of the script."""


class CaseResult(NamedTuple):
    """The result of a case. Errors are text, because not every exception can be unpickled."""

    rows: tuple[Row, ...] = ()
    layout: FrameLayout | None = None
    warnings: tuple[tuple[type[Warning], str], ...] = ()
    error: str = ""
    traceback: str = ""
    is_rows_mistake: bool = False
    """Whether the error suggests that the argument `rows` is wrong."""
    has_own_seed: bool = False
    """Whether one of its scenarios has a `seed` that the script has set."""
    modules: ModuleReport | None = None
    """None if it ran in the script's process."""
    summary: RunSummary | None = None

    @classmethod
    def of_error(cls, error: BaseException) -> "CaseResult":
        """Return the outcome of a case that has failed."""
        details = "".join(traceback.format_exception(error))
        return cls(error=f"{type(error).__name__}: {error}", traceback=details)


@dataclass
class _Process:
    """What this process remembers from one case to the next."""

    sweep_id: str = ""
    modules: ModuleSnapshot = field(default_factory=ModuleSnapshot)
    parts: dict[int, bytes] = field(default_factory=dict)
    """The parts of that sweep's cases, by their numbers."""
    garbage_bytes: int = 0
    collections: int = 0
    """How often Python had collected its middle generation at the last clean-up."""


_PROCESS = _Process()


def process_name() -> str:
    """Return a name that distinguishes this process from the others of a cluster."""
    return f"{socket.gethostname()}:{os.getpid()}"


def packed(value: object, *, is_result: bool = False) -> Copy:
    """Serialise a value with its lambdas.

    Raises:
        InputError: The value cannot be copied.
    """
    with copying_errors():
        return copy_of(value, is_result=is_result)


@contextmanager
def copying_errors() -> Iterator[None]:
    """Raise an `InputError` if the block cannot copy a value."""
    try:
        yield
    except Exception as error:
        raise InputError(
            f"a function or value of the sweep cannot be copied ({error}): open files and"
            " connections inside the function, and return plain values"
        ) from error


def unpacked(data: bytes) -> Any:  # noqa: ANN401 (whatever was packed)
    """Return a copy of a value that was `packed`."""
    return pickle.loads(data)  # noqa: S301 (from the user's own script or workers)


def run_case(case: PackedCase) -> bytes:
    """Run a case on its own copy of the study, and return its packed `CaseResult`.

    It raises no error of the case, so an error from its executor means that it has not run.
    """
    with own_turn():
        is_worker = case.caller != process_name()
        if is_worker and _PROCESS.sweep_id != case.sweep_id:
            _PROCESS.modules = ModuleSnapshot()
            _PROCESS.sweep_id = case.sweep_id
            _PROCESS.parts = {}
        pickles = [_pickle_of(part) if is_worker else part.data for part in case.parts]
        if not all(pickles):
            return RESEND_WITH_ALL_PARTS

        result = _packed_result(case, pickles, is_worker=is_worker)
        _PROCESS.garbage_bytes += sum(map(len, pickles))
        if _PROCESS.garbage_bytes > GARBAGE_BYTES_MAX:
            _collect_garbage()
    return result


def _pickle_of(part: CasePart) -> bytes:
    if part.number is None:
        return part.data
    if part.data:
        _PROCESS.parts[part.number] = part.data
    return _PROCESS.parts.get(part.number, b"")


def _collect_garbage() -> None:
    """Free the copies of earlier cases. After short cases, they are still young, which is fast."""
    has_aged = gc.get_stats()[1]["collections"] != _PROCESS.collections
    gc.collect(2 if has_aged else 1)
    _PROCESS.garbage_bytes = 0
    _PROCESS.collections = gc.get_stats()[1]["collections"]


def reset_modules() -> bool:
    """Prepare a worker for another sweep; False if cases have changed the user's modules."""
    _PROCESS.parts = {}
    return _PROCESS.modules.reset()


def _packed_result(case: PackedCase, pickles: list[bytes], *, is_worker: bool) -> bytes:
    modules = _PROCESS.modules
    names = set(case.names)

    with kept_generators(), hidden_progress(), warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")  # The caller's filters decide later.
        try:
            study, objects = load_all(*pickles)
            arguments = case.plain_arguments | objects
            texts = (value for value in arguments.values() if isinstance(value, str))
            names |= {text.rpartition(":")[2] for text in texts}
            if is_worker:
                modules.extend(is_before_case=True)
            outcome = _outcome(study, arguments)
        except (Exception, SystemExit) as error:  # noqa: BLE001 (reported to the caller)
            outcome = CaseResult.of_error(error)

    distinct = dict.fromkeys((each.category, str(each.message)) for each in caught)
    outcome = outcome._replace(warnings=tuple(distinct))
    if is_worker:
        modules.extend(is_before_case=False)
        outcome = outcome._replace(modules=modules.report(names))
    try:
        return packed(outcome, is_result=True).data
    except InputError as error:
        failure = CaseResult.of_error(error)._replace(is_rows_mistake=True, modules=outcome.modules)
        return packed(failure).data


def playing() -> ModuleType:
    """Return the module that simulates. A script that leaves that to its workers never loads it."""
    with kept_generators(), warnings.catch_warnings(action="ignore"), paused_collection():
        return import_module("tangleway.scripting.sweeps.playing")


def _outcome(study: Study, arguments: dict[str, Any]) -> CaseResult:
    seed = arguments["seed"] if study.takes_seed else arguments.pop("seed")
    with seeded_case(seed, study.file_seeds) as seeded, replaced_variables(study.shared):
        run = study.scenario(**arguments)
        if run is None:
            raise InputError("the function returned None: return the scenario")
        settings: dict[str, str] = {}
        if isinstance(run, str | os.PathLike | Mapping):
            run, settings = playing().play(run, seed=seed, with_settings=study.is_mapped)
        elif hasattr(run, "finish") and isinstance(run, playing().Town):
            with run as town:
                run = town.finish()
        summary = _summary_of(run, study, settings)
        try:
            rows, layout = collect_rows(run, study.rows)
        except _WRONG_ROWS_ERRORS as error:
            return CaseResult.of_error(error)._replace(is_rows_mistake=True)
    return CaseResult(rows=rows, layout=layout, has_own_seed=seeded.is_overruled, summary=summary)


def _summary_of(run: object, study: Study, settings: dict[str, str]) -> RunSummary | None:
    summarise = getattr(run, "_summary", None)
    if not (study.is_compared and callable(summarise)):
        return None
    summary: RunSummary = summarise(with_traffic=study.is_mapped)
    return replace(summary, settings=settings or summary.settings)
