"""Scenarios through the real command: real processes, real sockets, a real ledger."""

import json
import os
import re
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from ledger_core import KeyPair, Policy, log_key
from ledger_core.proofs.receipts import RECEIPT_SIZE
from scenarios.errors import DatabaseMissingError
from scenarios.run.database_pair import postgres_programs
from tangleway.node import write_policy
from tests.support.processes.running_command import (
    END_S,
    RUN_S,
    all_gone,
    processes,
    read_until,
    run_command,
    run_here,
    running_command,
)

SESSION_KEYS = {
    "dialogue",
    "service",
    "buyer",
    "seller",
    "state",
    "agreed",
    "delivered",
    "billed",
    "paid",
    "transactions",
}
"""What everybody may rely on in a session's row."""


def played(scenario: str, folder: Path, *, within_s: float = RUN_S) -> tuple[dict[str, Any], str]:
    """Run a scenario that holds, and return its result and what it printed."""
    target = folder / "result.json"
    done = run_command(
        *("run", scenario, "--headless", "--report", str(target.with_suffix(".html"))),
        *("--data", str(folder / "run")),
        within_s=within_s,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    result: dict[str, Any] = json.loads(target.read_text())
    return result, done.stdout


def check_receipt(transaction: str, folder: Path) -> None:
    """Prove a payment with what the run has left, and see that another policy does not."""
    target, policy = folder / "payment.receipt", folder / "run" / "policy.toml"
    arguments = ("receipt", "get", transaction, "--data", str(folder / "run"), "-o", str(target))
    assert run_here(*arguments).returncode == 0
    verify = ("receipt", "verify", str(target), "--json", "--policy")
    proved = run_here(*verify, str(policy))
    assert (proved.returncode, json.loads(proved.stdout)["ok"]) == (0, True)
    stranger = folder / "stranger.toml"
    write_policy(stranger, Policy(log=log_key("one-charge", KeyPair.generate().public_key)))
    refused = run_here(*verify, str(stranger))
    assert (refused.returncode, json.loads(refused.stdout)["ok"]) == (6, False)


def check_session_receipt(run: Path, agent: str, dialogue: str) -> None:
    """See that an agent has kept what proves a session: its payment, terms and bill."""
    file = run / agent / "receipts" / f"{dialogue}.json"
    verify = ("receipt", "verify", str(file), "--json", "--policy", str(run / "policy.toml"))
    proved = run_here(*verify)
    assert (proved.returncode, json.loads(proved.stdout)["ok"]) == (0, True)
    assert len(json.loads(file.read_bytes())["ledger"].encode()) < RECEIPT_SIZE

    # Long receipts have their meter readings packed into `evidence`.
    spoilt, count = re.subn(
        rb'"(meters|evidence)"', lambda name: name[0].title(), file.read_bytes()
    )
    assert count == 1
    file.write_bytes(spoilt)
    refused = run_here(*verify)
    assert (refused.returncode, json.loads(refused.stdout)["ok"]) == (6, False)


@pytest.mark.slow
def test_scenario_with_air_and_parking_sensors_sells_their_data_and_keeps_its_invariants(
    tmp_path: Path,
) -> None:
    """Sensors sell to cars and to a city, each a process, and the report says what it was worth."""
    result, printed = played("air_and_bays", tmp_path)
    assert all(finding["ok"] for finding in result["invariants"])
    assert sum(row["service"] == "data" for row in result["sessions"]) >= 7
    assert "parking with data about free bays" in printed


@pytest.mark.slow
@pytest.mark.timeout(540)  # The scenario's own time limit is 420 s.
def test_scenario_with_kiosk_visitors_completes_although_node_site_and_buyers_are_killed(
    tmp_path: Path,
) -> None:
    """Cars charge by phone, card, car id and request, while each process is killed once."""
    result, _ = played("real_people", tmp_path, within_s=480)
    assert {row["buyer"] for row in result["sessions"] if row["paid"]} == {"kiosk", "anna"}
    killed = {row["name"] for row in result["processes"] if row["earlier_pids"]}
    assert killed == {"node", "mill", "kiosk", "anna"}


@pytest.mark.slow
def test_commute_scenario_sells_charging_parking_and_tolls_in_ten_processes(tmp_path: Path) -> None:
    result, printed = played("commute", tmp_path)
    assert {row["service"] for row in result["sessions"]} == {"charge", "park", "toll"}
    assert all(finding["ok"] for finding in result["invariants"])
    numbers = [row["pid"] for row in result["processes"]]
    assert len(numbers) == len(set(numbers)) == 10
    assert {row["role"] for row in result["processes"]} == {
        "node",
        "charger",
        "car_park",
        "toll",
        "till",
        "vehicle",
    }
    assert result["latency_ms"]["toll_p50"] > 0
    assert result["latency_ms"]["settle_p50"] > 0
    assert "north-gate" in printed
    assert "every_dialogue_ended" in printed
    assert f"data and logs: {tmp_path / 'run'}" in printed
    assert sorted(path.stem for path in (tmp_path / "run" / "logs").iterdir()) == sorted(
        row["name"] for row in result["processes"]
    )


def test_morning_scenario_makes_all_payments_final_with_three_validators(tmp_path: Path) -> None:
    """Cars haggle, three operators sign, and each payment becomes final."""
    result, printed = played("morning", tmp_path)
    assert all(finding["ok"] for finding in result["invariants"])
    assert {row["service"] for row in result["sessions"]} == {"charge", "park", "toll"}
    assert result["finality"]["final_size"] == result["finality"]["size"]
    assert len(result["finality"]["signers"]) == len(result["validators"]) == 3
    assert "asks 0.48" in (tmp_path / "result.html").read_text("utf-8")
    assert "nothing missing" in printed


def test_one_charge_scenario_succeeds_although_the_node_is_killed(tmp_path: Path) -> None:
    """One car gets offers from two chargers, and charges at one."""
    target, folder = tmp_path / "result.json", tmp_path / "run"
    arguments = ("--headless", "--report", str(target.with_suffix(".html")), "--data", str(folder))
    with running_command("run", "one_charge", *arguments) as process:
        read_until(process, "anna books a charge")
        first = processes(folder)["node"]
        os.kill(first, signal.SIGKILL)
        assert "signal SIGKILL" in read_until(process, "node ended unexpectedly")
        read_until(process, "node is ready")
        process.communicate(timeout=END_S)
    assert process.returncode == 0
    result = json.loads(target.read_text())
    assert result["processes"][0]["earlier_pids"] == [first]
    check_result(result)
    [session] = result["sessions"]
    check_receipt(session["transactions"][-1], tmp_path)
    page = (tmp_path / "result.html").read_text("utf-8")
    for title in ("Sessions by seller", "Power delivered", "one slice", "Transactions on"):
        assert title in page, title
    assert "all checks hold" in page
    for agent in ("anna", session["seller"]):
        check_session_receipt(tmp_path / "run", agent, session["dialogue"])


def check_result(result: dict[str, Any]) -> None:
    """See that the document tells of one session, of the offer that lost, and of all the money."""
    assert (result["schema"], result["ok"]) == ("tangleway.run/1", True)
    [session] = result["sessions"]
    assert set(session) >= SESSION_KEYS
    assert (session["buyer"], session["service"], session["state"]) == ("anna", "charge", "settled")
    assert session["delivered"]["unit"] == "Wh"
    assert 4000 <= session["delivered"]["quantity"] < 5000
    assert session["paid"] == session["billed"] > 0
    assert len(session["transactions"]) == 2  # its hold and its settlement
    other = next(row for row in result["dialogues"] if row["seller"] != session["seller"])
    assert other["state"] == "rejected"
    supply = result["supply"]
    assert supply["minted"] == supply["balances"] + supply["holds"] == 10**12


@pytest.mark.slow
def test_two_nodes_scenario_survives_killing_the_active_node_and_the_database_primary(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    server_program("postgres")
    result, _ = played("two_nodes", tmp_path)
    assert all(finding["ok"] for finding in result["invariants"])
    lines = (tmp_path / "run" / "happenings.jsonl").read_text().splitlines()
    reported = {(one.get("name"), one.get("state")) for one in map(json.loads, lines)}
    assert reported >= {("second-node", "serves"), ("database", "struck"), ("database", "ready")}
    verified = run_here("ledger", "verify", str(tmp_path / "run"))
    assert (verified.returncode, "valid" in verified.stdout) == (0, True)


@pytest.mark.slow
def test_scenario_that_loses_the_node_operator_continues_with_a_successor_node(
    tmp_path: Path,
) -> None:
    result, _ = played("lost_operator", tmp_path)
    assert all(finding["ok"] for finding in result["invariants"])
    verified = run_here("ledger", "verify", str(tmp_path / "run"))
    assert (verified.returncode, "the policy was changed" in verified.stdout) == (0, True)


def test_missing_postgresql_raises_an_error_with_the_install_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("scenarios.run.database_pair.FOLDERS", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(DatabaseMissingError, match="apt-get install postgresql") as caught:
        postgres_programs()
    assert caught.value.exit_code == 3


def test_sigterm_stops_all_processes_of_a_run_and_leaves_only_its_page(tmp_path: Path) -> None:
    target, folder = tmp_path / "result.json", tmp_path / "run"
    arguments = ("--headless", "--json", str(target), "--data", str(folder))
    with running_command("run", "one_charge", *arguments) as process:
        read_until(process, "anna books a charge")
        with all_gone(list(processes(folder).values())):
            process.send_signal(signal.SIGTERM)
            _, errors = process.communicate(timeout=END_S)
    assert process.returncode == 143
    assert f"stopped; data and logs: {folder}" in errors
    assert not target.exists()
    page = (folder / "report.html").read_text()
    assert "Stopped early, so nothing was checked" in page
    assert "checks passed" not in page
    assert '"closes":true' in (folder / "happenings.jsonl").read_text()


def test_sigkill_of_the_runner_leaves_no_process_behind(tmp_path: Path) -> None:
    folder = tmp_path / "run"
    with running_command("run", "one_charge", "--headless", "--data", str(folder)) as process:
        read_until(process, "anna is ready")
        numbers = processes(folder)
        assert len(numbers) == 4
        with all_gone(list(numbers.values())):
            process.kill()
            process.wait()
