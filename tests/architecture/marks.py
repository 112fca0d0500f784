"""Reads the marks with which tests name kinds of alerts."""

import ast
import re

from tests.support.project import ROOT

MARK = re.compile(r"mark\.(alerts|cures)\((.*?)\)", re.DOTALL)


def marked_codes(name):
    """Yield the codes in the marks `alerts` or `cures`, which `tests/conftest.py` verifies.

    It cannot see into other processes, so such a test must name the code once more, in an assert.
    """
    for file in (ROOT / "tests").rglob("test_*.py"):
        source = file.read_text()
        for arguments in (each for mark, each in MARK.findall(source) if mark == name):
            call = ast.parse(f"mark({arguments})", mode="eval").body
            for code in map(ast.literal_eval, call.args):
                if not call.keywords or f'"{code}"' in MARK.sub("", source):
                    yield code
