import pytest

from tests.support.town.town import Town


@pytest.fixture
async def town() -> Town:
    """Return a town whose scenario runs in real time, like the limits."""
    return await Town.of("anna", "ben", "eve", speed=1)
