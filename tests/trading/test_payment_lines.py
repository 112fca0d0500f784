"""What a charge has cost, and brought, stands in one line of each side's log."""

import pytest
from structlog.testing import capture_logs

from ledger_core import format_cost
from tangleway.negotiation import DialogueState, Role, Service
from tangleway.negotiation.exposure import running_cost
from tangleway.runtime.sessions.payment_line import payment_line
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import ENERGY_PRICE, charger, open_shop
from tests.support.town.town import GRANT, Town


async def test_buyer_and_seller_log_the_same_amount_paid() -> None:
    """The buyer's line also names the seller."""
    town = await Town.of("anna", "mill")
    with capture_logs() as log:
        async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session.begin(22_000)
            memory = await session.result()
    lines = [each for each in log if "figures" in each]
    assert {each["figures"]["paid"] for each in lines} == {memory.paid}
    sold = payment_line(memory).removeprefix("paid ")
    reported = {each["event"] for each in lines}
    assert f"earned {sold}" in reported
    assert f"paid {sold.replace(' at ', ' at mill, ')}" in reported


@pytest.mark.parametrize(
    ("paid", "reported"), [(39_612, "0.04"), (4_999, "0.004999"), (5**9, "1.95")]
)
def test_small_sums_are_not_rounded_away(paid: int, reported: str) -> None:
    """A slice may cost less than a hundredth."""
    memory = DialogueState(
        role=Role.BUYER, dialogue=bytes(16), partner=bytes(32), service=Service.TOLL, network=1
    )
    memory.paid = paid
    assert payment_line(memory, "gate") == f"paid {reported} tokens for 1 passage at gate"


async def test_short_charge_shows_its_actual_cost_and_not_the_prepayment() -> None:
    town = await Town.of("anna", "mill", speed=1)
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(2_000)
        await town.clock.sleep(35)
        shown, bill = running_cost(session.terms, session.memory.bill), session.memory.bill
        assert shown == pytest.approx(bill.usage.energy_wh * ENERGY_PRICE / 1_000, abs=1)
        assert shown < bill.total
        await session.stop("enough")
        memory = await session.result()
    spent = GRANT - town.balance("anna")
    assert spent < memory.paid
    assert payment_line(memory).startswith(f"paid {format_cost(spent)} for")
