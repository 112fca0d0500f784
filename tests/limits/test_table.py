"""Each row of the table of limits is used by the code, and has a test that repeats its action."""

from importlib import import_module
from pathlib import Path

from tangleway.basics import limits
from tests.limits.repeating import TESTED
from tests.support.project import ROOT

ROWS = {name: row for name, row in vars(limits).items() if isinstance(row, limits.Limit)}


def test_every_entry_in_the_table_of_resource_limits_has_a_test() -> None:
    for file in Path(__file__).parent.glob("test_*.py"):
        import_module(f"tests.limits.{file.stem}")

    assert list(ROWS.values()) == limits.LIMITS
    assert [name for name, row in ROWS.items() if row not in TESTED] == []


def test_every_limit_in_the_table_is_used_by_the_code() -> None:
    paths = [*ROOT.glob("tangleway/**/*.py"), *ROOT.glob("*_agent/**/*.py")]
    code = "".join(path.read_text("utf-8") for path in paths)

    assert [name for name in ROWS if f"{name}.most" not in code] == []
