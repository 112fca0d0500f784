"""The plan of a campaign: one seed decides whom to kill, and every moment comes up."""

import time
from collections import Counter
from itertools import islice
from pathlib import Path

import pytest

from tangleway.lab.benchmarks.crash import CrashReport, crash_text
from tangleway.lab.benchmarks.crash.kills import STARTS_MAX, Kill, Moment, carry_out, planned_kills
from tangleway.lab.benchmarks.sites import NotReadyError, SiteProcess
from tangleway.node import NodeSettings
from tests.support.patience import PATIENCE_S


def test_kill_plan_is_determined_by_its_seed() -> None:
    first, again, other = (list(islice(planned_kills(seed, ["city"]), 50)) for seed in (7, 7, 8))
    assert first == again
    assert first != other


def test_kill_plan_covers_every_process_and_every_crash_moment() -> None:
    kills = list(islice(planned_kills(1, ["city", "auditor"]), 200))
    assert {kill.victim for kill in kills} == {"node", "city", "auditor"}
    counted = Counter(kill.moment for kill in kills)
    assert set(counted) == set(Moment)
    for kill in kills:
        assert 1 <= len(kill.delays_s) <= (STARTS_MAX if kill.moment is Moment.STARTING else 1)


def test_without_validators_only_the_node_is_killed() -> None:
    assert {kill.victim for kill in islice(planned_kills(1, []), 20)} == {"node"}


@pytest.mark.heavy
def test_process_that_exits_by_itself_is_reported_with_its_error_output(tmp_path: Path) -> None:
    settings = NodeSettings(network="n", key_file="missing", genesis_file="g", data="data")
    victim = SiteProcess("node", folder=tmp_path, module="tangleway.node", settings=settings)
    victim.spawn()
    with pytest.raises(NotReadyError, match=r"node ended before it was ready: .*missing"):
        victim.wait_ready()
    kill = Kill("node", Moment.RUNNING, lead_s=0.0, delays_s=(0.0,))
    with pytest.raises(NotReadyError, match=r"node ended by itself: .*missing"):
        carry_out(kill, victim)


def test_waiting_for_a_process_that_never_gets_ready_times_out(tmp_path: Path) -> None:
    settings = NodeSettings(network="n", key_file="missing", genesis_file="g", data="data")
    victim = SiteProcess("node", folder=tmp_path, module="timeit", settings=settings)
    victim.spawn()
    begin_s = time.monotonic()
    with pytest.raises(NotReadyError, match=r"node (was not ready within 0 s|ended before)"):
        victim.wait_ready(0.0)
    victim.kill()
    assert time.monotonic() - begin_s < PATIENCE_S


def test_crash_report_lists_rounds_kills_findings_and_the_data_folder() -> None:
    report = CrashReport(
        ok=False,
        seed=7,
        rounds=3,
        kills={"node": {"log": 1, "running": 2}},
        starts_killed=4,
        records=50,
        unanswered=5,
        repeated=6,
        signatures=8,
        audited=["city"],
        took_s=9.5,
        findings=["a record is gone"],
        found=1,
        data="/there",
    )
    text = crash_text(report)
    assert "3 rounds in 10 s, seed 7" in text
    assert "killed node: 3 times (1 while log, 2 while running)" in text
    assert "WRONG: a record is gone" in text
    assert text.endswith("all data is in /there\n1 findings")
