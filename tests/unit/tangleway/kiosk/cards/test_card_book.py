"""The book of prepaid cards: its sum holds whatever happens, and staff can act on each card."""

import random
from contextlib import suppress
from xml.etree import ElementTree as ET

import msgspec
import pytest

from ledger_core import TOKEN, InputError
from tangleway.kiosk import (
    BlockCard,
    CheckBook,
    CloseCard,
    DeskAnswer,
    KioskSettings,
    NewCard,
    card_svg,
    sticker_svg,
)
from tangleway.kiosk.cards import booking_sums
from tangleway.kiosk.cards.book import BOOKING_NOTE
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.desk import Desk
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.runtime import MemoryJournal
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.old_journals import convert, plant
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import GRANT, Town

SECRET = b"s" * 32


@pytest.fixture
def cards(journal):
    return PrepaidCards(journal, secret=SECRET)


async def new_card(cards, amount, **details):
    return await cards.named(await cards.issue(amount, **details))


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(5))
async def test_card_totals_balance_after_every_random_operation(journal, seed):
    """Also across restarts. The amount owed is what visitors paid in and have not used."""
    chance, known, owed, costs = random.Random(seed), [], 0, {}
    for step in range(150):
        cards = PrepaidCards(journal, secret=SECRET)
        if not known or chance.random() < 0.1:
            known.append(await new_card(cards, 100))
            owed += 100
        card, other, sale = chance.choice(known), chance.choice(known), str(chance.randrange(30))
        held, amount = (await cards.book()).held, chance.randrange(1, 60)

        with suppress(InputError, ReservationDeclinedError):
            match chance.randrange(11):
                case 0 | 1 | 2:
                    await cards.reserve(sale, card, amount)
                case 3 | 4 if held:
                    sale = chance.choice(list(held))
                    costs[sale] = [min(amount, held[sale].amount), 0]
                    await cards.capture(sale, costs[sale][0])
                    owed -= costs[sale][0]
                case 5 if costs:
                    sale = chance.choice(list(costs))
                    total = min(amount, costs[sale][0])
                    await cards.refund(sale, total)
                    owed += max(0, total - costs[sale][1])
                    costs[sale][1] = max(total, costs[sale][1])
                case 6:
                    await (cards.release(sale) if step % 2 else cards.reduce(sale, amount))
                case 7:
                    await cards.join(card, into=other, by="anna")
                case 8:
                    await cards.set_blocked(card, is_blocked=step % 3 == 0, by="anna")
                case 9:
                    owed -= await cards.pay_out(card, amount, by="anna")
                case 10:
                    owed -= await cards.close(card, by="anna")

        totals = (await cards.book()).totals
        assert (totals.difference, totals.owed) == (0, owed)


async def test_blocked_card_can_neither_pay_nor_be_merged_except_by_staff(cards):
    lost, finders, new = [await new_card(cards, 100) for _ in range(3)]
    await cards.reserve("running", lost, 30)
    await cards.set_blocked(lost, is_blocked=True, by="anna")

    assert await cards.balance(lost) == 0
    for attempt in (
        cards.reserve("a", lost, 1),
        cards.top_up(finders, source=lost, balance=10**9, at_most=1),
        cards.top_up(lost, source=finders, balance=10**9, at_most=1),
    ):
        with pytest.raises(ReservationDeclinedError, match="blocked"):
            await attempt

    assert await cards.join(lost, into=new, by="anna") == 170
    await cards.capture("running", 10)
    assert [await cards.balance(each) for each in (new, finders)] == [190, 100]


async def test_closed_card_cannot_be_reactivated_but_a_later_refund_can_still_be_paid_out(cards):
    card = await new_card(cards, 100)
    await cards.reserve("a", card, 30)
    with pytest.raises(InputError, match="running purchase"):
        await cards.close(card, by="anna")
    await cards.capture("a", 30)

    assert await cards.close(card, by="anna") == 70
    with pytest.raises(InputError, match="is closed"):
        await cards.set_blocked(card, is_blocked=False, by="anna")

    await cards.refund("a", 5)
    assert (await cards.book()).totals.owed == 5
    with pytest.raises(InputError, match="at most that"):
        await cards.pay_out(card, 6, by="anna")
    assert await cards.pay_out(card, None, by="anna") == 5


