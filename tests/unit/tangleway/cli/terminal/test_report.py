"""The report: plain and aligned in a pipe, drawn on a terminal, the same words in both."""

import io
from pathlib import Path

import msgspec
import pytest

from scenarios import RunResult
from scenarios.checks.result import Latency, RunFinality, ValidatorRow
from scenarios.run.event_log import Alarm
from tangleway.cli.terminal.report import plain_lines, print_report, summary_lines
from tests.unit.tangleway.cli.run_results import result, session


def test_plain_report_has_aligned_columns_and_ends_with_the_verdict() -> None:
    assert list(plain_lines(result(session()))) == [
        "All is paid: 1 purchase, 1.52 tokens, fee 0, nothing missing.",
        "",
        "buyer  seller        service  delivered  agreed  paid  verdict",
        "anna   mill-charger  charge    4.00 kWh    1.52  1.52  settled",
        "",
        "    invariant         finding",
        "OK  supply_conserved  all is there",
        "OK  paid_is_billed    as billed",
        "",
        "1 session settled in 14 s; 1 other negotiation ended without an agreement",
        "earned, without any fees: mill-charger 1.52",
        "median waiting times: payment stored 4 ms after it is sent",
        "data and logs: /run",
        "all 2 checks passed",
    ]


def test_report_marks_failed_checks_and_gives_a_failed_sessions_reason() -> None:
    lines = list(plain_lines(result(session("unpaid", "no voucher came"), ok=False)))
    assert lines[0].startswith("Some checks failed: 0 purchases")
    assert lines[3].endswith("unpaid: no voucher came")
    assert "BROKEN  paid_is_billed    as billed" in lines
    assert lines[-1] == "BROKEN: 1 of 2 checks"


def test_a_summary_names_only_the_checks_that_failed():
    summary = "\n".join(summary_lines(result(session(), ok=False)))
    assert "BROKEN paid_is_billed: as billed" in summary
    assert "1 buyer paid for 1 charge.\n  mill-charger earned 1.52 tokens" in summary
    assert "supply_conserved" not in summary
    assert "passed" not in summary


def trusted(quiet: RunResult) -> RunResult:
    """Return a run's result with two operators, of whom one lied."""
    rows = [
        ValidatorRow(
            name=name,
            operator=f"the {name}",
            behaviour=behaviour,
            key=f"{name}+1+A",
            data=f"/run/validators/{name}/data",
            cosigned=signed,
            refused=refused,
        )
        for name, behaviour, signed, refused in (("toll", "lies", 9, 3), ("city", "honest", 12, 0))
    ]
    return msgspec.structs.replace(
        quiet,
        validators=tuple(rows),
        finality=RunFinality(
            size=12, final_size=12, quorum=1, signers=("city",), policy="/run/policy.toml"
        ),
        alarms=(Alarm(by="node", about="toll", position=10, reason="another tree", count=3),),
        latency_ms=Latency(final_p50=71.2, final_p99=116.4),
    )


def test_report_lists_validators_alarms_and_the_command_to_verify_the_ledger() -> None:
    lines = list(plain_lines(trusted(result(session()))))
    assert lines[5:8] == [
        "validator  behaviour  signed  refused  operator",
        "toll       lies            9        3  the toll",
        "city       honest         12        0  the city",
    ]
    assert lines[-5:] == [
        "median waiting times: payment final 71 ms after it is stored, 116 ms (p99)",
        "ALARM by node about toll, 3 times; the first: another tree",
        "data and logs: /run",
        (
            "check the ledger yourself: tangleway ledger verify /run/validators/city"
            " --policy /run/policy.toml"
        ),
        "all 2 checks passed",
    ]


def test_report_without_sessions_omits_the_session_table() -> None:
    assert "invariant" in list(plain_lines(result()))[2]


def test_report_in_a_pipe_is_plain_text_without_control_codes() -> None:
    stream = io.StringIO()
    print_report(result(session()), stream)
    assert stream.getvalue() == "\n".join([*plain_lines(result(session())), ""])


class Terminal(io.StringIO):
    """A stream that says it is a terminal."""

    def isatty(self) -> bool:
        """Say so."""
        return True


@pytest.mark.parametrize("colour", [True, False])
def test_report_on_a_terminal_is_coloured_unless_no_color_is_set(
    colour: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TERM", "xterm-256color")
    monkeypatch.setenv("COLUMNS", "120")
    monkeypatch.delenv("NO_COLOR", raising=False)
    if not colour:
        monkeypatch.setenv("NO_COLOR", "1")
    stream = Terminal()
    print_report(result(session(), ok=False), stream)
    drawn = stream.getvalue()
    for words in ("mill-charger", "4.00 kWh", "BROKEN", "supply_conserved", "/run"):
        assert words in drawn
    assert ("\x1b[1;31m" in drawn) is colour


def test_report_shows_the_command_to_verify_a_saved_receipt(tmp_path: Path) -> None:
    kept = tmp_path / "anna" / "receipts" / "d1.json"
    kept.parent.mkdir(parents=True)
    kept.touch()
    lines = list(plain_lines(msgspec.structs.replace(result(session()), data=str(tmp_path))))
    assert (
        f"prove a payment: tangleway receipt verify {kept} --policy {tmp_path}/policy.toml" in lines
    )
