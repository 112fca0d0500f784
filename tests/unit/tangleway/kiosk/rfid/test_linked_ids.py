"""RFID cards and cars that pay from prepaid cards, each link with a limit for each day."""

import datetime as dt
from zoneinfo import ZoneInfo

import msgspec
import pytest

from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.kiosk.rfid.link_requests import LINK_S
from tangleway.kiosk.rfid.linked_ids import LINK_KEPT_US, LinkedIds, Spending
from tangleway.runtime.clock import ManualClock
from tests.support.kiosk.link_requests import AT, OUTLET, TAG, confirm, read_id
from tests.support.old_journals import convert


@pytest.fixture
def clock():
    return ManualClock()


@pytest.fixture
def ids(journal, clock):
    return LinkedIds(journal, clock=clock, secret=b"s" * 32)


async def linked(ids, payer, *, limit=300, is_car=False):
    """Link an id as its owner does, and return whether that was possible."""
    ids.request_link(payer, **OUTLET, daily_limit=limit)
    assert read_id(ids, TAG, **AT, is_car=is_car)
    return await confirm(ids, payer)


async def test_id_is_linked_only_on_request_and_is_not_stored_in_plain_text(ids, journal):
    assert not read_id(ids, TAG, **AT)
    assert await ids.payer_of(TAG) == ("", 0)
    assert await linked(ids, "anna")
    assert await ids.payer_of(TAG.lower()) == ("anna", 300)
    assert not read_id(ids, "another", **AT)
    assert TAG not in str(await journal.notes(""))


async def test_tag_is_not_linked_if_a_stranger_confirms_two_tags_are_read_or_the_visitor_cancels(
    ids,
):
    """Another person's card is read before the visitor's own, after it, or instead of it."""
    ids.request_link("anna", **OUTLET, daily_limit=300)
    assert read_id(ids, TAG, **AT)
    assert read_id(ids, TAG, **AT)
    assert await ids.payer_of(TAG) == ("", 0)
    read_us = ids.request_of("anna", **OUTLET).read_us
    assert not await ids.link("thief", **OUTLET, read_us=read_us)
    assert read_id(ids, "another", **AT)
    assert not await ids.link("anna", **OUTLET, read_us=read_us)
    ids.request_link("anna", **OUTLET, daily_limit=300)
    assert read_id(ids, TAG, **AT)
    ids.cancel("thief", **OUTLET)
    ids.cancel("anna", **OUTLET)
    assert not await confirm(ids, "anna")
    assert await ids.payer_of(TAG) == ("", 0)


async def test_confirming_an_outdated_page_does_not_link_a_tag_that_was_read_later(ids, clock):
    """The page with the question shows another card, which was read before."""
    ids.request_link("anna", **OUTLET, daily_limit=300)
    read_id(ids, "another", **AT)
    read_us = ids.request_of("anna", **OUTLET).read_us
    ids.cancel("anna", **OUTLET)
    await clock.advance(1)
    ids.request_link("anna", **OUTLET, daily_limit=300)
    assert not await ids.link("anna", **OUTLET, read_us=0)
    read_id(ids, TAG, **AT)
    assert not await ids.link("anna", **OUTLET, read_us=read_us)
    assert await confirm(ids, "anna")


@pytest.mark.parametrize("is_car", [False, True])
async def test_linking_a_tag_to_a_second_prepaid_card_keeps_the_first_card_as_payer(ids, *, is_car):
    """Either may be an attacker's. Each keeps its own limit, and staff remove both."""
    await linked(ids, "anna", is_car=is_car)
    assert await linked(ids, "ben", limit=1, is_car=is_car)
    assert await linked(ids, "anna", limit=400, is_car=is_car)
    assert await ids.payer_of(TAG) == ("anna", 400)
    assert list((await ids.allowances(ids.hash_of(TAG))).items()) == [("anna", 400), ("ben", 1)]
    assert len((await ids.links_of("anna"))[ids.hash_of(TAG)].payers) == 2

    await ids.unlink("anna", only=ids.hash_of(TAG))
    assert await ids.payer_of(TAG) == ("ben", 1)
    assert await ids.free(ids.hash_of(TAG))
    assert not await ids.free(ids.hash_of(TAG))
    assert await ids.payer_of(TAG) == ("", 0)


