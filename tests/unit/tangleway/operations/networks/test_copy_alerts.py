"""One lasting alert says why a restored town accepts nothing, and how it goes on."""

from pathlib import Path

import pytest

from tangleway.node.store import (
    CopyMark,
    DataDirectory,
    Doubt,
    DoubtReason,
    noted_doubts,
    open_stores,
)
from tangleway.operations.networks.copy_alerts import WAITING, CopyAlert
from tests.support.processes.running_command import run_here

pytestmark = pytest.mark.heavy

COPIED, STARTING = Doubt(DoubtReason.COPIED), Doubt(DoubtReason.STARTING)


def shorter(name, size):
    return Doubt(DoubtReason.SHORTER, name, size)


@pytest.fixture
def alert(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    made = run_here("ledger", "new", "street", "--host", "a:6000", "--validator", "south")
    assert made.returncode == 0
    return CopyAlert(Path("street"))


@pytest.mark.alerts("ledger-behind")
def test_alert_that_a_restored_ledger_waits_for_its_validators_comes_only_after_20_s(alert):
    assert [alert.present([STARTING], now_s) for now_s in (0, 99)] == [{}, {}]
    found = [alert.present([STARTING, COPIED], now_s) for now_s in (100, 119, 120)]
    assert found == [{}, {}, {"ledger": WAITING.format(missing="")}]
    assert alert.present([], 121) == {}


def test_alert_lists_the_validators_that_are_still_missing(alert):
    alert.present([COPIED], 0, awaited=["north", "south"])
    assert "(missing: north, south)" in alert.present([], 20, awaited=["north", "south"])["ledger"]
    problem = alert.present([COPIED], 21, awaited=["south"])["ledger"]
    assert "(missing: south)" in problem
    assert "lost for good, restart one ledger run with --accept-copy" in problem


def test_alert_names_the_validator_with_the_longest_ledger_and_how_to_restore_it(alert, tmp_path):
    doubts = [COPIED, shorter("east", 7), shorter("north", 9)]
    assert alert.present(doubts, 0) == {}
    [(subject, problem)] = alert.present(doubts, 10).items()
    assert subject == "validator north"
    assert problem.endswith(
        f"copy its folder to {tmp_path}/north, and continue from it with tangleway ledger new"
        f" street --from {tmp_path}/street --folder {tmp_path}/street-restored --host a:6000"
        f" --newer {tmp_path}/north"
    )

    doubts += [shorter("east", 10), shorter("south", 10)]
    with DataDirectory(Path("street/south/data")) as directory:
        open_stores(directory, None).close()
    assert alert.present(doubts, 11) == {subject: problem}
    assert "copy its folder" not in alert.present(doubts, 21)["validator south"]


def test_restored_ledger_keeps_only_the_gravest_sign_of_being_outdated_until_cleared(tmp_path):
    with DataDirectory(tmp_path) as directory:
        mark = CopyMark(directory)
        mark.add(STARTING)
        assert mark.read() == frozenset()
        for doubt in (COPIED, shorter("north", 9), COPIED):
            mark.add(doubt)
        assert mark.read() == noted_doubts(tmp_path) == {shorter("north", 9)}
        mark.clear()
        assert mark.read() == noted_doubts(tmp_path) == frozenset()
