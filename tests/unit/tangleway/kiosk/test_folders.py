"""The kiosk's folders import one way."""

import re

import pytest

from tests.support.project import ROOT

ORDER = ("web", "rfid", "members", "bank", "sales", "offers")


@pytest.mark.parametrize("folder", ORDER)
def test_kiosk_package_imports_no_higher_layer(folder):
    files = list((ROOT / "tangleway/kiosk" / folder).glob("*.py"))
    imported = {
        name
        for file in files
        for name in re.findall(r"from tangleway\.kiosk\.(\w+)", file.read_text("utf-8"))
    }
    assert files
    assert not imported & set(ORDER[: ORDER.index(folder)])
