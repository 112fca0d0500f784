"""The street of most tests of bank cards."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from charger_agent.drivers.simulated import SimulatedCharger
from tests.support.kiosk.bank_card_town import MILL, Street, open_street


@pytest.fixture
async def street(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Street]:
    """Return a street whose outlet reports its cable, as real ones do."""
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    async with open_street(tmp_path, MILL) as found:
        yield found
