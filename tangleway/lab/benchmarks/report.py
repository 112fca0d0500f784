"""The report of a benchmark: how results are measured, saved and printed."""

import os
import platform
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from statistics import median

import msgspec

from tangleway.basics.text_table import table_lines

SCHEMA = "tangleway.bench/1"
"""Name and version of the document's format; an incompatible format gets a new version."""

_CPU_FACTS = Path("/proc/cpuinfo")
"""Linux's file with the processor's name and features."""

IFMA = "AVX-512 IFMA"
AVX512 = "AVX-512F"
AVX2 = "AVX2"

_VECTOR_FLAGS = {"avx512ifma": IFMA, "avx512f": AVX512, "avx2": AVX2}
"""Vector instructions by Linux's flag, the fastest first."""


class Machine(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The machine that was measured."""

    cpu: str
    """Name of the processor."""
    vectors: str = ""
    """Its fastest vector instructions, such as `AVX2`; empty if they are not known."""
    cores: int
    """Processor cores that this process may use."""
    python: str
    """Python's name and version."""
    os: str
    """Operating system and its version."""
    measured_on: str = ""
    """The date. [ISO 8601]"""
    load: float = 0.0
    """Mean number of processes that needed a core in the minute before the benchmark. If it is more
    than a few tenths, the measurement is disturbed."""
    is_quick: bool = False
    """Whether this was a quick run, whose figures are too inaccurate to quote."""


UNIT_NAMES = {"records/s": "transactions/s", "us/record": "us/transaction"}
"""The names in tables of those units that have another one in JSON."""


class Peer(msgspec.Struct, frozen=True, kw_only=True):
    """The reference that a result is compared with."""

    name: str
    """Name of the reference, which was measured in the same runs."""
    median: float
    """Median of the reference, in the unit of the result."""
    pairs: tuple[tuple[float, float], ...] = ()
    """The result's and the reference's value in each run; empty in files of early releases."""


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """Summary of the runs of one measurement."""

    name: str
    """The name of the measured quantity."""
    unit: str
    """Unit of the measured values, for example ``records/s``."""
    median: float
    """Median of all runs."""
    min: float
    """Smallest value of all runs."""
    max: float
    """Largest value of all runs."""
    runs: int
    """How many runs there were."""
    peer: Peer | None = None
    """The reference that was measured in the same runs, if there is one."""
    ratio: float | None = None
    """The result divided by the reference's value, as the median over all runs. Noise that slows
    both cancels out."""
    ratio_min: float | None = None
    """The lowest ratio of a run."""
    ratio_max: float | None = None
    """The highest ratio of a run."""

    @property
    def ratio_range(self) -> tuple[float, float] | None:
        """The lowest and the highest ratio; for a file that lacks them, those of its pairs."""
        if self.ratio_min is not None and self.ratio_max is not None:
            return self.ratio_min, self.ratio_max
        ratios = [own / other for own, other in (self.peer.pairs if self.peer else ()) if other]
        return (min(ratios), max(ratios)) if ratios else None

    @property
    def unit_name(self) -> str:
        """The unit as tables show it."""
        return UNIT_NAMES.get(self.unit, self.unit)


class Document(msgspec.Struct, frozen=True, kw_only=True):
    """Results of a benchmark."""

    schema: str = SCHEMA
    """Name of this format."""
    machine: Machine
    """The machine that was measured."""
    results: list[Result]
    """The results, in the order of measurement."""


def this_machine(*, is_quick: bool = False) -> Machine:
    """Describe this machine.

    Args:
        is_quick: Whether this is a quick run, whose figures are too inaccurate to quote.
    """
    return Machine(
        measured_on=datetime.now(UTC).date().isoformat(),
        load=round(os.getloadavg()[0], 2),
        is_quick=is_quick,
        cpu=_cpu_name(_CPU_FACTS) or platform.processor() or platform.machine() or "unknown",
        vectors=_vector_instructions(_CPU_FACTS),
        cores=len(os.sched_getaffinity(0)),
        python=f"{platform.python_implementation()} {platform.python_version()}",
        os=f"{platform.system()} {platform.release()}",
    )


def measure(one_run: Callable[[], float], *, runs: int) -> list[float]:
    """Run a measurement several times.

    Args:
        one_run: Measures once and returns the measured value.
        runs: Number of runs; a reliable median needs at least five.

    Returns:
        The measured values, in order.

    >>> measure(iter([3.0, 1.0, 2.0]).__next__, runs=3)
    [3.0, 1.0, 2.0]
    """
    assert runs >= 1, "no figure without a run"
    return [one_run() for _ in range(runs)]


def summarize(
    name: str,
    figures: Sequence[float],
    *,
    unit: str,
    peer_name: str | None = None,
    peer_figures: Sequence[float] = (),
) -> Result:
    """Summarize the runs of one measurement, with a reference.

    Args:
        name: What was measured.
        figures: The measured value of each run, at least one.
        unit: Unit of the measured values.
        peer_name: Name of the reference, if any.
        peer_figures: The reference's value in each of the same runs.

    >>> summarize("hash", [4.0, 8.0], unit="1/s", peer_name="copy", peer_figures=[2.0, 2.0]).ratio
    3.0
    """
    peer = None
    ratios = []
    if peer_name is not None:
        pairs = tuple(zip(figures, peer_figures, strict=True))
        peer = Peer(name=peer_name, median=median(peer_figures), pairs=pairs)
        ratios = [figure / beside for figure, beside in pairs]
    return Result(
        name=name,
        unit=unit,
        median=median(figures),
        min=min(figures),
        max=max(figures),
        runs=len(figures),
        peer=peer,
        ratio=median(ratios) if ratios else None,
        ratio_min=min(ratios, default=None),
        ratio_max=max(ratios, default=None),
    )


def encode(document: Document) -> bytes:
    """Return a document as indented JSON."""
    return as_json(document) + b"\n"


def as_json(value: msgspec.Struct) -> bytes:
    """Return any report as indented JSON, without a newline at its end."""
    return msgspec.json.format(msgspec.json.encode(value), indent=2)


def table(document: Document) -> str:
    """Return a document as plain text: one line for each result, and one for the machine."""
    header = ("what", "median", "min", "max", "unit", "runs", "peer", "ratio", "range")
    rows = [header, *(_result_cells(result) for result in document.results)]
    lines = table_lines(rows, numbers={"median", "min", "max", "runs", "ratio", "range"})
    machine = document.machine
    facts = f"{machine.cpu}, {machine.cores} cores, {machine.python}, {machine.os}"
    note = ["quick run: not exact enough to quote"] if machine.is_quick else []
    return "\n".join([*lines, facts, *note])


def _result_cells(result: Result) -> tuple[str, ...]:
    peer = f"{result.peer.name} {_format_number(result.peer.median)}" if result.peer else "-"
    ratio = f"{result.ratio:.2f}x" if result.ratio is not None else "-"
    extremes = "{:.2f} to {:.2f}".format(*result.ratio_range) if result.ratio_range else "-"
    figures = (_format_number(figure) for figure in (result.median, result.min, result.max))
    return (result.name, *figures, result.unit_name, str(result.runs), peer, ratio, extremes)


def _format_number(value: float) -> str:
    """Return a number with at least three digits, and separators between thousands."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def _cpu_name(facts: Path) -> str:
    return _cpu_fact(facts, "model name")


def _vector_instructions(facts: Path) -> str:
    flags = _cpu_fact(facts, "flags").split()
    return next((name for flag, name in _VECTOR_FLAGS.items() if flag in flags), "")


def _cpu_fact(facts: Path, key: str) -> str:
    """Return a fact about the first processor; empty if the system does not provide it."""
    try:
        lines = facts.read_text("utf-8").splitlines()
    except OSError:
        return ""
    return next((line.partition(":")[2].strip() for line in lines if line.startswith(key)), "")
