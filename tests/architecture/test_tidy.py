"""The source follows the rules in CONTRIBUTING.md, and the checker finds violations."""

from pathlib import PurePath

import pytest

from tests.architecture.tidy import FUNCTION_LINES_MAX, check
from tests.support.project import PACKAGES, ROOT, folder_of, sources


def test_the_source_follows_the_style_rules() -> None:
    """No file of the project breaks a style rule."""
    findings = [
        finding
        for path in (*sources(), *sources("examples"))
        for finding in check(path.relative_to(ROOT), path.read_text("utf-8"))
    ]
    if findings:
        pytest.fail("\n".join(map(str, findings)), pytrace=False)


@pytest.mark.parametrize("package", PACKAGES)
def test_each_package_has_py_typed_and_declares_its_public_names(package: str) -> None:
    top = package.split(".")[0]
    assert (ROOT / top / "py.typed").is_file(), f"{top}/py.typed is missing"
    text = (ROOT / folder_of(package) / "__init__.py").read_text("utf-8")
    assert "__all__" in text, f"{package}/__init__.py has no __all__"


ERROR = "Error"
"""Built from parts, so that the checker does not find it in this file."""

GOOD = """
def price_of(bay: Bay, hours: int, *, discount: int = 0) -> int:
    return bay.number * hours - discount
"""


def found(text: str, path: str = "charger_agent/meter.py") -> list[str]:
    """Return the checker's findings for a snippet."""
    return [finding.what for finding in check(PurePath(path), text)]


def test_checker_accepts_a_good_file() -> None:
    """A file that follows all rules has no finding, either in a package or in the tests."""
    assert found(GOOD) == []
    assert found(GOOD, "tests/unit/test_bay.py") == []


@pytest.mark.parametrize(
    ("change", "what"),
    [
        ((", *, discount", ", night: int, discount"), "price_of takes 4 arguments by position"),
        (("return bay", f"# {'todo'.upper()}: tax\n    return bay"), "is left over"),
        (("    return bay", "    raise NotImplemented" + ERROR), "is left over"),
        (
            ("    return", "    bay = bay\n" * FUNCTION_LINES_MAX + "    return"),
            f"lines, more than {FUNCTION_LINES_MAX}",
        ),
    ],
)
def test_checker_reports_exactly_the_violated_style_rule(
    change: tuple[str, str], what: str
) -> None:
    broken = GOOD.replace(*change)
    assert broken != GOOD
    findings = found(broken)
    assert len(findings) == 1, findings
    assert what in findings[0]


def test_blank_lines_and_comments_do_not_count_towards_function_length() -> None:
    """Otherwise authors would leave them out."""
    pauses = "\n    # The next step.\n" * FUNCTION_LINES_MAX
    assert found(GOOD.replace("    return", pauses + "    return")) == []


@pytest.mark.parametrize(
    "path",
    [
        "tangleway/runtime/utils.py",
        "tangleway/runtime/misc/clock.py",
        "tangleway/node/log_helpers.py",
    ],
)
def test_checker_finds_vague_file_names(path: str) -> None:
    """Vague names are found in both files and folders."""
    [finding] = found(GOOD, path)
    assert "says nothing" in finding


@pytest.mark.parametrize(
    ("call", "waits"),
    [
        ("time.sleep(1)", True),
        ("asyncio.sleep(0.1)", True),
        ("sleep(delay_s)", True),
        ("asyncio.sleep(0)", False),
        ("clock.sleep(5)", False),
    ],
)
def test_checker_finds_tests_that_sleep(call: str, waits: bool) -> None:
    """A test may yield to other tasks and advance its own clock, but must not sleep."""
    text = f'"""A module."""\n\n{call}\n'
    assert [call.split("(")[0] in finding for finding in found(text, "tests/test_a.py")] == (
        [True] if waits else []
    )
    assert found(text) == []


@pytest.mark.parametrize(
    ("text", "is_found"),
    [
        ("import shop.till\nshop.till.POLL_S = 1.0", True),
        ("from shop import till\ntill.POLL_S = 1.0", True),
        ("from shop import till\n\n\ndef test(patch):\n    till.POLL_S = patch", False),
        ("class Till:\n    pass\n\n\nTill.POLL_S = 1.0", False),
    ],
)
def test_checker_finds_patching_at_import_time(text: str, is_found: bool) -> None:
    """A module that patches another one when it is imported affects all later tests."""
    assert ["whole process" in finding for finding in found(text)] == [True] * is_found


@pytest.mark.parametrize(
    ("statement", "is_found"),
    [
        ("paid, owed = 0, bill.total()", True),
        ("paid, owed = paid + 1, 0", True),
        ("paid = owed = 0", True),
        ("paid, owed = owed, paid", False),
        ("task, self.task = self.task, None", False),
        ("paid, owed = divmod(total, 2)", False),
        ("first, *others = 1, 2, 3", False),
        ("x, y = 0, 1", False),
    ],
)
def test_checker_finds_several_assignments_in_one_statement(statement: str, is_found: bool) -> None:
    assert ["several assignments" in finding for finding in found(statement)] == [True] * is_found
    assert found(statement, "tests/test_a.py") == []
