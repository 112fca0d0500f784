"""`tangleway receipt verify` takes the receipt of a whole session as well as one of the ledger."""

import json
import re
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.dashboard import CARD_FILE, HAPPENINGS_FILE, RunBegan, write_line
from tangleway.negotiation import SessionReceipt, unseal_own
from tangleway.node import write_policy
from tests.support.dialogues.finished_sessions import PASSED, SETTLED
from tests.support.ledger.operators import POLICY


def verified(
    folder: Path, content: bytes, capsys: pytest.CaptureFixture[str]
) -> tuple[int, dict[str, object]]:
    """Return the exit code and the answer of the command."""
    file, policy = folder / "session.json", folder / "policy.toml"
    file.write_bytes(content)
    write_policy(policy, POLICY)
    code = run_command(["receipt", "verify", str(file), "--policy", str(policy), "--json"])
    return code, json.loads(capsys.readouterr().out)


@pytest.mark.parametrize("receipt", [SETTLED, PASSED], ids=["charge", "toll"])
def test_valid_session_receipt_and_its_ledger_proof_verify_offline(
    receipt: SessionReceipt, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code, reported = verified(tmp_path, receipt.encode(), capsys)
    assert (code, reported["ok"], reported["position"]) == (0, True, 1)
    sale = r"\w{8}… paid \w{8}… \d+\.\d\d tokens for \d.* UTC; the payment for a session of "
    assert re.match(sale, str(reported["reason"]))
    code, reported = verified(tmp_path, receipt.ledger.encode(), capsys)
    assert (code, reported["ok"]) == (0, True)
    assert str(reported["reason"]).startswith("the transaction has position 1")


def test_altered_session_receipt_is_invalid_with_exit_code_6(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code, reported = verified(tmp_path, SETTLED.encode().replace(b'"accept"', b'"Accept"'), capsys)
    assert (code, reported["ok"], reported["position"]) == (6, False, None)
    assert "this is not a session receipt" in str(reported["reason"])


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-8"])
def test_receipt_with_changed_line_endings_or_encoding_still_verifies(
    encoding: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The output mentions the change. A forged receipt is still refused."""
    for receipt in (SETTLED.ledger.encode(), SETTLED.encode()):
        text = receipt.decode().replace("\n", "\r\n")
        if encoding == "utf-8" and "\r" not in text:
            continue  # It is one line, so nothing was changed.
        code, reported = verified(tmp_path, text.encode(encoding), capsys)
        assert (code, reported["ok"], reported["position"]) == (0, True, 1)
        assert "(its line endings or encoding had changed" in str(reported["reason"])
    forged = SETTLED.encode().decode().replace('"accept"', '"Accept"')
    code, reported = verified(tmp_path, forged.encode("utf-8-sig"), capsys)
    assert (code, reported["ok"]) == (6, False)


def test_verify_without_a_file_checks_the_newest_runs_last_payment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """It also shows that a copy with one changed letter is invalid."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    run = tmp_path / "tangleway" / "runs" / "newest"
    (run / "anna" / "receipts").mkdir(parents=True)
    (run / CARD_FILE).write_text("{}")
    began = RunBegan(at_us=1, title="T", keys={unseal_own(SETTLED.accept).sender.hex(): "anna"})
    (run / HAPPENINGS_FILE).write_bytes(write_line(began))
    (run / "anna" / "receipts" / "d1.json").write_bytes(SETTLED.encode())
    write_policy(run / "policy.toml", POLICY)
    assert run_command(["receipt", "verify"]) == 0
    first, file, _, last = capsys.readouterr().out.splitlines()
    assert first.startswith("valid: anna paid ")
    assert "; the payment for a session of charge" in first
    assert file.endswith("d1.json")
    assert last.startswith("invalid: ")
    assert run_command(["receipt", "verify", str(run / "anna" / "receipts" / "d1.json")]) == 2
