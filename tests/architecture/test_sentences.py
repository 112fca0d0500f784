"""No decision depends on the wording of a reason: the source uses codes and exception types."""

import ast
import re

import pytest

from tests.support.project import PACKAGES, ROOT, sources

PROSE = r"(?:reason|sentence|problem|obstacle|doing|why|str\(error\))"
"""The ends of the names under which the source keeps sentences."""

CANDIDATE = re.compile(rf'{PROSE}(?: [=!]= ["A-Z]|\.\w+with\()|["A-Z] (?:not )?in [\w.]*{PROSE}')
"""Finds the few files that are worth parsing."""

EXEMPT = {
    "charger_agent/drivers/ocpp/limits/station_profiles.py": "a station's error",
    "charger_agent/drivers/ocpp/transactions/unsold_transactions.py": "a station's error",
    "tangleway/dashboard/drawing/site_alerts.py": "omits what a line already shows",
    "tangleway/dashboard/model/recorded_activities.py": "recordings without codes",
    "tangleway/node/cosigning/checkpoint_store.py": "SQLite's check",
    "tangleway/node/log/stored_log.py": "SQLite's check",
    "tangleway/runtime/links/broker_dialing.py": "aiomqtt's error",
    "tangleway/runtime/links/broker_link.py": "aiomqtt's error",
    "tangleway/settings/checking.py": "msgspec's error",
}
"""The files that match other programs' texts, which have no codes, or only shorten a text."""


def is_fixed_text(node):
    match node:
        case ast.Constant(value=str(text)):
            return bool(text)
        case ast.Name(id=name):
            return name.isupper()
    return False


def matched_sentences(text):
    """Yield the expressions that compare a sentence with a fixed text, or search it for one."""
    for node in ast.walk(ast.parse(text)) if CANDIDATE.search(text) else ():
        match node:
            case (
                ast.Compare(subject, [ast.Eq() | ast.NotEq()], [words])
                | ast.Compare(words, [ast.In() | ast.NotIn()], [subject])
                | ast.Call(ast.Attribute(subject, "startswith" | "endswith"), [words])
            ) if is_fixed_text(words) and re.search(f"{PROSE}$", ast.unparse(subject)):
                yield ast.unparse(node)


def test_no_module_branches_on_the_text_of_error_messages():
    files = (path.relative_to(ROOT).as_posix() for path in sources(*PACKAGES))
    found = [
        f"{file}: {expression}"
        for file in files
        if file not in EXEMPT
        for expression in matched_sentences((ROOT / file).read_text("utf-8"))
    ]
    if found:
        pytest.fail("\n".join(found), pytrace=False)


@pytest.mark.parametrize(
    ("expression", "is_found"),
    [
        ('"toll_max" in str(error)', True),
        ("IN_ADVANCE not in reason", True),
        ("memory.reason == NO_ANSWER", True),
        ('car.doing.startswith("selling")', True),
        ("reason == StopReason.CABLE", False),
        ("reason != logged", False),
    ],
)
def test_checker_flags_comparisons_with_message_text_but_not_with_codes(expression, is_found):
    assert any(matched_sentences(expression)) is is_found
