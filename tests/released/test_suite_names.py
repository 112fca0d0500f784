"""Subclasses of the driver suites may still use the released names of their tests."""

import re
import subprocess
import sys

OWN_TESTS = """
import pytest
from tangleway.lab.driver_suite import GateDriverSuite

@pytest.fixture
def rig():
    return "no rig"

class TestPlain(GateDriverSuite):
    pass

class TestOverride(GateDriverSuite):
    async def test_a_fault_is_told(self, rig):
        with pytest.raises(AttributeError, match="break_down"):
            await super().test_a_fault_is_told(rig)

class TestInherited(TestOverride):
    pass

class TestNewOverride(TestOverride):
    def test_a_fault_is_reported(self):
        pass

class TestDisabled(GateDriverSuite):
    test_a_fault_is_told = None

class Skips:
    @pytest.mark.skip
    def test_a_fault_is_told(self):
        pass

class TestMixin(Skips, GateDriverSuite):
    pass
"""


def test_subclass_overrides_a_driver_suite_test_by_its_old_or_new_name(tmp_path):
    (tmp_path / "test_own.py").write_text(OWN_TESTS, "utf-8")
    selected = "a_fault_is_told or (a_fault and not TestPlain)"
    options = ["-v", "--tb=no", "--asyncio-mode=auto", "-k", selected]
    command = [sys.executable, "-m", "pytest", *options]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert re.findall(r"(?m)^test_own.py::(\w+)::test_a_fault_(\w+) (\w+)", output.stdout) == [
        ("TestPlain", "is_reported", "FAILED"),  # The suite's own test needs a real rig.
        ("TestOverride", "is_told", "PASSED"),
        ("TestInherited", "is_told", "PASSED"),
        ("TestNewOverride", "is_reported", "PASSED"),
        ("TestMixin", "is_told", "SKIPPED"),
    ]
