"""All visits are played without the phrases by which a kiosk understands reasons without codes."""

import pytest

from tangleway.kiosk import uncoded_reasons


@pytest.fixture(autouse=True)
def only_codes(monkeypatch):
    monkeypatch.setattr(uncoded_reasons, "SITE_PHRASES", {})
    monkeypatch.setattr(uncoded_reasons, "OBSTACLES", {})