async def test_tag_that_an_old_release_linked_to_two_cards_pays_again_once_it_is_renewed(
    ids, journal, clock
):
    """Both links count as expired, so each payer decides whether to renew theirs."""
    name = ids.hash_of(TAG)
    both = {"payers": ["anna", "ben"], "limits": {"anna": 300, "ben": 200}}
    for facts in (both, both | {"is_shared": True}):
        await journal.note(f"kiosk id/{name}", msgspec.json.encode(facts))
        await convert(journal, now_us=clock.now_us())
        assert await ids.payer_of(TAG) == ("", 0)
        assert len((await ids.links_of("anna"))[ids.hash_of(TAG)].payers) == 2
        await ids.unlink("ben", only=name)
        assert await ids.payer_of(TAG) == ("", 0)
        await ids.renew("anna", name)
        assert await ids.payer_of(TAG) == ("anna", 300)


async def test_owner_can_link_a_tag_although_a_stranger_also_asks_and_confirms_first(ids):
    """The attacker asks before and after the visitor, and confirms first."""
    for payer in ("stranger", "anna", "his other card"):
        ids.request_link(payer, **OUTLET, daily_limit=300)
    read_id(ids, TAG, **AT)
    assert await confirm(ids, "stranger")
    assert await confirm(ids, "anna")
    assert (await ids.allowances(ids.hash_of(TAG)))["anna"] == 300


async def test_new_link_request_replaces_the_visitors_request_at_another_outlet(ids):
    """Otherwise somebody could keep all cards from paying, at every outlet of a site."""
    ids.request_link("thief", seller="mill", place="1", daily_limit=300)
    ids.request_link("thief", **OUTLET, daily_limit=300)
    assert not read_id(ids, TAG, seller="mill", places=("1",))
    assert read_id(ids, TAG, **AT)


async def test_id_is_not_linked_if_it_may_come_from_another_outlet(ids):
    ids.request_link("anna", **OUTLET, daily_limit=300)
    assert read_id(ids, TAG, seller="mill", places=("1", "2"))
    assert not await confirm(ids, "anna")


async def test_id_read_after_the_link_request_expired_is_not_linked(ids, clock):
    ids.request_link("anna", **OUTLET, daily_limit=300)
    await clock.advance(LINK_S + 1)
    assert not read_id(ids, TAG, **AT)


async def test_daily_limit_falls_with_spending_and_resets_the_next_day(ids, clock):
    await linked(ids, "anna")
    sales = [Spending(number="a", began_us=clock.now_us(), amount=200)]
    ids.count_sales(lambda _id, _payer: sales)
    assert await ids.payer_of(TAG) == ("anna", 100)
    sales.append(Spending(number="b", began_us=clock.now_us(), amount=250))
    assert await ids.payer_of(TAG) == ("anna", 0)
    await clock.advance(US_PER_DAY / US_PER_S)
    assert await ids.payer_of(TAG) == ("anna", 300)
    clock._now_us -= US_PER_DAY  # The clock was wrong, and is corrected.
    assert await ids.payer_of(TAG) == ("anna", 0)


async def test_links_that_an_earlier_version_has_saved_are_read(ids, journal, clock):
    day = clock.now_us() // US_PER_DAY
    text = f'{{"payers":["anna"],"daily_limit":300,"day":{day},"spent":{{"a":100}}}}'
    await journal.note(f"kiosk id/{ids.hash_of(TAG)}", text.encode())
    await convert(journal, now_us=clock.now_us())
    assert await ids.payer_of(TAG) == ("anna", 300)


async def test_each_link_to_an_id_has_its_own_expiry(ids, clock):
    """The buyer of a car links it just before the seller's link ends."""
    await linked(ids, "anna")
    await clock.advance(LINK_KEPT_US / US_PER_S - 1)
    assert await linked(ids, "ben")
    assert await ids.payer_of(TAG) == ("anna", 300)
    await clock.advance(1)
    await ids.renew("stranger", ids.hash_of(TAG))
    assert await ids.allowances(ids.hash_of(TAG)) == {"ben": 300}


@pytest.mark.parametrize(
    ("zone", "bought", "asked", "left"),
    [
        ("America/Los_Angeles", "18 14:00", "18 17:00", 100),
        ("America/Los_Angeles", "18 17:00", "19 08:00", 300),
        ("Europe/Berlin", "18 20:00", "19 00:05", 300),
    ],
)
async def test_daily_limit_begins_again_at_local_midnight(journal, zone, bought, asked, left):
    def at_us(time):
        local = dt.datetime.fromisoformat(f"2027-01-{time}").replace(tzinfo=ZoneInfo(zone))
        return round(local.timestamp()) * US_PER_S

    clock = ManualClock()
    clock.now_us = lambda: at_us(asked)
    ids = LinkedIds(journal, clock=clock, secret=b"s" * 32, time_zone=zone)
    assert await linked(ids, "anna")
    ids.count_sales(lambda _id, _payer: [Spending("1", at_us(bought), 200)])

    assert await ids.payer_of(TAG) == ("anna", left)
