"""The connection breaks between a buyer's hold and its start: the money is soon free again."""

from contextlib import AsyncExitStack

import msgspec
import pytest

from tangleway.negotiation import Cancel, Envelope, Service, State
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import GRANT, LEDGER, Town

SITE = charger(ledger=msgspec.structs.replace(LEDGER, outage_s=2 * 86_400))
"""Its holds last for days, as usual."""


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("broken_s", [20, 40, 200])
async def test_hold_is_released_if_the_start_message_never_reached_the_seller(
    town: Town, monkeypatch: pytest.MonkeyPatch, broken_s: int, *, is_restarted: bool
) -> None:
    """The seller never learns of the hold in time, and may also have restarted."""
    async with town.playing(), shopper(town) as anna, AsyncExitStack() as shops:
        site = await shops.enter_async_context(AsyncExitStack())
        await site.enter_async_context(open_shop(town, SITE))
        session = await anna.agree(Service.CHARGE, CHARGE)
        with monkeypatch.context() as patch:
            patch.setattr(town.network, "carry", lambda *_, **__: None)
            assert await session.begin(22_000)
            assert town.balance("anna") < GRANT
            if is_restarted:
                await site.aclose()
            await town.clock.sleep(broken_s)
        if is_restarted:
            await shops.enter_async_context(open_shop(town, SITE))
        memory = await session.result()
        assert memory.state in {State.RELEASED, State.SETTLED}
        assert town.balance("anna") == GRANT - memory.paid


async def test_cancel_message_cannot_release_the_hold_of_a_running_charge(town: Town) -> None:
    """A buyer names the hold of its running charge in a purchase that it has cancelled."""
    async with town.playing(), open_shop(town, SITE) as shop, shopper(town) as anna:
        cancelled = await anna.agree(Service.CHARGE, CHARGE)
        await cancelled.withdraw("not now")
        await town.until_idle(shop.desk)
        running = await anna.agree(Service.CHARGE, CHARGE)
        assert await running.begin(22_000)
        while running.memory.state is not State.DELIVERING:
            await town.clock.sleep(0.1)
        for session in (cancelled, running):
            envelope = Envelope(
                dialogue=session.memory.dialogue,
                number=99,
                sender=anna.runtime.key_pair.public_key,
                reply_by_us=0,
                body=Cancel(reason="", hold=running.memory.hold),
            )
            await shop.desk._unused_holds._release_if_unused(envelope)
        memory = await running.result()
        assert memory.paid == memory.bill.total > 0


async def test_charge_begins_normally_if_its_start_message_is_delayed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The connection breaks for eight seconds, in which the seller keeps the place."""
    town = await Town.of("anna", speed=1.0)
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        with monkeypatch.context() as patch:
            patch.setattr(town.network, "carry", lambda *_, **__: None)
            assert await session.begin(22_000)
            await town.clock.sleep(8)
        while session.memory.bill.usage.energy_wh < 100:
            assert not session.memory.reason
            await town.clock.sleep(0.1)
        await session.withdraw("it was long enough")
