"""The first release's ledger, receipts and journals still open."""

from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.runtime.journal.sql_journal import SqlJournal
from tests.released.releases import STORED
from tests.released.stored import put_back


@pytest.fixture
def run(tmp_path: Path) -> Path:
    """Return the run's folder, as it was left."""
    for name, text in STORED:
        put_back(text, tmp_path / name)
    return tmp_path


def test_first_releases_ledger_still_passes_verification(
    run: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Every transaction is checked, and every signature against the policy of that time."""
    assert run_command(["ledger", "verify", str(run), "--policy", str(run / "policy.toml")]) == 0
    said = capsys.readouterr().out
    assert "valid: 6 transactions are valid" in said
    assert "checkpoint 6 (final) signed by tangleway/one-charge" in said


def test_first_releases_ledger_can_be_backed_up_and_restored(run: Path) -> None:
    """A backup before an upgrade restores the same ledger."""
    kept, back = str(run / "kept"), str(run / "back")
    assert run_command(["ledger", "backup", str(run), "-o", kept]) == 0
    assert run_command(["ledger", "restore", kept, "--data", back]) == 0
    assert run_command(["ledger", "verify", back, "--policy", str(run / "policy.toml")]) == 0


def test_receipts_still_verify(run: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Session receipts still prove the terms, the meter readings and the payment."""
    receipts = sorted(run.glob("*/receipts/*.json"))
    assert receipts
    for receipt in receipts:
        verify = ["receipt", "verify", str(receipt), "--policy", str(run / "policy.toml")]
        assert run_command(verify) == 0, capsys.readouterr().out


async def test_first_releases_journals_still_open_and_their_sessions_are_readable(
    run: Path,
) -> None:
    """The boot counter continues too."""
    journals = sorted(run.glob("*/journal.db"))
    assert journals
    for file in journals:
        journal = await SqlJournal.open(file)
        try:
            assert await journal.boot_number() == 2
            for entry in await journal.sessions():
                assert await journal.messages(entry.dialogue)
        finally:
            await journal.close()
