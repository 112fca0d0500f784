"""Whole simulated worlds: repeatable, under trouble, and able to fail."""

import gc
import json
import os
import select
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from scenarios import data_worth, find_scenario, load_scenario
from scenarios.reporting.page import page_of
from scenarios.schema.document import Must, Scenario, TroubleTable
from scenarios.simulation import Worker, outcomes, simulate
from scenarios.simulation.injected_bugs import Plant
from scenarios.simulation.world import World
from tests.integration.scenarios.simulated_failures import failures
from tests.integration.scenarios.town_without_till import town_without_till
from tests.support.patience import PATIENCE_S, until
from tests.support.processes import forked_process
from tests.support.processes.process_watch import watch_process
from tests.support.processes.running_command import run_here, running_command
from tests.support.shares import slow_after

TROUBLE = TroubleTable(
    over_s=1_200,
    agent_crashes=6,
    blackouts=1,
    node_crashes=1,
    cuts=8,
    broker_losses=1,
    storms=10,
    clogs=2,
    clock_jumps=1,
    drift_ppm=200,
)
"""Much trouble for a small town."""

PLANTS = {
    "forgets_sync": range(1, 13),
    "repeats_start": range(4, 25),
    "forgets_deadline": range(3, 25),
    "submits_second_best": range(1, 13),
    "never_reclaims": range(27, 65),
}
"""Planted faults, and seeds of which some find them."""


@pytest.fixture(scope="module")
def town() -> Scenario:
    """Give the demo's town, in trouble."""
    scenario = town_without_till()
    return msgspec.structs.replace(scenario, trouble=TROUBLE, time_limit_s=900.0, must=Must())


@pytest.fixture
def forked_workers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Fork the workers of `simulate`. They share the template's hash seed, and end with it."""

    def start(words, *, stdin, stdout, text, **_):
        words = [word for word in words if not word.startswith("--parent=")]
        return forked_process.start(words, stdin=stdin, stdout=stdout, text=text)

    forking = SimpleNamespace(Popen=start, PIPE=subprocess.PIPE)
    monkeypatch.setattr("scenarios.simulation.seeds.subprocess", forking)


def test_simulated_commute_scenario_passes_all_checks_without_faults() -> None:
    outcome = simulate(load_scenario(find_scenario("commute")), 7)
    assert not failures(outcome)
    assert outcome.told == ()
    assert outcome.events > 100
    assert {"must_charge", "must_park", "must_toll"} <= {each.name for each in outcome.findings}


def test_long_node_outage_leaves_no_seller_unpaid() -> None:
    """Both charges end meanwhile, and are paid in full when it is back."""
    scenario = load_scenario(find_scenario("node_restored"))
    fault = msgspec.structs.replace(scenario.fault[0], at_s=420, away_s=60_000)
    outcome = simulate(msgspec.structs.replace(scenario, fault=(fault,), time_limit_s=1_500.0), 1)
    assert not failures(outcome)
    details = {each.name: each.detail for each in outcome.findings}
    assert "at most 0 remained unpaid" in details["delivery_within_one_slice"]


def test_simulated_data_market_passes_its_checks_and_parking_data_is_worth_its_price() -> None:
    """Cars park by data that they have paid for, a cheat is detected, and all accounts agree."""
    outcome = simulate(load_scenario(find_scenario("air_and_bays")), 5, is_pictured=True)
    assert not failures(outcome)
    assert outcome.picture is not None
    rows = [each.row for each in outcome.picture.sessions]
    worth = data_worth(rows)
    assert worth is not None
    assert worth.cars == 3
    assert worth.is_worth_it
    (unpaid,) = (row for row in rows if row.buyer == "tabloid")
    assert unpaid.reason == "the agreed time is over"  # It was paused, like an offline reader.
    assert "worth its price" in page_of(outcome.picture)


@pytest.mark.slow
@pytest.mark.seeds(1)
def test_paid_data_channels_keep_their_invariants_under_random_faults(seed: int) -> None:
    """Paying readers get keys that decrypt the messages, despite crashes and cut links."""
    scenario = load_scenario(find_scenario("air_and_bays"))
    trouble = msgspec.structs.replace(TROUBLE, over_s=2_400, blackouts=0, clock_jumps=0)
    outcome = simulate(
        msgspec.structs.replace(scenario, trouble=trouble, time_limit_s=900.0, must=Must()), seed
    )
    assert not failures(outcome)
    checks = {each.name for each in outcome.findings}
    assert {"keys_for_money", "slices_have_one_key", "paid_messages_open"} <= checks


