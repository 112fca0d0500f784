"""Cards and their reservations: money is neither lost nor spent twice, whatever is repeated."""

import asyncio

import pytest

from ledger_core import InputError
from tangleway.kiosk.cards.book import RESERVATION_NOTE
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import ReservationDeclinedError


@pytest.fixture
def cards(journal):
    return PrepaidCards(journal, secret=b"s" * 32)


async def test_card_code_is_found_regardless_of_case_and_separators(cards, journal):
    code = await cards.issue(500)
    card = await cards.find(f" {code.lower().replace('-', ' ')} ")
    assert await cards.balance(card) == 500
    assert await cards.find(code[:-1]) is None
    assert await cards.find(code + "A") is None
    assert await cards.balance(card[:-1]) is None
    assert code.replace("-", "") not in str(await journal.notes(""))


async def test_card_with_a_zero_balance_cannot_be_issued(cards):
    with pytest.raises(InputError, match="more than 0"):
        await cards.issue(0)


async def test_repeated_reserve_and_capture_charge_the_card_once(cards):
    card = await cards.find(await cards.issue(500))
    assert [await cards.reserve("a", card, 300) for _ in range(2)] == [300, 300]
    assert await cards.balance(card) == 200
    for _ in range(2):
        await cards.capture("a", 120)
    await cards.release("a")
    assert await cards.balance(card) == 380


async def test_repeated_or_concurrent_joining_of_cards_neither_creates_nor_loses_money(cards):
    """Also if each is moved onto the other at once."""
    first, second = [await cards.find(await cards.issue(amount)) for amount in (500, 70)]
    await cards.reserve("a", second, 20)
    assert [await cards.join(second, into=first, by="staff") for _ in range(2)] == [550, 550]
    await cards.release("a")
    await asyncio.gather(
        cards.join(first, into=second, by="staff"), cards.join(second, into=first, by="staff")
    )
    assert await cards.balance(first) + await cards.balance(second) == 570


async def test_top_up_moves_only_what_is_missing_and_agreed_and_the_book_still_adds_up(cards):
    first, second = [await cards.find(await cards.issue(amount)) for amount in (70, 500)]
    for at_most, balances in ((10, [80, 490]), (400, [100, 470]), (400, [100, 470])):
        await cards.top_up(first, source=second, balance=100, at_most=at_most)
        assert [await cards.balance(each) for each in (first, second)] == balances
    await cards.top_up(first, source=first, balance=200, at_most=100)
    with pytest.raises(ReservationDeclinedError, match="not known"):
        await cards.top_up("0" * 32, source=first, balance=200, at_most=100)
    totals = (await cards.book()).totals
    assert (totals.on_cards, totals.difference) == (570, 0)


async def test_released_and_refunded_money_goes_to_the_card_it_was_merged_into(cards):
    """Each of its owner's cards was emptied onto the next one, and back onto the first at last."""
    first, second, third = [await cards.find(await cards.issue(100)) for _ in range(3)]
    for sale in ("released", "captured", "refunded", "last"):
        await cards.reserve(sale, first, 10)
    await cards.capture("refunded", 10)
    await cards.join(first, into=second, by="staff")
    await cards.join(second, into=third, by="staff")
    await cards.release("released")
    await cards.capture("captured", 4)
    await cards.refund("refunded", 7)
    assert [await cards.balance(each) for each in (first, second, third)] == [0, 0, 283]
    await cards.join(third, into=first, by="staff")
    await cards.release("last")
    assert [await cards.balance(each) for each in (first, second, third)] == [293, 0, 0]


async def test_only_ended_reservations_can_be_deleted(cards, journal):
    """An open one holds money."""
    card = await cards.find(await cards.issue(500))
    await cards.reserve("a", card, 300)
    await cards.forget("a")
    await cards.capture("a", 120)
    assert await cards.balance(card) == 380
    await cards.forget("a")
    assert not await journal.notes(RESERVATION_NOTE)
    assert await cards.balance(card) == 380


async def test_second_reservation_is_capped_at_the_remaining_balance(cards):
    card = await cards.find(await cards.issue(500))
    await cards.reserve("a", card, 400)
    assert await cards.reserve("b", card, 400) == 100
    with pytest.raises(ReservationDeclinedError, match="holds nothing"):
        await cards.reserve("c", card, 1)


async def test_request_to_reserve_money_is_refused_if_it_arrives_after_its_cancellation(cards):
    """Its request was late: nobody would ever give this money back."""
    card = await cards.find(await cards.issue(500))
    await cards.release("a")
    with pytest.raises(ReservationDeclinedError, match="has ended"):
        await cards.reserve("a", card, 300)
    assert await cards.balance(card) == 500


async def test_unknown_card_cannot_reserve_money(cards):
    with pytest.raises(ReservationDeclinedError, match="not known"):
        await cards.reserve("a", "0" * 32, 300)
