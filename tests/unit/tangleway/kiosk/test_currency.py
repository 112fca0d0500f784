"""In a currency, card, page and receipt agree to the cent; members pay their group's price."""

import re
from http import HTTPStatus
from operator import attrgetter
from pathlib import Path

import msgspec
import pytest

from charger_agent.policy import Pricing
from ledger_core import Currency
from parking_agent import ParkingPricing
from tangleway.kiosk import DeskAnswer, KioskSettings, NewCard
from tangleway.kiosk.desk import Desk
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sale_receipts import ReceiptIssuer
from tangleway.kiosk.sales import refunds
from tangleway.kiosk.sales.running import LiveSale
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.settings import load
from tests.support.kiosk.parked_visitors import ended, parked
from tests.support.kiosk.refunded_stays import refund
from tests.support.kiosk.town_kiosk import MEMBERS, TownKiosk, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town

pytestmark = pytest.mark.heavy

EURO = Currency("EUR")
CENT = EURO.step
PRICE = 49_000
"""The price of a kWh, and of an hour; the kiosk has only ten cents. [base units]"""

MILL = charger(pricing=Pricing(tariff=tariff(energy=PRICE), load_percent=0, **MEMBERS), slice_wh=50)
SQUARE = car_park(
    pricing=ParkingPricing(
        tariff=tariff(time=PRICE, parking_time=PRICE), occupancy_percent=0, **MEMBERS
    )
)

RECORDS = """
operator = "Stadtwerke Mühlheim"
address = "Mühlenweg 1, 12345 Mühlheim"
time_zone = "Europe/Berlin"
taxes = [{percentage = "19", account_number = "DE123456789"}]
"""


async def new_card(at: TownKiosk, amount: int = GRANT, group: str = "") -> str:
    return await at.cards.find(await at.cards.issue(amount, group=group)) or ""


async def bought(at: TownKiosk, card: str, seller: str = "mill", *, cost: int) -> LiveSale:
    """Buy at the public price's page, and stop when the cost is reached or the money is used up."""
    shown = await at.kiosk.quote(seller, "left" if seller == "mill" else "", time_s=3_600)
    live = await at.kiosk.begin("a", card, shown)
    assert live is not None
    while not live.is_over.is_set():
        if live.progress is not None and live.progress.cost >= cost:
            live.stop()
        await at.town.clock.sleep(1)
    return live


async def save_proof(town: Town, live: LiveSale, folder: Path) -> None:
    name, kept = f"{live.sale.dialogue}.json", town.receipts["kiosk"].kept
    while name not in kept:
        await town.clock.sleep(1)
    (folder / name).write_bytes(kept[name])


def read(page: str) -> str:
    return " ".join(re.sub("<[^>]*>", " ", page).split())


async def test_card_balance_sale_page_and_receipt_agree_on_the_amount_rounded_to_cents(
    town: Town, tmp_path: Path
) -> None:
    """The link is there before the proof is, and its page waits."""
    (tmp_path / "records.toml").write_text(RECORDS, "utf-8")
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, MILL),
        town_kiosk(town, "mill", currency=EURO) as at,
    ):
        card = await new_card(at)
        live = await bought(at, card, cost=66_000)
        assert live.sale.cost == GRANT - town.balance("kiosk") != live.sale.paid == 7 * CENT
        assert await at.cards.balance(card) == 3 * CENT

        async with (
            at.phones(tmp_path, records=str(tmp_path / "records.toml"), language="de") as settings,
            phone_of(settings) as phone,
        ):
            assert "0,07 €" in read(await phone.load("/sale/a"))
            assert 'href="/sale/a/receipt"' in phone.text
            async with phone.session.get(settings.address + "/sale/a/receipt") as answer:
                assert answer.status == HTTPStatus.ACCEPTED
                assert 'data-refresh="5"' in await answer.text()

            await save_proof(town, live, tmp_path)
            receipt = read(await phone.load("/sale/a/receipt"))
            assert "Stadtwerke Mühlheim Mühlenweg 1 12345 Mühlheim" in receipt
            assert "DE123456789" in receipt
            sums = "Gesamt 0,07 € enthält 19 % MwSt. 0,01 € Nettobetrag 0,06 €"
            assert f"kWh zu 0,049 €/kWh 0,07 € {sums}" in receipt
            assert 'href="/sale/a/receipt.json"' in phone.text
            assert "session-receipt" in await phone.load("/sale/a/receipt.json")


