"""How a buyer finds the seller that it means."""

import pytest

from ledger_core import KeyPair
from tangleway.buying import (
    CardBuyer,
    OverLimitError,
    PurchaseOrder,
    SellerNameError,
    SellerUnavailableError,
)
from tangleway.buying.buyer import SELLER_NOTE
from tangleway.kiosk.reasons import Reason, reason_of
from tangleway.negotiation import Counter, Service
from tangleway.runtime import AgentSettings, BuyerSessions, MemoryJournal
from tangleway.runtime.sessions.offers import OfferDesk
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import GRANT, LEDGER, Town, key_of

pytestmark = pytest.mark.heavy


async def test_known_seller_is_preferred_over_another_with_the_same_name(town: Town) -> None:
    """Only a buyer that has never bought there has to choose."""
    settings = AgentSettings(name="anna", network="town", key_file="unused", ledger=LEDGER)
    known = key_of("mill").public_key
    namesake = town.runtime(
        charger(), "charger", key_pair=KeyPair.generate(), journal=MemoryJournal()
    )
    async with (
        town.playing(),
        open_shop(town, charger()),
        namesake as stranger,
        town.runtime(settings, "vehicle") as runtime,
        BuyerSessions.open(runtime) as sessions,
    ):
        await stranger.discovery.advertise(
            endpoint="tcp://127.0.0.1:39999",
            services=(Service.CHARGE,),
            position_m=(0.0, 0.0),
            details={},
        )
        buyer = CardBuyer(runtime, sessions)
        with pytest.raises(SellerNameError, match="several sellers"):
            await buyer.find("mill")
        await runtime.journal.note(SELLER_NOTE + "mill", known)
        assert (await buyer.find("mill")).public_key == known


async def test_unanswered_counter_offer_is_reported_to_the_buyer_as_site_busy(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    receive = OfferDesk.receive

    async def too_slow_for_counters(desk, envelope, *arguments, **options):
        if isinstance(envelope.body, Counter):
            return None
        return await receive(desk, envelope, *arguments, **options)

    monkeypatch.setattr(OfferDesk, "receive", too_slow_for_counters)
    kiosk = town_kiosk(town, "mill", up_to=1_000)
    async with town.playing(), open_shop(town, charger()), kiosk as at:
        with pytest.raises(SellerUnavailableError, match="the site has not answered") as refusal:
            await at.kiosk.quote("mill", "left")
    assert reason_of(refusal.value) is Reason.SITE_BUSY


@pytest.mark.parametrize(("funds", "at_most", "is_warned"), [(1, None, True), (GRANT, 1, False)])
async def test_seller_shows_a_warning_about_a_buyer_with_insufficient_funds(
    town, funds, at_most, is_warned
):
    await town.grant("carl", funds)
    settings = AgentSettings(name="carl", network="town", key_file="unused", ledger=LEDGER)
    order = PurchaseOrder(seller="mill", energy_wh=5_000, at_most=at_most)
    async with (
        town.playing(),
        open_shop(town, charger()) as mill,
        town.runtime(settings, "vehicle") as runtime,
        BuyerSessions.open(runtime) as sessions,
    ):
        with pytest.raises(OverLimitError):
            await CardBuyer(runtime, sessions).ask(order)
        await runtime.clock.sleep(1)
        warnings = mill.runtime.warnings.news(runtime.clock.now_us()).get("warnings", {})
    assert list(warnings) == [f"buyer {key_of('carl').public_key.hex()[:8]}"] * is_warned


async def test_offline_broker_is_reported_as_the_cause_instead_of_the_seller(town):
    settings = AgentSettings(name="anna", network="town", key_file="unused", ledger=LEDGER)
    async with (
        town.playing(),
        town.runtime(settings, "vehicle") as runtime,
        BuyerSessions.open(runtime) as sessions,
    ):
        runtime.discovery._link.lose()
        with pytest.raises(SellerUnavailableError, match="the card's broker does not answer"):
            await CardBuyer(runtime, sessions).find("mill")
