"""The verb `bench`: what was measured, as a table or as JSON, with progress beside it."""

import json
import os
import signal
from pathlib import Path

import pytest

from ledger_core import DamagedError
from tangleway.cli import bench
from tangleway.cli.bench import MEASURED, BenchmarkProgress
from tangleway.cli.command import run_command
from tangleway.lab.benchmarks import Options, crash
from tangleway.lab.benchmarks.catalogue import CATALOGUE
from tangleway.lab.benchmarks.crash import CrashReport
from tangleway.lab.benchmarks.report import Result, summarize

REPORT = CrashReport(
    ok=True,
    seed=7,
    rounds=3,
    kills={"node": {"running": 3}},
    starts_killed=0,
    records=10,
    unanswered=1,
    repeated=2,
    signatures=9,
    audited=["node"],
    took_s=1.0,
    findings=[],
    found=0,
    data=None,
)


def measured(options: Options) -> list[Result]:
    """Stand in for a benchmark: note its options in its only figure's name."""
    options.progress(0, 1, "signing")
    options.progress(1, 1, "done")
    name = f"figure of {options.runs}{' quick' if options.is_quick else ''}"
    return [summarize(name, [4.0], unit="1/s", peer_name="p", peer_figures=[2.0])]


@pytest.fixture(autouse=True)
def stand_ins(monkeypatch: pytest.MonkeyPatch) -> None:
    """Measure nothing, on a machine without Numba."""
    monkeypatch.setattr("ledger_core.engines.compiled_code._PACKAGES", ("no-such-library",))
    for name in CATALOGUE:
        monkeypatch.setitem(CATALOGUE, name, measured)


def test_each_benchmark_has_a_subcommand() -> None:
    assert list(MEASURED) == list(CATALOGUE)


@pytest.mark.parametrize("verb", list(MEASURED))
def test_results_go_to_stdout_and_progress_to_stderr(
    verb: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_command(["bench", verb, "--runs", "3"]) == 0
    out, errors = capsys.readouterr()
    assert "figure of 3 " in out
    assert "2.00x" in out
    assert "quick" not in out
    if verb in bench.USE_ENGINE:
        engine, errors = errors.split("\n", 1)
        assert engine.startswith("signature engine: sodium.")
        assert "[fast]" in engine
    assert errors == "0 of 1 runs: signing\n1 of 1 runs: done\n"


def test_target_is_judged_below_the_table(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    result = summarize("site.syncs", [1, 5, 6], unit="syncs", peer_name="p", peer_figures=[4] * 3)
    monkeypatch.setitem(CATALOGUE, "site", lambda _: [result])
    assert run_command(["bench", "site"]) == 0
    out = capsys.readouterr().out
    assert "1.25x  0.25 to 1.50" in out
    assert out.endswith("target of site.syncs: ≤ 1x: missed by 25.0%\n")


def test_json_output_has_schema_machine_and_results(capsys: pytest.CaptureFixture[str]) -> None:
    assert run_command(["bench", "validator", "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert document["schema"] == "tangleway.bench/1"
    assert document["machine"]["cores"] > 0
    assert [result["ratio"] for result in document["results"]] == [2.0]


def test_quick_option_uses_fewer_runs_and_labels_the_result_inexact(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert run_command(["bench", "node", "--quick"]) == 0
    out = capsys.readouterr().out
    assert "figure of 2 quick" in out
    assert out.endswith("quick run: not exact enough to quote\n")


def test_bench_all_saves_every_result_and_reports_a_failed_benchmark(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:

    def failing(options: Options) -> list[Result]:
        raise DamagedError("The disk is broken.")

    monkeypatch.setitem(CATALOGUE, "verify", failing)
    folder = tmp_path / "performance"
    assert run_command(["bench", "all", str(folder), "--quick"]) == 0
    out, errors = capsys.readouterr()
    assert out == f"{tmp_path / 'performance.md'}\n"
    assert "verify was not measured: The disk is broken." in errors
    kept = {path.stem for path in folder.glob("*.json")}
    assert kept == set(CATALOGUE) - {"verify"}


def test_crash_benchmark_prints_text_or_json_and_exits_6_on_a_finding(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    asked = []

    def run(**options: object) -> CrashReport:
        asked.append((options["rounds"], options["seed"]))
        return REPORT

    monkeypatch.setattr(crash, "run", run)
    assert run_command(["bench", "crash", "--rounds", "3", "--seed", "7"]) == 0
    out, errors = capsys.readouterr()
    assert (asked, errors) == ([(3, 7)], "seed 7\n")
    assert out.endswith("no transaction was lost or duplicated\n")
    broken = CrashReport(
        **{**{f: getattr(REPORT, f) for f in REPORT.__struct_fields__}, "ok": False}
    )
    monkeypatch.setattr(crash, "run", lambda **_: broken)
    assert run_command(["bench", "crash", "--json"]) == 6
    out, errors = capsys.readouterr()
    assert json.loads(out)["schema"] == "tangleway.crash/1"
    assert errors.startswith("seed ")


def test_sigterm_runs_the_benchmarks_cleanup_and_exits_143(monkeypatch: pytest.MonkeyPatch) -> None:
    ended = []

    def interrupted(options: Options) -> list[Result]:
        try:
            os.kill(os.getpid(), signal.SIGTERM)
            return []
        finally:
            ended.append(options.runs)

    monkeypatch.setitem(CATALOGUE, "node", interrupted)
    before = signal.getsignal(signal.SIGTERM)
    with pytest.raises(SystemExit) as end:
        run_command(["bench", "node"])
    assert (end.value.code, ended) == (143, [9])
    assert signal.getsignal(signal.SIGTERM) is before


def test_progress_on_a_terminal_overwrites_one_line(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    progress = BenchmarkProgress()
    progress(0, 1, "signing")
    progress(1, 1, "done")
    clear = bench.CLEAR_LINE
    assert capsys.readouterr().err == f"{clear}0 of 1 runs: signing{clear}1 of 1 runs: done\n"