async def test_cards_of_an_earlier_release_are_carried_over(cards, journal):
    """The entries are those of d4799dc2: one card was joined to the other, and a sale is open."""
    first, second = "a" * 32, "b" * 32
    await plant(
        journal,
        {
            f"kiosk card/{first}": b"0",
            f"kiosk card/{second}": b"70",
            f"kiosk joined/{first}": second.encode(),
            "kiosk reservation/open": b'{"card":"%s","amount":30,"fate":"open"}' % first.encode(),
            "kiosk reservation/old": b'{"card":"%s","amount":9,"fate":"refunded"}' % first.encode(),
        },
    )
    await convert(journal)
    await cards.capture("open", 10)
    await cards.refund("old", 9)

    book = await cards.book()
    assert [(each.number, each.balance) for each in book.cards] == [("a" * 8, 0), ("b" * 8, 90)]
    assert (book.totals.made, book.totals.spent, book.totals.difference) == (100, 10, 0)


async def test_balance_changed_without_a_book_entry_shows_as_a_discrepancy_until_corrected(
    cards, journal
):
    card = await new_card(cards, 100)
    await journal.note(f"kiosk card/{card}", b"60")

    assert (await cards.book()).totals.difference == 40
    assert await cards.correct(by="anna", reason="old release") == 40
    with pytest.raises(InputError, match="nothing to correct"):
        await cards.correct(by="anna", reason="again")


async def test_desk_issues_cards_beyond_the_kiosks_funds_only_if_forced(town: Town):
    async with (
        town.playing(limit_s=100_000),
        open_shop(town, car_park()),
        town_kiosk(town, "square") as at,
    ):
        readers = CardReaders(
            at.kiosk, LinkedIds(at.cards._journal, clock=town.clock, secret=SECRET)
        )

        async def ask(request) -> DeskAnswer:
            answer = await Desk(at.cards, readers, at.kiosk).answer(msgspec.json.encode(request), 0)
            return msgspec.json.decode(answer, type=DeskAnswer)

        made = await ask(NewCard(amount=GRANT))
        await at.park(await at.cards.named(made.number))
        assert "covers only" in (await ask(NewCard(amount=TOKEN))).error
        assert "car park" in (await ask(CloseCard(card=made.code))).error

        await ask(BlockCard(card=made.number))
        cover = (await ask(CheckBook())).cover
        assert (cover.totals.owed, cover.spare) == (GRANT, 0)
        assert cover.totals.held > 0

        await ask(NewCard(amount=TOKEN, may_be_uncovered=True))
        assert (await ask(CheckBook())).cover.spare == -TOKEN


def test_names_are_escaped_in_card_and_sticker_svgs():
    settings = KioskSettings(
        card="", sellers=("a",), address="https://pay.example", name="<Mühle & Co>", language="de"
    )
    card = card_svg(settings, code="7KQM-X4PB-9TRW", number="3f9a12c4", amount=10 * TOKEN)
    sticker = sticker_svg(settings, place="<mill> 2", address="https://pay.example/at/mill/2")

    texts = [set(ET.fromstring(each).itertext()) for each in (card, sticker)]
    assert texts[0] >= {"<Mühle & Co>", "7KQM-X4PB-9TRW", "# 3f9a12c4", "Guthabenkarte"}
    assert texts[1] >= {"<mill> 2", "pay.example"}


@pytest.mark.parametrize(
    ("barrier", "printed"), [("entry", "Einfahrt"), ("exit", "Ausfahrt"), ("north", "north")]
)
def test_sticker_translates_default_barriers_and_does_not_forbid_the_banks_page(barrier, printed):
    settings = KioskSettings(card="", sellers=("square",), address="https://pay.example")
    sticker = {"place": "square", "address": "https://pay.example/at/square", "barrier": barrier}
    german = sticker_svg(msgspec.structs.replace(settings, language="de"), **sticker)
    assert f">square {printed}<" in german
    assert "The code must lead to this address:" in sticker_svg(settings, **sticker)


async def test_summary_has_the_books_sums_without_reading_the_ended_sales(monkeypatch) -> None:
    monkeypatch.setattr(booking_sums, "PAGE_DIGITS", 1)
    cards = PrepaidCards(journal := MemoryJournal(), secret=b"s" * 32)
    card = await cards.find(await cards.issue(1_000))
    for number in map(str, range(25)):
        await cards.reserve(number, card, 7)
        assert await cards.summary([number]) == (await cards.book()).summary
        await cards.capture(number, 5)
    await cards.reserve("open", card, 9)
    expected = (await cards.book()).summary
    assert await cards.summary([]) == expected  # It finds a reservation that no open sale has.

    await journal.note_all(BOOKING_NOTE.deleting(await journal.notes(BOOKING_NOTE + "000000001")))
    assert await cards.summary(["open"]) == expected
