"""Each test is in one tier, the first tier covers every package, and few failures are retried."""

import shutil
import subprocess
import sys

import pytest

from tests.support.project import PACKAGES, ROOT
from tests.tiers import is_first_file

FILES = {
    "unit/test_small.py": """
        import pytest
        def test_quick(): ...
        @pytest.mark.parametrize("size", [1, pytest.param(2, marks=pytest.mark.heavy)])
        def test_sizes(size): ...
    """,
    "unit/test_town.py": """
        import pytest
        pytestmark = pytest.mark.heavy
        print("the town is loaded")
        def test_in_town(): ...
    """,
    "trading/test_real.py": """
        import subprocess
        from tangleway.runtime.clock import ManualClock
        def test_in_real_time(): assert subprocess.run("false").returncode == 0
        def test_in_virtual_time(): assert ManualClock().now_us() == 0
    """,
    "sales/test_sale.py": "import subprocess\ndef test_sale(): assert False",
}


@pytest.fixture
def run_pytest(tmp_path):
    """Return a function that runs pytest with the plugin in a small project."""
    for name, text in FILES.items():
        file = tmp_path / "tests" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text.replace("\n        ", "\n").rstrip(), "utf-8")
    (tmp_path / "tests/__init__.py").touch()
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = heavy", "utf-8")
    shutil.copy(ROOT / "tests/tiers.py", tmp_path / "tests")

    def run(*options):
        plugins = ("--disable-plugin-autoload", "-p", "tests.tiers", "--import-mode=importlib")
        command = [sys.executable, "-m", "pytest", "-qs", *plugins, *options]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout

    return run


def test_unit_tests_that_run_first_import_from_every_package():
    files = [each for each in (ROOT / "tests/unit").rglob("test_*.py") if is_first_file(each)]
    text = "".join(each.read_text("utf-8") for each in files)
    assert [name for name in PACKAGES if f"from {name}" not in text] == []


def test_tier_option_splits_the_suite_in_two_without_overlap_or_omission(run_pytest):
    said = [run_pytest("--co", *tier) for tier in ([], ["--tier=first"], ["--tier=second"])]
    both, first, second = (
        [line.partition("::")[2] for line in text.splitlines() if "::" in line] for text in said
    )
    assert sorted(first) == ["test_quick", "test_sale", "test_sizes[1]"]
    assert sorted(first + second) == sorted(both)
    assert ["the town is loaded" in text for text in said] == [True, False, True]


@pytest.mark.parametrize(
    ("failing", "listed"),
    [
        ("in_real_time", "tests/trading/test_real.py::test_in_real_time\n"),
        ("in_real_time or in_virtual_time", ""),
        ("test_sale", ""),
    ],
)
def test_only_real_time_tests_are_retried(run_pytest, tmp_path, failing, listed):
    assert "failed" in run_pytest("-k", failing, "--repeat-list=repeated")
    assert (tmp_path / "repeated").read_text("utf-8") == listed
