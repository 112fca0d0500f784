"""The report of a crash test."""

import msgspec

SCHEMA = "tangleway.crash/1"
"""Name of the document's format."""


class CrashReport(msgspec.Struct, frozen=True, kw_only=True):
    """Results of a crash test."""

    schema: str = SCHEMA
    """Name of this format."""
    ok: bool
    """Whether there were no findings."""
    seed: int
    """Random seed that decided the kills."""
    rounds: int
    """Completed rounds."""
    kills: dict[str, dict[str, int]]
    """How often each process was killed, by operation."""
    starts_killed: int
    """All interrupted starts, including those counted in `kills`."""
    records: int
    """Accepted records, all of which are still in the ledger."""
    unanswered: int
    """Number of submissions that were repeated because no answer came in time."""
    repeated: int
    """Number of submissions that were repeated although they had been answered."""
    signatures: int
    """Number of different checkpoints and cosignatures that were received or found."""
    audited: list[str]
    """Names of the processes whose ledgers were completely audited at the end."""
    pruned: dict[str, int] = {}
    """How many records each store had pruned by the end."""
    took_s: float
    """How long the test took. [s]"""
    findings: list[str]
    """The lost records and contradictory answers that were found, at most twenty of them."""
    found: int
    """Number of all findings."""
    data: str | None
    """The folder with all data; None if it was deleted, because there were no findings."""


def crash_text(report: CrashReport) -> str:
    """Return the report as text."""
    again = f"{report.unanswered} submissions repeated without an answer"
    lines = [
        f"{report.rounds} rounds in {report.took_s:.0f} s, seed {report.seed}",
        *(f"killed {name}: {_kills_text(moments)}" for name, moments in report.kills.items()),
        f"{report.starts_killed} starts were interrupted",
        f"{report.records} transactions accepted, {again}, {report.repeated} with one",
        f"{report.signatures} checkpoints and cosignatures compared",
        f"stores audited from the first transaction on: {', '.join(report.audited) or 'none'}",
        *(
            f"{name} had pruned {count} transactions"
            for name, count in report.pruned.items()
            if count
        ),
        *(f"WRONG: {finding}" for finding in report.findings),
    ]
    if report.data is not None:
        lines.append(f"all data is in {report.data}")
    lines.append(
        "no transaction was lost or duplicated" if report.ok else f"{report.found} findings"
    )
    return "\n".join(lines)


def _kills_text(moments: dict[str, int]) -> str:
    parts = (f"{count} while {moment}" for moment, count in moments.items())
    return f"{sum(moments.values())} times ({', '.join(parts)})"
