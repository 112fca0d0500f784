"""All visits are played without the phrases by which a kiosk understands released sellers."""

import pytest

from tangleway.kiosk import uncoded_reasons as sentences


@pytest.fixture(autouse=True)
def only_codes(monkeypatch):
    monkeypatch.setattr(sentences, "SITE_PHRASES", {})
    monkeypatch.setattr(sentences, "OBSTACLES", {})
