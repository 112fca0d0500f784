"""A failed import names its true cause."""

import sys

import pytest

from tangleway.basics.extra_libraries import find_broken_library, import_problem


@pytest.fixture
def install_pymodbus(tmp_path, monkeypatch):
    """Return a function that puts a pymodbus 9.1 with the given source before the real one."""

    def install(source):
        (tmp_path / "pymodbus.py").write_text(source)
        (tmp_path / "pymodbus-9.1.dist-info").mkdir()
        (tmp_path / "pymodbus-9.1.dist-info/METADATA").write_text("Name: pymodbus\nVersion: 9.1\n")
        monkeypatch.syspath_prepend(tmp_path)
        monkeypatch.setitem(sys.modules, "pymodbus", None)  # The real one returns afterwards.
        del sys.modules["pymodbus"]

    return install


def problem():
    with pytest.raises(ImportError) as failed:
        from pymodbus import FramerType  # noqa: F401 (whether it is there)
    return import_problem(failed.value, "modbus", if_missing="it is missing")


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("", "cannot import name 'FramerType'"),
        ("import lost_dependency", "No module named 'lost_dependency'"),
        ("raise ImportError('wrong ABI\\nmore advice')", "wrong ABI)"),
    ],
)
def test_installed_library_that_fails_is_named_with_its_version(install_pymodbus, source, reason):
    install_pymodbus(source)
    assert problem().startswith(f"pymodbus 9.1 is installed, but cannot be imported ({reason}")
    assert "[modbus]" in problem()


def test_missing_library_is_not_called_broken(monkeypatch):
    monkeypatch.setitem(sys.modules, "pymodbus", None)
    assert problem().startswith("it is missing: ")
    assert not find_broken_library("modbus")


def test_broken_library_is_found_without_an_earlier_error(install_pymodbus):
    install_pymodbus("import lost_dependency")
    assert find_broken_library("modbus").startswith("pymodbus 9.1 is installed")
