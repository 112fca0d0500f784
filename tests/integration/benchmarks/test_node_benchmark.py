"""The node's benchmark on a real node: it gives every figure that it promises."""

from pathlib import Path

import pytest

from tangleway.lab.benchmarks import node
from tangleway.lab.benchmarks.building_blocks import DISK, PEER
from tangleway.lab.benchmarks.load import LoadGenerator, UnexpectedVerdictError
from tangleway.lab.benchmarks.options import Options
from tangleway.lab.benchmarks.running import running_node
from tangleway.lab.benchmarks.traffic import TOGETHER, Traffic


def test_node_benchmark_reports_all_figures_with_their_baselines_and_progress(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for amount, few in {
        "TRANSFERS_QUICK": TOGETHER,
        "SINGLY_QUICK": TOGETHER,
        "DATABASE_S": 0.1,
        "ONE_AT_A_TIME": 3,
        "OFFERED_QUICK": 20,
    }.items():
        monkeypatch.setattr(node, amount, few)
    received: list[tuple[int, int, str]] = []
    options = Options(
        runs=2,
        is_quick=True,
        engine="sodium",
        folder=tmp_path,
        progress=lambda *step: received.append(step),
    )
    results = node.run(options)
    named = {result.name: result for result in results}
    assert [name for name in named if name != "node.singly_postgresql"] == [
        "node.throughput",
        "node.singly",
        "node.durable_p50_ms",
        "node.durable_p99_ms",
        "node.half_load_p50_ms",
        "node.half_load_p99_ms",
        "node.offered10k_p50_ms",
        "node.offered10k_p99_ms",
    ]
    assert all(result.median > 0 and result.runs == 2 for result in results)
    peers = {name: result.peer.name for name, result in named.items() if result.peer}
    expected = {"node.throughput": PEER, "node.durable_p50_ms": DISK}
    if "node.singly_postgresql" in named:
        expected |= {"node.singly": node.DATABASE, "node.singly_postgresql": PEER}
    assert peers == expected
    assert (received[0][:2], received[-1]) == ((0, 2), (2, 2, "done"))
    assert list(tmp_path.iterdir()) == [], "nothing is left behind"


def test_benchmark_fails_if_the_node_rejects_a_transaction(tmp_path: Path) -> None:
    traffic = Traffic()
    with running_node(tmp_path, traffic, engine="sodium") as load:
        assert isinstance(load, LoadGenerator)
        load.send_all(traffic.funding(), in_flight=1)
        (record,) = traffic.single_payments(1)
        load.one_at_a_time([record])
        with pytest.raises(UnexpectedVerdictError, match="ALREADY_ACCEPTED"):
            load.one_at_a_time([record])
        with pytest.raises(UnexpectedVerdictError, match="not a whole number of records"):
            load.send_all([record[:-1]], in_flight=1)
