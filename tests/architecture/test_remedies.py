"""An alert whose remedy names a command or a setting has a test that follows it."""

import re

import pytest

from tangleway.alerts.catalogue import KINDS
from tangleway.alerts.kind import AlertKind, Sales
from tests.architecture.marks import marked_codes
from tests.support.project import ROOT

COMMAND = re.compile(r"\b(tangleway|systemctl) [a-z]|\{command\}")
KEY = re.compile(
    r"`\[?([a-z_.]+)\]?(?: =[^`]*)?`|\b([a-z]+(?:_[a-z]+)+)\b(?!\})|\bsetting (\w+)|(\w+) = "
)

SETTINGS = {
    word
    for page in ("settings", "drivers")
    for key in re.findall(
        r"`([\w.\[\]]+)`", (ROOT / f"docs/reference/{page}.md").read_text("utf-8")
    )
    for word in re.findall(r"\w+", key)
}


def names_command_or_setting(kind):
    advice = " ".join([kind.steps, *(each.remedy for each in (kind, *kind.wordings))])
    keys = {key.rpartition(".")[2] for found in KEY.findall(advice) for key in found}
    return bool(COMMAND.search(advice) or keys & SETTINGS)


def test_each_remedy_that_names_a_command_or_a_setting_is_followed_by_a_test():
    """Such a test carries the remedy out, and sees the problem end. Mark it `cures(CODE)`."""
    needed = {code for code, kind in KINDS.items() if names_command_or_setting(kind)}

    assert sorted(needed - set(marked_codes("cures"))) == []


@pytest.mark.parametrize(
    ("remedy", "needs_test"),
    [
        ("run tangleway site reset CP1", True),
        ("run {command}", True),
        ("lower power_w_max", True),
        ("set phases = 3", True),
        ("check the setting notify", True),
        ("go there, and look at {what_is_wrong}", False),
    ],
)
def test_new_kind_needs_such_a_test_if_its_remedy_names_either(remedy, needs_test):
    kind = AlertKind(code="new", sales=Sales.GO_ON, cause="it fails", remedy=remedy, meaning="")

    assert names_command_or_setting(kind) is needs_test
