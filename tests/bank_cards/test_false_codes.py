"""A visitor whom a false code leads straight to Stripe reads which outlet the payment is for."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.settings import OutletSettings
from tests.support.kiosk.bank_card_town import MILL, Street, open_street
from tests.support.town.shops import charger

TWO_OUTLETS = charger(
    outlets=(OutletSettings(name="left"), OutletSettings(name="right")), pricing=MILL.pricing
)


@pytest.fixture
async def street(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> AsyncIterator[Street]:
    monkeypatch.setattr(SimulatedCharger, "capabilities", frozenset())
    async with open_street(tmp_path, TWO_OUTLETS) as found:
        await found.shop.runtime.discovery.advertise(
            endpoint=found.shop.desk.endpoint,
            services=("charge",),
            position_m=(0, 0),
            details={"places": ["left", "right"]},
        )
        yield found


async def test_stripe_checkout_page_names_the_outlet_being_paid_for(street: Street) -> None:
    for outlet in ("left", "right", "left"):
        assert outlet in await (await street.visitor()).choose_bank(f"/at/mill/{outlet}")