async def test_receipt_total_excludes_the_returned_part_of_a_prepayment(
    town: Town, tmp_path: Path
) -> None:
    """A site that does not know the kiosk takes a minimum, and returns what was not used."""
    stranger = charger(pricing=Pricing(tariff=tariff(energy=PRICE, flat=20_000), load_percent=0))
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, stranger),
        town_kiosk(town, "mill", currency=EURO) as at,
    ):
        live = await bought(at, await new_card(at), cost=1)
        await save_proof(town, live, tmp_path)
        (entry,) = [each for each in await town.entries("mill") if each.paid]
        assert live.sale.paid < EURO.round(entry.paid)

        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            receipt = read(await phone.load("/sale/a/receipt"))
    assert re.search(r"Total €?([\d.]+)", receipt)[1] == EURO.sum_digits(live.sale.paid)


@pytest.mark.parametrize(("balance", "paid"), [(29_999, 2 * CENT), (9_999, 0)])
async def test_fraction_of_a_cent_in_a_cards_balance_is_never_spent(
    town: Town, balance: int, paid: int
) -> None:
    """Otherwise the rounded cost could be more than the card holds."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, MILL),
        town_kiosk(town, "mill", currency=EURO) as at,
    ):
        card = await new_card(at, balance)
        live = await bought(at, card, cost=GRANT)
        assert (live.sale.paid, await at.cards.balance(card)) == (paid, balance - paid)
        assert (live.sale.reason == Reason.EMPTY_CARD) is (not paid)


@pytest.mark.parametrize(("credited", "rest"), [(None, 0), (12_000, 2 * CENT)])
async def test_cost_remaining_after_a_refund_is_rounded_to_cents(
    town: Town, tmp_path: Path, credited: int | None, rest: int
) -> None:
    """A full refund also returns what rounding had added."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, SQUARE) as shop,
        town_kiosk(town, "square", currency=EURO) as at,
    ):
        card = await new_card(at)
        live = await bought(at, card, "square", cost=27_500)
        assert live.sale.cost < live.sale.paid == 3 * CENT
        await refund(town, shop.runtime, credited)
        while await at.cards.balance(card) == GRANT - live.sale.paid:
            await town.clock.sleep(refunds.CHECK_S)
        assert await at.cards.balance(card) == GRANT - rest

        await save_proof(town, live, tmp_path)
        async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
            assert "Total 0.03 €" in read(await phone.load("/sale/a/receipt"))
            back = EURO.format_sum(rest - 3 * CENT)
            assert f"Refund {back} Total {back}" in read(await phone.load("/sale/a/credit-note"))


@pytest.mark.parametrize("site", [MILL, SQUARE], ids=["charge", "stay"])
async def test_members_card_is_charged_the_discounted_group_price(town: Town, site) -> None:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, site),
        town_kiosk(town, site.name) as at,
    ):
        sale = (await bought(at, await new_card(at, group="club"), site.name, cost=CENT)).sale
        share = sale.energy_wh / 1_000 if site is MILL else sale.time_s / 3_600
        assert 0 < sale.paid == pytest.approx(0.8 * PRICE * share, rel=0.1)


async def test_only_members_get_the_members_price(town: Town, tmp_path: Path) -> None:
    """A member's phone shows it, but another card is typed into its form."""
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, MILL),
        town_kiosk(town, "mill", currency=EURO) as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        assert "0.049 €/kWh" in await phone.load("/at/mill/left")
        await phone.load(f"/card/{await at.cards.issue(GRANT, group='club')}")
        await phone.tap(remember="on")
        assert "0.0392 €/kWh" in await phone.load("/at/mill/left")
        assert "price group club" in read(phone.text)
        assert "token" not in read(phone.text).lower()

        await phone.tap(code=await at.cards.issue(GRANT))
        assert "Nothing was paid" in await phone.until("The price has changed")


async def test_desk_refuses_cards_with_fractional_cents_or_wrong_currency_or_group(
    town: Town, monkeypatch
) -> None:
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, MILL),
        town_kiosk(town, "mill", currency=EURO) as at,
    ):
        # The town's shops announce no details, so the kiosk's copy gets what a real site sends.
        monkeypatch.setitem((await at.kiosk._offers.advert("mill")).details, "groups", ["club"])
        ids = LinkedIds(at.cards._journal, clock=town.clock, secret=b"s" * 32)
        readers = CardReaders(at.kiosk, ids)

        async def ask(**card) -> DeskAnswer:
            request = msgspec.json.encode(NewCard(**card))
            answer = await Desk(at.cards, readers, at.kiosk).answer(request, 0)
            return msgspec.json.decode(answer, type=DeskAnswer)

        assert "whole cents" in (await ask(amount=CENT + 1)).error
        assert "counts in EUR" in (await ask(amount=CENT, currency="SEK")).error
        assert "choose club" in (await ask(amount=CENT, group="klub")).error
        assert (await ask(amount=CENT, group="club")).currency == "EUR"


