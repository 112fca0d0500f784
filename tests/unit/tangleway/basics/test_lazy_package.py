"""Packages that load their names when they are first used."""

import importlib
import sys

import pytest

INIT = """
from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
"""


@pytest.fixture
def package(tmp_path, monkeypatch):
    folder = tmp_path / "lazy_shop"
    folder.mkdir()
    (folder / "__init__.py").write_text(INIT)
    (folder / "__init__.pyi").write_text(
        "from .broken import PRICE as PRICE\nfrom .sound import UNIT as UNIT\n"
    )
    (folder / "broken.py").write_text("import math\nPRICE = math.prize\n")
    (folder / "sound.py").write_text("UNIT = 'Wh'\n")
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("lazy_shop")
    for name in [name for name in sys.modules if name.partition(".")[0] == "lazy_shop"]:
        del sys.modules[name]


def test_error_inside_a_lazy_module_is_reported_not_hidden_as_a_missing_name(package):
    with pytest.raises(ImportError, match=r"lazy_shop\.PRICE cannot be loaded: .* 'prize'"):
        from lazy_shop import PRICE  # noqa: F401


def test_attribute_lookup_and_dir_work_on_a_lazy_package(package):
    assert (package.UNIT, dir(package)) == ("Wh", ["PRICE", "UNIT"])
    assert not hasattr(package, "COLOUR")
