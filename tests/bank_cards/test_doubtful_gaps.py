"""A bank card pays only up to a doubtful gap, and all its payments share one cap."""

import pytest
from msgspec.structs import replace

from tests.support.kiosk.bank_card_town import CENT, Street

pytestmark = pytest.mark.heavy

CAP_WH = 250


async def charge_across_a_gap(street: Street, *, then_s: int) -> str:
    """Let another phone open the page after an outage, and return the payer's last page."""
    clock, driver = street.town.clock, street.shop.backend.drivers["left"]
    visitor = await street.visitor()
    await visitor.choose_bank()
    await visitor.pay()
    await visitor.until("Plug in now")
    await street.plug()
    await street.until_cost(60)

    driver._options = replace(driver._options, silent_at_s=clock.story_s(), silent_for_s=30)
    await clock.sleep(40)
    await (await street.visitor()).load("/at/mill/left")
    await clock.sleep(then_s)
    await visitor.load()
    await visitor.tap("Stop")
    await street.plug(is_in=False)
    return await visitor.until("Charge again")


async def test_second_payment_with_the_same_card_gets_only_the_rest_of_the_cap(
    street: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("charger_agent.sale.waivers.WAIVED_WH_MAX", CAP_WH)
    page = await charge_across_a_gap(street, then_s=30)
    assert ("Not billed" in page, "Billed since" in page) == (True, False)
    first = await street.sale(0)
    assert first.cost == first.gap.cost
    assert (await street.stripe.money())[0] == ("succeeded", first.paid // CENT)

    assert "Billed since" in await charge_across_a_gap(street, then_s=90)
    assert first.gap.waived_wh + (await street.sale(1)).gap.waived_wh == CAP_WH
    assert sum(cents for _, cents in await street.stripe.money()) == pytest.approx(
        street.earned(), abs=1
    )
