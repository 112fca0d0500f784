"""Every public name and command of a release still exists, and accepts the same arguments."""

from itertools import groupby

import pytest
from typer.main import get_command

from tangleway.cli.command import app
from tests.released.offered import described, find, verbs
from tests.released.offered_list import read_list

RELEASED = read_list()
"""The output of `offered.py` for each release, by commit."""

NAMES = {
    (commit, package): list(rows)
    for commit, lines in RELEASED.items()
    for package, rows in groupby((each for each in lines if len(each) == 3), lambda each: each[0])
}
VERBS = {
    commit: dict(each for each in lines if len(each) == 2) for commit, lines in RELEASED.items()
}


def broken_parameters(before, now):
    """Return the parameters that would make a formerly valid call fail."""
    if before is None or now is None or "**" in now:
        return []
    known, taken = (
        {each.lstrip("=").rstrip("?"): each for each in text.split()} for text in (before, now)
    )
    gone = known.keys() - taken.keys()
    asked = {name for name, each in taken.items() if each[-1] != "?" and each[0] != "*"}
    needed = asked - {name for name, each in known.items() if each[-1] != "?"}
    placed = [name for name, each in known.items() if each[0] not in "=*"]
    moved = {name for name, other in zip(placed, taken, strict=False) if name != other}
    return sorted(gone | needed | moved)


def broken(package, name, before):
    """Yield each incompatibility for a program that uses a released name."""
    try:
        now = described(find(package, name))
    except (AttributeError, ImportError):
        yield f"{name} is gone"
        return
    for member, taken in before.items():
        whole = f"{name}.{member}".rstrip(".")
        if member not in now:
            yield f"{whole} is gone"
        elif wrong := broken_parameters(taken, now[member]):
            yield f"{whole} no longer takes {', '.join(wrong)} as it did"


@pytest.mark.parametrize(("commit", "package"), NAMES)
def test_released_public_names_keep_their_members_and_parameters(commit, package):
    found = [line for _, name, had in NAMES[commit, package] for line in broken(package, name, had)]
    if found:
        pytest.fail("\n".join(found), pytrace=False)


@pytest.mark.parametrize("commit", VERBS)
def test_released_cli_commands_keep_all_their_arguments_and_options(commit):
    now = dict(verbs(get_command(app)))
    found = [
        f"tangleway {verb}: {one} is gone"
        for verb, spelled in VERBS[commit].items()
        for one in spelled
        if one not in now.get(verb, ())
    ]
    if found:
        pytest.fail("\n".join(found), pytrace=False)


def test_checker_finds_incompatible_signatures():
    """A removed, moved or newly required parameter breaks a call."""
    assert broken_parameters("a b? =c?", "a b? d? =c?") == []
    assert broken_parameters("a b?", "a") == ["b"]
    assert broken_parameters("a", "a b") == ["b"]
    assert broken_parameters("a b?", "a =b") == ["b"]
    assert broken_parameters("a b", "b a") == ["a", "b"]
