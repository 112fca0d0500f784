"""A driver whose prepaid card is blocked reads that, and sees that its money is still there."""

import msgspec

from tangleway.kiosk import BlockCard, desk_socket
from tangleway.runtime.links import ask_agent_async
from tests.visits.stage import visit


@visit(usual=3, drivers=["ocpp16"])
async def test_page_shows_a_blocked_prepaid_card_as_blocked_with_its_balance_not_as_empty(site):
    await site.charger()
    driver = await site.driver()
    await driver.scan(f"/card/{driver.code}")
    await driver.press("Use it")

    block = msgspec.json.encode(BlockCard(card=driver.code))
    await ask_agent_async(desk_socket(site.kiosk), block, within_s=10)

    await driver.scan(f"/card/{driver.code}")
    assert "Your card holds 100.00 €. This card is blocked" in " ".join(driver.phone.text.split())
    await driver.scan()
    assert "empty" not in driver.phone.text
