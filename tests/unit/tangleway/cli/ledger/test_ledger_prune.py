"""The verb `ledger prune`: sizes and ages as people write them, and honest words."""

import asyncio
import json
from pathlib import Path

import pytest

from ledger_core import InputError
from tangleway.cli.command import run_command
from tangleway.cli.ledger.prune import BYTES, SECONDS, _parse_quantity
from tangleway.node.cosigning.policies import write_policy
from tests.support.node.small_street import ALONE, EVERY, POLICY, small_street
from tests.support.node.street import payments

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize(
    ("text", "found"),
    [("200MB", 2e8), ("1.5 GB", 1.5e9), ("500kb", 5e5), ("1000000", 1e6), ("7b", 7)],
)
def test_sizes_are_parsed_with_decimal_units(text: str, found: float) -> None:
    assert _parse_quantity(text, BYTES, "a size like 200MB") == found


@pytest.mark.parametrize(("text", "found"), [("7d", 604_800), ("12h", 43_200), ("90s", 90)])
def test_ages_are_parsed_in_days_hours_or_seconds(text: str, found: float) -> None:
    assert _parse_quantity(text, SECONDS, "a time like 7d") == found


@pytest.mark.parametrize("text", ["", "MB", "-1MB", "1 elephant", "1e9"])
def test_invalid_size_is_refused_with_an_example(text: str) -> None:
    with pytest.raises(InputError, match="write a size like 200MB"):
        _parse_quantity(text, BYTES, "a size like 200MB")


def filled(path: Path) -> Path:
    """Fill a ledger with a snapshot, and leave its policy beside it."""

    async def fill() -> None:
        async with small_street(path / "data") as street:
            await street.take(payments(EVERY))

    asyncio.run(fill())
    write_policy(path / "policy.toml", ALONE)
    return path


def test_prune_uses_the_folders_policy_file_and_reports_what_is_kept(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Without limits it deletes all that it may, and the JSON has the figures."""
    assert run_command(["ledger", "prune", str(filled(tmp_path)), "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert (found["first"], found["limit"]) == (EVERY + 1, EVERY + 1)
    assert run_command(["ledger", "prune", str(tmp_path), "--age", "1d"]) == 0
    assert (
        f"kept: transactions from position {EVERY + 1} on, payloads from" in capsys.readouterr().out
    )


def test_prune_deletes_nothing_without_a_quorum_signed_snapshot_and_says_so(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The given policy differs from the node's."""
    write_policy(filled(tmp_path) / "other.toml", POLICY)
    arguments = ["ledger", "prune", str(tmp_path), "--policy", str(tmp_path / "other.toml")]
    assert run_command(arguments) == 0
    assert "nothing was deleted: no snapshot is signed by a quorum yet" in capsys.readouterr().out


def test_prune_without_a_policy_file_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (filled(tmp_path) / "policy.toml").unlink()
    assert run_command(["ledger", "prune", str(tmp_path / "data")]) == 2
    assert "--policy" in capsys.readouterr().err
