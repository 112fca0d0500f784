"""The tools that choose tests: by changed files, by fresh seeds, and by what has not yet passed."""

import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from tests.changed import CERTAIN, changed_files, in_order, relevance_for
from tests.import_graph import ImportGraph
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


PROJECT = {
    "shop/__init__.py": "",
    "shop/__init__.pyi": "from .fees import fee as fee",
    "shop/fees.py": "LIMIT = 1\n\ndef fee():\n    return 1\n\ndef tax():\n    return 2\n",
    "shop/till.py": "from shop import (\n    fee,  # It is lazy.\n)",
    "shop/door.py": "",
    "tests/sales/test_fee.py": "from shop import fee",
    "tests/sales/test_tax.py": "from shop.fees import tax",
    "tests/sales/test_till.py": "from tests.support import lane",
    "tests/sales/test_door.py": "from shop import door",
    "tests/support/lane.py": "def lane():\n    import shop.till",
    "tests/documentation/test_links.py": "",
}


def commit(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, "utf-8")
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org"]
    for words in ("init -q", "add .", "commit -q --no-gpg-sign -m change"):
        subprocess.run([*git, *words.split()], cwd=root, check=True)


@pytest.mark.parametrize(
    ("changed", "edit", "chosen"),
    [
        ("shop/fees.py", ("return 2", "return 3"), ["tax", "fee", "till"]),
        ("shop/fees.py", ("return 1", "return 3"), ["fee", "tax", "till"]),
        ("shop/till.py", ("lazy", "late"), ["till"]),
        ("tests/support/lane.py", ("def lane", "def road"), ["till"]),
        ("tests/sales/test_door.py", ("door", "till"), ["door"]),
        ("docs/demo.md", None, ["links"]),
        ("LICENSE", None, []),
    ],
)
def test_change_selects_the_tests_that_import_it_and_first_those_that_name_it(
    tmp_path, changed, edit, chosen
):
    commit(tmp_path, {name: text for name, text in PROJECT.items() if "tests/" in name})
    commit(tmp_path, PROJECT)
    if edit:
        (tmp_path / changed).write_text(PROJECT[changed].replace(*edit), "utf-8")
    graph = ImportGraph(tmp_path, ["shop", "tests"])

    relevance = relevance_for(Path(changed), graph, "HEAD", tmp_path)

    tests = in_order(relevance, Counter(), budget_s=100)
    assert [each.stem.removeprefix("test_") for each in tests][: len(chosen) or None] == chosen


def test_cheap_tests_come_first_and_a_changed_one_runs_whatever_it_costs():
    relevance = {"costly": 1, "cheap": 1, "changed": CERTAIN, "too much": 1}
    costs_s = Counter({"costly": 50, "cheap": 1, "changed": 500, "too much": 100})
    assert in_order(relevance, costs_s, budget_s=600) == ["changed", "cheap", "costly"]
    assert in_order(relevance, costs_s, budget_s=60) == ["changed"]


def test_changed_files_include_new_and_deleted_ones(tmp_path):
    commit(tmp_path, dict.fromkeys(("same", "edited", "deleted"), ""))
    (tmp_path / "edited").write_text("more")
    (tmp_path / "deleted").unlink()
    (tmp_path / "new ä").touch()

    assert sorted(map(str, changed_files("HEAD", tmp_path))) == ["deleted", "edited", "new ä"]
