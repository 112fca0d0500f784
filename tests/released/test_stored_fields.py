"""No stored field is renamed, changed or dropped by accident."""

import importlib
import pkgutil
import re
import subprocess
import sys

import msgspec
import pytest

import tangleway.upgrades
from tangleway.runtime.journal.note_kinds import declared_kinds
from tangleway.upgrades.converted_fields import CONVERSIONS
from tests.released.releases import DATA, LAST_RELEASE, RELEASES
from tests.released.stored_fields import LIST, SOURCES, describe, stored_fields
from tests.support.project import ROOT, sources

RELEASE = RELEASES[LAST_RELEASE]


@pytest.fixture(scope="module")
def today():
    return stored_fields()


def unconverted(released, today, *, converted=()):
    """Return the lines that keep a release's data from being read as it was meant."""
    now_optional = {line.partition(", default ")[0] + ", required" for line in today}
    gone = set(released) - set(today) - now_optional
    paths = {line.partition(": ")[0] for line in released}
    objects = {line.partition(": ")[0] for line in released if ": object" in line}
    required = {
        line
        for line in today
        if line.endswith(", required")
        and (path := line.partition(": ")[0]) not in paths
        and path.rpartition(".")[0] in objects
    }
    return sorted(line for line in gone | required if not line.startswith(tuple(converted)))


def test_committed_list_is_current(today):
    differences = sorted(set(LIST.read_text("utf-8").splitlines()) ^ set(today))
    assert not differences, "run `python -m tests.released.stored_fields`"


def test_each_changed_line_of_the_last_release_has_a_step(today):
    for module in pkgutil.iter_modules(tangleway.upgrades.__path__, "tangleway.upgrades."):
        importlib.import_module(module.name)
    released = (DATA / RELEASE / LIST.name).read_text("utf-8").splitlines()
    converted = [line for each in CONVERSIONS if each.release == RELEASE for line in each.lines]

    lines = unconverted(released, today, converted=converted)
    assert not lines, 'see "Change a stored format" in CONTRIBUTING.md'

    code = "".join(path.read_text("utf-8") for path in sources(*SOURCES))
    unused = [each for each in CONVERSIONS if code.count(each.step.__name__) < 2]
    assert not unused, "nothing runs these steps"


SALE = [("paid", int), ("may_owe", bool, False)]


@pytest.mark.parametrize(
    ("fields", "needs_step"),
    [
        ([("paid", int), ("owes", bool, False)], True),
        ([("paid", int), ("may_owe", bool, True)], True),
        ([("paid", str), ("may_owe", bool, False)], True),
        ([("paid", int)], True),
        ([("payer", str), *SALE], True),
        ([*SALE, ("payer", str, "")], False),
        ([("paid", int, 0), ("may_owe", bool, False)], False),
        ([("paid", int | None), ("may_owe", bool, False)], False),
    ],
)
def test_only_changes_that_old_data_notices_need_a_step(fields, needs_step):
    before, after = (
        list(describe("note sale/", list[msgspec.defstruct(name, each)]))
        for name, each in (("Sale", SALE), ("RenamedSale", fields))
    )
    assert bool(unconverted(before, after)) == needs_step
    assert not unconverted(before, after, converted=["note sale/"])


def test_only_declarations_make_names_of_notes():
    """Otherwise, the type checker would miss an undeclared kind."""
    for path in sources(*SOURCES):
        text = path.read_text("utf-8")
        if path.name != "note_kinds.py":
            assert not re.search(r"\bNoteName\(|cast\(.?NoteName", text), path
            assert text.count("NoteKind(") == len(re.findall(r"\n\w+ = NoteKind\(", text)), path


@pytest.mark.usefixtures("today")
def test_each_kind_is_declared_once():
    names = [(kind.of_driver, kind.pattern) for kind in declared_kinds()]
    assert len(set(names)) == len(names)


@pytest.mark.usefixtures("today")
def test_renaming_a_station_imports_all_kinds_that_follow_it():
    code = "from charger_agent.drivers.ocpp.renaming import PREFIXES; print(len(PREFIXES))"
    found = subprocess.check_output([sys.executable, "-c", code], cwd=ROOT)
    assert int(found) == sum(kind.follows_station for kind in declared_kinds())
