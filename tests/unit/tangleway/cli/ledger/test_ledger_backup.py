"""The verbs `ledger backup` and `ledger restore`, of a ledger that was pruned."""

import asyncio
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.node.cosigning.policies import write_policy
from tests.support.node.small_street import ALONE, EVERY, small_street
from tests.support.node.street import payments

pytestmark = pytest.mark.heavy


def test_pruned_ledger_can_be_backed_up_incrementally_restored_and_verified(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The backup includes the snapshot that replaces the pruned transactions."""
    policy = ["--policy", str(tmp_path / "policy.toml")]
    write_policy(tmp_path / "policy.toml", ALONE)

    async def fill(first: int) -> None:
        async with small_street(tmp_path / "data") as street:
            await street.take(payments(EVERY, first=first))

    asyncio.run(fill(0))
    assert run_command(["ledger", "prune", str(tmp_path)]) == 0
    kept, back = str(tmp_path / "kept"), str(tmp_path / "back")
    for first in (EVERY, 2 * EVERY):
        asyncio.run(fill(first))
        assert run_command(["ledger", "backup", str(tmp_path), "-o", kept]) == 0
        assert run_command(["ledger", "verify", kept, *policy]) == 0, capsys.readouterr().out
    assert run_command(["ledger", "restore", kept, "--data", back]) == 0
    assert run_command(["ledger", "verify", back, *policy]) == 0
    assert f"{back} has {3 * EVERY + 1} transactions" in capsys.readouterr().out


def test_incremental_backup_fails_if_the_missing_transactions_were_pruned(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:

    async def fill(first: int, *, prunes: bool) -> None:
        async with small_street(tmp_path / "data") as street:
            await street.take(payments(EVERY, first=first))
            if prunes:
                await street.prune_all()

    backup = ["ledger", "backup", str(tmp_path), "-o", str(tmp_path / "kept")]
    asyncio.run(fill(0, prunes=False))
    assert run_command(backup) == 0
    asyncio.run(fill(EVERY, prunes=True))
    assert run_command(backup) == 2
    assert (
        "has pruned its transactions before 21, but this backup ends at 11"
        in capsys.readouterr().err
    )
