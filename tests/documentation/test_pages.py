"""Pages link to what exists, and README stays short and true."""

import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tests.architecture.tidy import LEFTOVERS
from tests.support.manual_pages import (
    COLUMNS_MAX,
    FENCE,
    ROOT,
    anchors,
    commands,
    links,
    pages,
    without_code,
)

README = ROOT / "README.md"

README_LINES_MAX = 120
"""Read in two minutes; the rest stands in docs/."""


def missing(page: Path, target: str) -> bool:
    """Tell whether a link of a page leads nowhere; links to other sites are not followed."""
    if re.match(r"[a-z]+:", target):
        return False
    path, _, anchor = target.partition("#")
    file = (page.parent / path).resolve() if path else page
    if not file.exists():
        return True
    return bool(anchor) and anchor not in anchors(file.read_text("utf-8"))


def test_links_resolve() -> None:
    """Each link to a file or heading of the project leads there."""
    found = [(page, target) for page in pages() for target in links(page.read_text("utf-8"))]
    assert found
    assert [(page, target) for page, target in found if missing(page, target)] == []


@pytest.mark.parametrize("target", ["docs/nowhere.md", "CONTRIBUTING.md#nothing", "#nothing"])
def test_broken_links_are_found(target: str) -> None:
    """A link to a missing file or heading would be reported."""
    [found] = links(f"see [this]({target}), not `[that](code)`")[:1]
    assert missing(README, found)


def test_the_index_lists_all_pages() -> None:
    """The manual's navigation is made from this index."""
    index = ROOT / "docs" / "README.md"
    listed = {index.parent / target for target in links(index.read_text("utf-8"))}
    assert set(index.parent.rglob("*.md")) - listed == {index}


def test_each_old_address_leads_to_an_existing_page() -> None:
    index = ROOT / "docs" / "README.md"
    moved = tomllib.loads(index.with_name("moved.toml").read_text("utf-8"))
    assert moved
    assert [old for old, new in moved.items() if missing(index, new)] == []
    assert [old for old in moved if (index.parent / old).exists()] == []


def test_no_page_contains_a_placeholder() -> None:
    for page in pages():
        if page.name != "template.md":
            words = without_code(page.read_text("utf-8"))
            found = LEFTOVERS.search(words) or re.search(r"\bTBD\b|(?i:lorem ipsum)", words)
            assert found is None, f"{page.relative_to(ROOT)} holds a placeholder"


def test_only_the_compatibility_page_describes_earlier_releases() -> None:
    earlier = re.compile(r"(?:earlier|older)\s+releases?|(?<![\d.])0\.(?:[1-9]|1[01])\.0\b")
    for page in pages():
        if page.name not in {"compatibility.md", "CHANGELOG.md", "CONTRIBUTING.md"}:
            assert earlier.findall(page.read_text("utf-8")) == [], page


def test_prose_lines_stay_within_the_column_limit() -> None:
    """Tables and lines with a link are exempt."""
    for page in pages():
        lines = FENCE.sub("", page.read_text("utf-8")).splitlines()
        prose = [line for line in lines if not line.startswith("|") and "](" not in line]
        assert [line for line in prose if len(line) > COLUMNS_MAX] == [], page


def test_readme_is_short() -> None:
    """README is read in two minutes."""
    assert len(README.read_text("utf-8").splitlines()) <= README_LINES_MAX


def lost_names(text: str) -> set[str]:
    """Return the files, folders and programs of the project that a page names and nobody has."""
    tops = {path.name for path in ROOT.iterdir() if path.is_dir()}
    paths = {
        path for path in re.findall(r"`([\w.]+/[\w./-]+)`", text) if path.split("/")[0] in tops
    }
    programs = {name.replace(".", "/") for name in re.findall(r"python -m (tests[\w.]+)", text)}
    files = {f"{name}/__main__" if (ROOT / name).is_dir() else name for name in programs}
    named = paths | {f"{name}.py" for name in files}
    return {path for path in named if not (ROOT / path).exists()}


def test_source_files_mentioned_in_the_docs_exist() -> None:
    for page in pages():
        assert lost_names(page.read_text("utf-8")) == set(), page


def test_checker_finds_missing_source_files_but_ignores_user_paths() -> None:
    text = (
        "`tests/nowhere.py`, `mine/here.py`, `python -m tests.nowhere`, `tests/support/patience.py`"
    )
    assert lost_names(text) == {"tests/nowhere.py"}


def runnable(command: str) -> list[str] | None:
    """Return how to show that a documented command exists, or none where that can not be told.

    Args:
        command: A line of a code block, such as `tangleway run commute --headless`.
    """
    words = command.split()
    if words[:2] == [".venv/bin/python", "-m"]:
        return [sys.executable, "-m", words[2], "--help"]
    if words[0] in {"python3", "pip"}:  # What they do is not up to this project.
        return ["true"]
    if words[0] == "python":  # A script that `tangleway example` has copied.
        return ["true" if any(ROOT.glob(f"examples/*/{words[1]}")) else "false"]
    if words[:3] == ["uvx", "--from", "git+ADDRESS"]:
        return runnable(" ".join(words[3:]))
    if words[0].endswith(".sh"):
        return ["sh", "-n", words[0]]
    if words[0] == "make":
        return ["make", "--dry-run", "--no-print-directory", *words[1:]]
    if words[0].removeprefix(".venv/bin/") == "tangleway":
        verbs = []
        for word in words[1:]:
            if word.startswith("-") or not word.islower():
                break
            verbs.append(word)
        return ["tangleway", *verbs[:1], "--help"]
    return None


@pytest.mark.parametrize(
    ("page", "command"),
    [
        (page.name, command)
        for page in (README, ROOT / "CONTRIBUTING.md")
        for command in commands(page.read_text("utf-8"))
    ],
)
def test_documented_commands_exist(page: str, command: str) -> None:
    """Each command in README and CONTRIBUTING is one that make or tangleway knows."""
    if (arguments := runnable(command)) is None:
        pytest.fail(f"{page}: nothing is known about the command {command!r}", pytrace=False)
    if arguments[0] == "tangleway":
        assert run_command(arguments[1:]) == 0, f"{page}: {command}"
        return
    done = subprocess.run(arguments, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{page}: {command}\n{done.stdout}{done.stderr}"


def test_checker_fails_on_an_unknown_make_target() -> None:
    arguments = runnable("make nothing-of-the-kind")
    assert arguments is not None
    done = subprocess.run(arguments, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "nothing-of-the-kind" in done.stderr