def test_purchase_limit_setting_accepts_the_currency_of_the_card_file(tmp_path: Path) -> None:
    (tmp_path / "card.toml").write_text('currency = "EUR"')
    file = tmp_path / "kiosk.toml"
    file.write_text('card = "card.toml"\nsellers = ["a"]\naddress = "http://a"\nup_to = "30 EUR"')
    assert load(file, KioskSettings).up_to == 3_000 * CENT


async def test_entry_and_exit_pages_both_show_the_whole_parking_cost_after_a_kiosk_restart(
    town, tmp_path
):
    async with town.playing(limit_s=100_000), open_shop(town, SQUARE):
        async with town_kiosk(town, "square", currency=EURO) as at:
            card = await new_card(at)
            entry = await at.park(card)
            await town.clock.sleep(30)

        async with town_kiosk(town, "square", currency=EURO) as at:
            first = await ended(at, entry.sale.number)
            await town.clock.sleep(30)
            await at.kiosk.begin("leaving", card, await at.kiosk.way_out(first))
            assert (await ended(at, "leaving")).paid
            spent = EURO.format_sum(GRANT - await at.cards.balance(card))
            async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
                for number in (first.number, "leaving"):
                    assert f"{spent} Total" in read(await phone.load(f"/sale/{number}"))


async def test_parking_receipt_starts_at_entry_even_if_the_kiosk_restarted_during_free_minutes(
    town, tmp_path
):
    time = Element(kind=ElementKind.TIME, price=PRICE, from_s=60, whole_stay=True)
    square = car_park(pricing=ParkingPricing(tariff=Tariff(elements=(time,)), occupancy_percent=0))
    async with town.playing(limit_s=100_000), open_shop(town, square):
        async with town_kiosk(town, "square", currency=EURO) as at:
            card = await new_card(at)
            entry, entered_s = await at.park(card), town.clock.now_us() / 1e6

        async with town_kiosk(town, "square", currency=EURO) as at:
            first = await ended(at, entry.sale.number)
            await town.clock.sleep(60)
            live = await at.kiosk.begin("leaving", card, await at.kiosk.way_out(first))
            last = await ended(at, "leaving")
            assert first.paid == 0 < last.paid
            await save_proof(town, live, tmp_path)
            [receipt] = await ReceiptIssuer(at.kiosk, tmp_path, None).documents_of(last)
    assert receipt.content.started.timestamp() == pytest.approx(entered_s, abs=10)
    assert receipt.content.ended.timestamp() > entered_s + 60


async def test_receipt_end_time_is_the_exit_even_if_nothing_more_was_due(town, tmp_path):
    time = Element(kind=ElementKind.TIME, price=PRICE, step=3_600, whole_stay=True)
    square = car_park(pricing=ParkingPricing(tariff=Tariff(elements=(time,)), occupancy_percent=0))
    async with town.playing(limit_s=100_000), open_shop(town, square):
        async with town_kiosk(town, "square", currency=EURO) as at:
            card = await new_card(at)
            entry = await at.park(card)
            await town.clock.sleep(5)

        async with town_kiosk(town, "square", currency=EURO) as at:
            first = await ended(at, entry.sale.number)
            await town.clock.sleep(30)
            left_s = town.clock.now_us() / 1e6
            await at.kiosk.begin("leaving", card, await at.kiosk.way_out(first))
            assert (await ended(at, "leaving")).paid == 0 < first.paid
            await save_proof(town, entry, tmp_path)
            first = await ended(at, first.number)
            [receipt] = await ReceiptIssuer(at.kiosk, tmp_path, None).documents_of(first)
    assert receipt.content.ended.timestamp() == pytest.approx(left_s, abs=3)


async def test_parking_receipt_ends_at_the_suspected_exit_time_once_the_driver_confirms_leaving(
    town, tmp_path
):
    square = car_park(pricing=SQUARE.pricing, leave_within_s=30)
    async with town.playing(limit_s=100_000), open_shop(town, square) as shop:
        card, number = await parked(town, "square")
        async with town_kiosk(town, "square") as at:
            first = await ended(at, number)
            await town.clock.sleep(60)
            shop.backend.cars[0].note_doubt(left_us := town.clock.now_us())
            await town.clock.sleep(120)
            await at.kiosk.confirm_left(first)
            await at.kiosk.begin("late", card, await at.kiosk.way_out(first))
            last = await ended(at, "late")
            assert last.paid
            for sale in filter(attrgetter("paid"), (first, last)):
                await save_proof(town, LiveSale(sale), tmp_path)
            [receipt] = await ReceiptIssuer(at.kiosk, tmp_path, None).documents_of(last)
    assert receipt.content.ended.timestamp() == pytest.approx(left_us / 1e6, abs=2)