def test_shared_feeder_never_exceeds_its_power_limit() -> None:
    """That holds despite crashes, and the report says so."""
    outcome = simulate(load_scenario(find_scenario("short_feeder")), 1, is_pictured=True)
    assert not failures(outcome)
    assert outcome.picture is not None
    assert "never above the limit" in page_of(outcome.picture)


def test_finished_simulation_is_garbage_collected() -> None:
    """Otherwise a search over many seeds would fill the machine's memory."""
    earlier = [each for each in gc.get_objects() if type(each) is World]  # of other tests
    assert not failures(simulate(load_scenario(find_scenario("one_charge")), 1))
    gc.collect()
    assert not [each for each in gc.get_objects() if type(each) is World and each not in earlier]


@pytest.mark.seeds(*slow_after(1, [1, 2, 3]))
def test_accounts_stay_consistent_under_crashes_outages_and_wrong_clocks(
    town: Scenario, seed: int
) -> None:
    outcome = simulate(town, seed)
    assert not failures(outcome), "\n".join(outcome.told)
    assert len(outcome.told) == 30


@pytest.mark.parametrize("seed", slow_after(1, [3, 7, 10, 11]))
def test_clocks_off_by_up_to_an_hour_lose_no_money_and_all_sessions_end(
    town: Scenario, seed: int
) -> None:
    wrong = TroubleTable(over_s=1_500, wrong_hours=25, storms=2)
    assert not failures(simulate(msgspec.structs.replace(town, trouble=wrong), seed))


@pytest.mark.slow
@pytest.mark.seeds(152, 174990660)  # Idle time that nobody saw coming; a lost last voucher.
def test_fifty_car_scenario_with_mixed_faults_keeps_all_invariants(seed: int) -> None:
    outcome = simulate(load_scenario(find_scenario("mixed_faults")), seed)
    assert not failures(outcome), "\n".join(outcome.told)
    assert outcome.virtual_s > 60


def test_same_seed_gives_the_same_digest_in_any_worker_process(
    town: Scenario, tmp_path: Path
) -> None:
    """Another seed gives another digest."""
    file = tmp_path / "town.toml"
    text = find_scenario("commute").read_text("utf-8").split("[must]")[0]
    file.write_text(text + "\n[trouble]\nover_s = 1200\nagent_crashes = 3\nstorms = 2\n", "utf-8")
    worker = Worker(file)
    try:
        alone = [worker.play(seed).digest for seed in (1, 2, 1)]
    finally:
        worker.close()
    beside = {each.seed: each.digest for each in outcomes(file, range(1, 3), jobs=2)}
    assert alone[0] == alone[2] == beside[1]
    assert alone[1] == beside[2]
    assert len(set(beside.values())) == 2


@pytest.mark.parametrize("name", slow_after(1, PLANTS))
def test_each_injected_bug_violates_an_invariant_for_some_seed(town: Scenario, name: str) -> None:
    """That seed passes without the bug."""
    plant = Plant(**{name: True})
    for seed in PLANTS[name]:
        if failures(simulate(town, seed, plant=plant)):
            assert not failures(simulate(town, seed))
            return
    pytest.fail(f"no seed has found the fault {name}")


def test_simulate_command_writes_its_json_result(tmp_path: Path) -> None:
    target = tmp_path / "result.json"
    done = run_here("simulate", "commute", "--seeds", "1..3", "--jobs", "2", "--json", target)
    assert done.returncode == 0, done.stderr
    assert "3 seeds, 0 failed" in done.stdout
    document = json.loads(target.read_text("utf-8"))
    assert document["schema"] == "tangleway.simulate/1"
    assert document["seeds"] == [1, 3]
    assert document["ok"] is True
    assert document["failures"] == []
    assert sorted(document["digests"]) == ["1", "2", "3"]
    assert document["virtual_s"] > 60
    assert document["wall_s"] > 0


@pytest.mark.usefixtures("forked_workers")
def test_failed_seed_exits_with_6_and_prints_the_command_to_reproduce_it(tmp_path: Path) -> None:
    """Report and JSON result name the failed invariant."""
    file = tmp_path / "greedy.toml"
    text = find_scenario("commute").read_text("utf-8").split("[must]")[0]
    file.write_text(text + "\n[must]\ncharge = 999\n", "utf-8")
    target = tmp_path / "result.json"
    done = run_here("simulate", file, "--seed", "5", "--json", target)
    assert done.returncode == 6
    assert f"repeat it: tangleway simulate {file} --seed 5" in done.stdout
    document = json.loads(target.read_text("utf-8"))
    assert document["ok"] is False
    assert [each["invariant"] for each in document["failures"]] == ["must_charge"]
    assert document["failures"][0]["seed"] == 5


