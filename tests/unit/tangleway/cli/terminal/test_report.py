"""The report: plain and aligned in a pipe, drawn on a terminal, the same words in both."""

import io
from pathlib import Path

import msgspec
import pytest

from scenarios import Alarm, Latency, RunFinality, RunResult, ValidatorRow
from tangleway.cli.terminal.report import plain_lines, print_report, summary_lines
from tests.unit.tangleway.cli.run_results import result, session


def test_plain_report() -> None:
    """Every figure stands in its column, and the last line is the verdict."""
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


def test_broken_report() -> None:
    """What is broken is called so, and a session that went wrong says why."""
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


def test_report_of_operators() -> None:
    """Each operator has a row, the alarms are told, and whoever reads it can judge for himself."""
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


def test_without_sessions() -> None:
    """A run in which nothing was agreed has no table of sessions."""
    assert "invariant" in list(plain_lines(result()))[2]


def test_printed_plain_in_a_pipe() -> None:
    """What is no terminal gets no control codes."""
    stream = io.StringIO()
    print_report(result(session()), stream)
    assert stream.getvalue() == "\n".join([*plain_lines(result(session())), ""])


class Terminal(io.StringIO):
    """A stream that says it is a terminal."""

    def isatty(self) -> bool:
        """Say so."""
        return True


@pytest.mark.parametrize("colour", [True, False])
def test_drawn_on_a_terminal(colour: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """A terminal gets colours, unless NO_COLOR is set."""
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


def test_a_payment_can_be_proved_at_once(tmp_path: Path) -> None:
    """Where a buyer has kept its receipt, the command that checks it stands in the report."""
    kept = tmp_path / "anna" / "receipts" / "d1.json"
    kept.parent.mkdir(parents=True)
    kept.touch()
    lines = list(plain_lines(msgspec.structs.replace(result(session()), data=str(tmp_path))))
    assert (
        f"prove a payment: tangleway receipt verify {kept} --policy {tmp_path}/policy.toml" in lines
    )
