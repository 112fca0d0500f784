"""A card's daily limit counts what was paid, although the kiosk was killed meanwhile."""

import asyncio

import msgspec
import pytest

from ledger_core import RefusedError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales.ended import REFUSED_KEPT_US
from tangleway.runtime.places.access import PlaceAccess
from tests.support.kiosk.linked_cards import TAP, link, linked_ids
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import GRANT, LEDGER, STEP_S, Town


async def test_after_a_restart_only_the_actual_cost_counts_against_the_daily_limit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    async with town.playing(), open_shop(town, charger()):
        async with town_kiosk(town, "mill") as at:
            ids, card = linked_ids(at), await at.card()
            readers = CardReaders(at.kiosk, ids)
            await link(ids, readers, card)
            await readers.present(TAP)
            live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
            await live.is_charging.wait()
        async with town_kiosk(town, "mill") as at:
            at.kiosk.live(at.kiosk.sale_at("mill", "left").number).stop()
            while at.kiosk.sale_at("mill", "left") is not None:
                await town.clock.sleep(STEP_S)
            spent = GRANT - await at.cards.balance(card)
            readers = CardReaders(at.kiosk, linked_ids(at))
            await readers.present(TAP)
            again = at.kiosk.sale_at("mill", "left")
            assert again.quote.at_most == 2_000 - spent > 1_000


async def test_same_id_read_at_two_sites_at_once_shares_one_daily_limit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the sale is saved; the link itself is unchanged."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    async with (
        town.playing(),
        open_shop(town, charger()),
        open_shop(town, charger("grove")),
        town_kiosk(town, "mill", "grove") as at,
    ):
        readers = CardReaders(at.kiosk, ids := linked_ids(at))
        await link(ids, readers, card := await at.card())
        before = await ids.links_of(card)
        taps = (TAP, msgspec.structs.replace(TAP, seller="grove"))
        answers = await asyncio.gather(*map(readers.present, taps), return_exceptions=True)
        assert {str(each) for each in answers} == {"pays", "this id has reached its daily limit"}
        assert await ids.payer_of(TAP.token) == (card, 0)
        assert await ids.links_of(card) == before


async def test_charge_across_midnight_does_not_use_the_next_days_limit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    town.clock._now_us += -(town.clock.now_us() + 30 * US_PER_S) % US_PER_DAY
    async with town.playing(), open_shop(town, charger()), town_kiosk(town, "mill") as at:
        readers = CardReaders(at.kiosk, ids := linked_ids(at))
        await link(ids, readers, card := await at.card())
        await town.clock.sleep(-town.clock.now_us() % US_PER_DAY / US_PER_S - 3)
        await readers.present(TAP)
        live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
        await town.clock.sleep(4)
        live.stop()
        await live.is_over.wait()
        assert live.sale.paid
        assert live.sale.began_us // US_PER_DAY < town.clock.now_us() // US_PER_DAY
        assert await ids.payer_of(TAP.token) == (card, 2_000)


@pytest.mark.heavy
async def test_a_restart_before_the_first_energy_uses_up_no_daily_limit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The refused sale's record is deleted before its driver comes back."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    async with town.playing(20_000, step_s=0.2), open_shop(town, charger()):
        async with town_kiosk(town, "mill") as at:
            ids = linked_ids(at)
            readers = CardReaders(at.kiosk, ids)
            await link(ids, readers, await at.card())
            await readers.present(TAP)
            number = at.kiosk.sale_at("mill", "left").number
        monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: None)  # Or the charge would go on.
        await town.clock.sleep(10)
        async with town_kiosk(town, "mill") as at:
            while at.kiosk.live(number) is not None:
                await town.clock.sleep(STEP_S)
        monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
        await town.clock.sleep(REFUSED_KEPT_US / US_PER_S + 1)
        async with town_kiosk(town, "mill") as at:
            while await at.kiosk.sale(number) is not None:
                await town.clock.sleep(1)
            readers = CardReaders(at.kiosk, linked_ids(at))
            await readers.present(TAP)
            assert at.kiosk.sale_at("mill", "left").quote.at_most == 2_000


@pytest.mark.heavy
async def test_charge_at_an_offline_site_does_not_use_up_the_daily_limit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The site fails during the charge; the driver stops it and goes to another site."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    usual = msgspec.structs.replace(LEDGER, outage_s=2 * 86_400)
    async with (
        town.playing(100_000, step_s=0.5),
        town_kiosk(town, "mill", "grove") as at,
        open_shop(town, charger("grove", ledger=usual)),
    ):
        ids = linked_ids(at)
        readers = CardReaders(at.kiosk, ids)
        async with open_shop(town, charger(ledger=usual)):
            await link(ids, readers, await at.card())
            await readers.present(TAP)
            first = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
            await first.is_charging.wait()
        first.stop()
        await town.clock.sleep(3_600)
        assert not first.is_over.is_set()
        await readers.present(msgspec.structs.replace(TAP, seller="grove"))
        assert at.kiosk.sale_at("grove", "left").quote.at_most > 1_000


async def test_restarting_the_kiosk_during_a_charge_does_not_reset_the_daily_spending_limit(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first site is still offline, so nobody knows what its charge has cost."""
    monkeypatch.setattr(PlaceAccess, "present_s", lambda *_: 5)
    usual = msgspec.structs.replace(LEDGER, outage_s=2 * 86_400)
    async with town.playing(100_000, step_s=0.5), open_shop(town, charger("grove", ledger=usual)):
        async with town_kiosk(town, "mill", "grove") as at:
            ids = linked_ids(at)
            async with (
                open_shop(town, charger(ledger=usual)),
            ):
                readers = CardReaders(at.kiosk, ids)
                await link(ids, readers, await at.card())
                await readers.present(msgspec.structs.replace(TAP, is_certain=True))
                first = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
                await first.is_charging.wait()
        async with town_kiosk(town, "mill", "grove") as at:
            await town.clock.sleep(120)
            readers = CardReaders(at.kiosk, linked_ids(at))
            with pytest.raises(RefusedError, match="daily limit"):
                await readers.present(msgspec.structs.replace(TAP, seller="grove"))
