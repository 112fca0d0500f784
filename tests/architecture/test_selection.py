"""The tools that choose tests: by changed files, by fresh seeds, and by what has not yet passed."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.changed import changed_files, nearest_tests
from tests.search import generators
from tests.slow_only import LISTED
from tests.support.project import ROOT

TESTS = """
import os, pytest
@pytest.mark.seeds(1, 2)
@pytest.mark.parametrize("device", ["a wallbox", "station"])
def test_generated(device, seed): assert (device, seed) != ("a wallbox", 7)
def test_plain(): assert not os.path.exists("trouble")
"""


@pytest.fixture
def run_pytest(tmp_path):
    """Return a function that runs pytest with the plugins in a small project."""
    (tmp_path / "test_small.py").write_text(TESTS, "utf-8")
    (tmp_path / "pytest.ini").write_text(
        "[pytest]\naddopts = -p seeds -p resume -p slow_only", "utf-8"
    )
    for plugin in ("seeds.py", "resume.py", "slow_only.py"):
        shutil.copy(ROOT / "tests" / plugin, tmp_path)

    def run(*options):
        command = [sys.executable, "-m", "pytest", "-q", "--disable-plugin-autoload", *options]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout

    return run


def test_seed_search_prints_the_command_that_reproduces_a_failure(run_pytest):
    said = run_pytest("--seeds", "5-8")
    [command] = (line for line in said.splitlines() if line.startswith("repeat: "))

    assert "1 failed, 7 passed" in said
    assert "1 failed in" in run_pytest(*shlex.split(command)[2:])


def test_seed_search_stops_at_its_time_limit(run_pytest):
    assert "1 passed in" in run_pytest("--seeds", "5-8", "--seeds-for", "0.000001")


def test_seed_search_discovers_every_test_with_the_seeds_marker():
    files = [each for each in (ROOT / "tests").rglob("test_*.py") if each != Path(__file__)]
    marks = sum(each.read_text("utf-8").count("mark.seeds(") for each in files)

    assert len(generators()) == marks > 0


def test_collection_fails_for_a_test_with_only_slow_cases_unless_listed_as_an_exception(
    run_pytest, tmp_path
):
    tests = {
        "listed": f"@slow\ndef {min(LISTED)}(): ...",
        "mixed": "@mark.parametrize('n', [1, param(2, marks=slow)])\ndef test_mixed(n): ...",
        "hidden": "@slow\ndef test_hidden(): ...",
    }
    for name, test in tests.items():
        text = f"from pytest import mark, param\nslow = mark.slow\n{test}"
        (tmp_path / f"test_{name}.py").write_text(text, "utf-8")

    said = run_pytest("-m", "not slow")

    assert set(re.findall(r"(\w+) has only slow cases", said)) == {"test_hidden"}
    assert "1 error" in said


def test_every_test_on_the_slow_only_list_exists():
    texts = (each.read_text("utf-8") for each in (ROOT / "tests").rglob("test_*.py"))
    slow = "".join(text for text in texts if "mark.slow" in text)

    assert [name for name in LISTED if f"def {name}(" not in slow] == []


def test_resumed_test_run_skips_passed_tests_unless_the_code_changed(run_pytest, tmp_path):
    (tmp_path / "trouble").touch()
    assert "1 failed, 4 passed" in run_pytest("--resume=passed")
    (tmp_path / "product.py").touch()
    assert "1 failed, 4 passed" in run_pytest("--resume=passed")

    (tmp_path / "trouble").unlink()
    assert "1 passed, 4 deselected" in run_pytest("--resume=passed")
    assert not (tmp_path / "passed").exists()


def test_resumed_test_run_repeats_only_the_failed_tests_and_the_changed_test_files(
    run_pytest, tmp_path
):
    (tmp_path / "trouble").touch()
    (tmp_path / "tests").mkdir()
    other = tmp_path / "tests" / "test_other.py"
    other.write_text("def test_other(): ...", "utf-8")
    assert "1 failed, 5 passed" in run_pytest("--resume=passed")

    other.write_text("def test_other(): pass", "utf-8")
    assert "1 failed, 1 passed, 4 deselected" in run_pytest("--resume=passed")


@pytest.mark.parametrize(
    ("changed", "nearest"),
    [
        ("charger_agent/sale/fees.py", ["unit/charger_agent/sale/test_fees.py"]),
        ("charger_agent/sale/parts/deleted.py", ["unit/charger_agent/sale/test_fees.py"]),
        ("tangleway/devices/relay.py", ["gates/test_relay.py"]),
        ("tests/support/lane.py", ["gates/test_relay.py"]),
        ("tests/gates/road.toml", ["gates/test_relay.py"]),
        ("tests/gates/test_relay.py", ["gates/test_relay.py"]),
        ("tests/gates/test_deleted.py", []),
        ("docs/start/demo.md", ["documentation"]),
        ("LICENSE", []),
    ],
)
def test_changed_file_selects_its_most_closely_related_tests(tmp_path, changed, nearest):
    files = {
        "unit/charger_agent/test_agent.py": "",
        "unit/charger_agent/sale/test_fees.py": "",
        "gates/test_relay.py": "from tangleway.devices.relay import A\n"
        "from tests.support import lane",
    }
    for name, text in files.items():
        (tmp_path / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tests" / name).write_text(text, "utf-8")

    assert nearest_tests(Path(changed), tmp_path) == [Path("tests", each) for each in nearest]


def test_changed_files_include_new_and_deleted_ones(tmp_path):
    for name in ("same", "edited", "deleted"):
        (tmp_path / name).touch()
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org"]
    for words in ("init -q", "add .", "commit -q --no-gpg-sign -m first"):
        subprocess.run([*git, *words.split()], cwd=tmp_path, check=True)
    (tmp_path / "edited").write_text("more")
    (tmp_path / "deleted").unlink()
    (tmp_path / "new ä").touch()

    assert sorted(map(str, changed_files("HEAD", tmp_path))) == ["deleted", "edited", "new ä"]