@pytest.mark.usefixtures("forked_workers")
def test_interrupted_multi_seed_run_resumes_from_its_result_file(tmp_path: Path) -> None:
    """A result file that is damaged or does not match is replaced."""
    hunt = ("simulate", "one_charge", "--seeds", "1..4", "--jobs", "1", "--json")
    whole, target = tmp_path / "whole.json", tmp_path / "seeds.json"
    assert run_here(*hunt, whole).returncode == 0
    document = json.loads(whole.read_text("utf-8"))
    known = {"1": document["digests"]["1"], "3": "played before"}
    target.write_text(json.dumps(document | {"ok": False, "digests": known}), "utf-8")
    done = run_here(*hunt, target)
    assert done.returncode == 0, done.stderr
    assert f"{target} has 2 of these 4 seeds: continuing with the others" in done.stderr
    assert "4 seeds, 0 failed" in done.stdout
    result = json.loads(target.read_text("utf-8"))
    assert result["digests"] == document["digests"] | known
    assert (result["ok"], result["seeds"]) == (True, [1, 4])
    for other in (json.dumps(result)[:200], json.dumps(result | {"digests": known, "plays": ""})):
        target.write_text(other, "utf-8")
        again = run_here(*hunt, target)
        assert "continuing" not in again.stderr
        assert json.loads(target.read_text("utf-8"))["digests"] == document["digests"]


@pytest.mark.usefixtures("forked_workers")
def test_multi_seed_run_can_write_its_json_result_into_a_named_pipe(tmp_path: Path) -> None:
    """The pipe is not read first, which would block forever."""
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    descriptor = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    try:
        done = run_here("simulate", "one_charge", "--seeds", "1..2", "--jobs", "1", "--json", pipe)
        assert done.returncode == 0, done.stderr
        assert json.loads(os.read(descriptor, 1 << 16))["seeds"] == [1, 2]
    finally:
        os.close(descriptor)
    assert pipe.is_fifo()


async def test_killed_multi_seed_run_leaves_a_partial_result(tmp_path: Path) -> None:
    target = tmp_path / "seeds.json"
    hunt = ("simulate", "one_charge", "--seeds", "1..5000", "--jobs", "1", "--json", str(target))
    with running_command(*hunt) as process:

        def has_saved():
            assert process.poll() is None, process.stderr.read()
            return target.exists() and target.stat().st_size > 0

        await until(has_saved, "a saved result")
    left = json.loads(target.read_text("utf-8"))
    assert not left["ok"]
    assert 0 < len(left["digests"]) < 5000


def test_worker_exits_when_its_parent_is_killed() -> None:
    starts_one = (
        "from scenarios import find_scenario; from scenarios.simulation import Worker;"
        "worker = Worker(find_scenario('rush_hour')); print(worker._process.pid, flush=True);"
        "worker.play(1)"
    )
    with subprocess.Popen([sys.executable, "-c", starts_one], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        worker = int(process.stdout.readline())
        ended = watch_process(worker)
        process.kill()
    with os.fdopen(ended):
        assert select.select([ended], [], [], PATIENCE_S)[0]


@pytest.mark.parametrize("seeds", ["5", "5..", "b..c", "9..1", "1..99999999"])
def test_invalid_seed_range_exits_with_2_before_running(seeds: str) -> None:
    done = run_here("simulate", "commute", "--seeds", seeds)
    assert done.returncode == 2
    assert f"--seeds {seeds}" in done.stderr
    assert done.stdout == ""


def test_trace_shows_both_sides_of_a_negotiation_in_time_order(town: Scenario) -> None:
    reported = simulate(msgspec.structs.replace(town, trouble=TroubleTable()), 1, trace="").told
    starts = [place for place, line in enumerate(reported) if line.startswith("negotiation ")]
    first = reported[starts[0] + 1 : starts[1]]
    assert " sent " in first[0]
    assert " heard " in first[1]
    assert "Cfp" in first[0] or "cfp" in first[0]
    times = [float(line.split(" s ")[0]) for line in first if " s  " in line]
    assert times == sorted(times)
    assert sum("billed" in line for line in first) == 2


@pytest.mark.usefixtures("forked_workers")
def test_json_option_with_a_dash_prints_only_json_to_stdout_and_writes_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`--json -` makes no file of that name; what people read goes to standard error."""
    monkeypatch.chdir(tmp_path)
    done = run_here("simulate", "one_charge", "--json", "-")
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["schema"] == "tangleway.simulate/1"
    assert "1 seed, 0 failed" in done.stderr
    assert not list(tmp_path.iterdir())


def test_scenario_with_sensors_is_deterministic() -> None:
    scenario = load_scenario(find_scenario("air_and_bays"))
    first, second = simulate(scenario, 1), simulate(scenario, 1)
    assert first.ok
    assert first.digest == second.digest
