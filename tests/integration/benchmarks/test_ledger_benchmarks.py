"""Benchmarks of whole ledgers, made small: each gives the figures that it promises."""

from pathlib import Path

import pytest

from tangleway.lab.benchmarks import growth, latency, node, parts, stored, toll
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.report import Result
from tangleway.lab.benchmarks.stored import EMPTY


@pytest.fixture
def options(tmp_path: Path) -> Options:
    """Return what makes a benchmark short."""
    return Options(runs=1, is_quick=True, engine="sodium", folder=tmp_path)


def named(results: list[Result], folder: Path) -> dict[str, float]:
    """Return the medians by name, after a look that nothing is left behind."""
    assert list(folder.iterdir()) == []
    return {result.name: result.median for result in results}


@pytest.mark.slow
def test_growth_benchmark_reports_rate_memory_and_disk_use(
    options: Options, tmp_path: Path
) -> None:
    """They are measured around both ledger sizes."""
    found = named(growth.run(options, young=1_000, grown=30_000), tmp_path)
    assert list(found) == ["growth.rate_ratio", "growth.resident_mb", "growth.disk_bytes"]
    assert found["growth.rate_ratio"] > 0
    assert 256 < found["growth.disk_bytes"] < 2_000


@pytest.mark.slow
def test_verify_benchmark_reports_the_audit_rate(
    options: Options, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stored, "AUDITED_QUICK", 1_000)
    found = named(stored.run_verify(options), tmp_path)
    assert list(found) == ["verify.rate"]
    assert found["verify.rate"] > 0


@pytest.mark.slow
def test_restart_benchmark_reports_recovery_time_with_an_empty_node_as_baseline(
    options: Options, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stored, "KILLED_WITH_QUICK", 1_000)
    results = stored.run_restart(options)
    assert results[0].peer is not None
    assert results[0].peer.name == EMPTY
    assert named(results, tmp_path)["restart.seconds"] > 0


@pytest.mark.slow
def test_latency_benchmark_reports_durable_and_final_percentiles(
    options: Options, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Four validators follow a node, and three of them make each transfer final."""
    monkeypatch.setattr(node, "OFFERED_QUICK", 20)
    monkeypatch.setattr(node, "ONE_AT_A_TIME", 5)
    found = named(latency.run(options), tmp_path)
    assert list(found) == [
        f"node.{what}_{which}_ms"
        for what in ("durable", "half_load", "offered10k", "final")
        for which in ("p50", "p99")
    ]
    assert 0 < found["node.durable_p50_ms"] < found["node.final_p50_ms"]


def test_breakdown_benchmark_lists_the_nodes_steps_slowest_first(
    options: Options, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(parts, "BATCHES", 2)
    found = named(parts.run(options), tmp_path)
    assert {"parts.signatures", "parts.rules", "parts.log", "parts.index"} <= set(found)
    assert sorted(found.values(), reverse=True) == list(found.values())


SCENARIO = """
import json, sys
words = sys.argv
found = {"toll_p50": 20.0, "toll_p99": 30.0, "settle_p50": 2.0, "settle_p99": SETTLE}
with open(words[words.index("--json") + 1], "w") as file:
    json.dump({"latency_ms": found}, file)
sys.exit(CODE)
"""


def scenario(*, settle: str = "3.0", code: str = "0") -> str:
    """Return a program that stands in for the command."""
    return SCENARIO.replace("SETTLE", settle).replace("CODE", code)


def test_toll_benchmark_reports_the_latencies_from_the_scenario_result(
    options: Options, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They are compared with its settlements."""
    monkeypatch.setattr(toll, "_COMMAND", scenario())
    results = toll.run(options)
    assert [result.ratio for result in results] == [10.0, 10.0, None]
    assert named(results, tmp_path) == {
        "toll.p50_ms": 20.0,
        "toll.p99_ms": 30.0,
        "toll.alone_p50_ms": 20.0,
    }


@pytest.mark.parametrize(
    ("command", "sentence"),
    [
        (scenario(code="6"), "The scenario commute ended with 6"),
        (scenario(settle="None"), "The scenario commute measured no settle_p99."),
    ],
)
def test_toll_benchmark_raises_if_its_scenario_fails_or_lacks_a_measurement(
    options: Options, monkeypatch: pytest.MonkeyPatch, command: str, sentence: str
) -> None:
    monkeypatch.setattr(toll, "_COMMAND", command)
    with pytest.raises(toll.ScenarioFailedError, match=sentence):
        toll.run(options)
