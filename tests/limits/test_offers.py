"""A returned offer gains nothing, and free minutes come back to buyers that use their place."""

from types import SimpleNamespace

import msgspec
import pytest
from hypothesis import given, strategies as st

from charger_agent.policy import Pricing
from ledger_core.units import S_PER_DAY
from tangleway.basics.limits import ACCOUNT_PLACE_MINUTES, STRANGERS_PLACE_MINUTES, WAITING_FRAMES
from tangleway.negotiation import (
    Cancel,
    Confirm,
    Counter,
    Propose,
    Service,
    State,
)
from tangleway.negotiation.messages import TICKET_MARK, attach_ticket, detach_ticket
from tangleway.runtime import PlaceState
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.places.places import PlaceAllowance
from tangleway.runtime.sessions.offers import TicketSeal
from tangleway.runtime.sessions.seller.admission import WaitingFrames
from tangleway.runtime.sessions.seller.customers import CustomerNote
from tests.limits.repeating import repeated
from tests.limits.strangers import CALL, OUTLETS, SMALL_CHARGE, Strangers, charges, street
from tests.support.patience import beside, until
from tests.support.town.purchases import MILL, begin
from tests.support.town.shopper import shopper
from tests.support.town.shops import charger, open_shop, tariff
from tests.support.town.town import key_of

BEN, EVE = key_of("ben"), key_of("eve")


@given(st.binary(max_size=300), st.binary(min_size=1, max_size=300))
def test_offer_token_survives_framing_and_random_bytes_are_not_a_valid_token(frame, ticket) -> None:
    assert detach_ticket(attach_ticket(frame, ticket)) == (frame, ticket)
    assert TicketSeal(bytes(32)).read(detach_ticket(TICKET_MARK + frame)[1]) is None


async def test_accepting_an_offer_is_ignored_if_its_token_is_altered_expired_or_someone_elses(
    town,
) -> None:
    async with street(town, charger()) as (shop, _, strangers):
        talk = await strangers.offered(BEN, CALL)
        flipped = talk.ticket[:-1] + bytes([talk.ticket[-1] ^ 1])
        for changes in (
            {"pair": EVE},
            {"dialogue": bytes(16)},
            {"ticket": flipped},
            {"ticket": b""},
        ):
            assert await talk.copy(**changes).accept() is None

        await town.clock.sleep(10)
        assert await talk.accept() is None
        assert not shop.desk._open
    assert await town.entries("mill") == []


async def test_seller_ignores_the_acceptance_of_another_sellers_offer(town) -> None:
    async with street(town, charger()) as (_, anna, strangers):
        talk = await strangers.offered(BEN, CALL)
        async with open_shop(town, charger("far")) as other:
            connection = Strangers(anna, other).talk(BEN).connection
            assert await talk.copy(connection=connection).accept() is None


async def test_replayed_acceptance_of_an_offer_is_ignored(town) -> None:
    """The sale is over, and the seller no longer has it in memory."""
    async with street(town, charger()) as (shop, _, strangers):
        talk = await strangers.offered(BEN, CALL)
        again = talk.copy()
        assert isinstance(await talk.accept(), Confirm)
        await talk.send(Cancel(reason="not now"))
        await town.until_idle(shop.desk)
        before = await town.entries("mill")
        shop.desk._ended.clear()

        assert await again.accept() is None
        assert await town.entries("mill") == before


async def test_repeated_counter_offers_never_go_below_the_floor_price(town) -> None:
    site = charger(pricing=Pricing(tariff=tariff(energy=1_000), load_percent=0, floor_percent=90))
    async with street(town, site) as (_, _, strangers):
        talk = await strangers.offered(BEN, CALL)
        prices = []
        while isinstance(await talk.ask(Counter(tariff=tariff(energy=1))), Propose):
            prices.append(talk.offer.terms.tariff.elements[0].price)

    assert len(prices) == 5
    assert min(prices) >= 900


async def test_journal_stores_all_negotiation_messages_once_the_offer_is_accepted(town) -> None:
    async with street(town, charger()) as (shop, _, strangers):
        talk = await strangers.offered(BEN, CALL)
        await talk.ask(Counter(tariff=tariff(energy=390)))
        await talk.accept()
        messages = await shop.runtime.journal.messages(talk.dialogue.hex())

    assert [(each.way, each.performative) for each in messages] == [
        ("heard", "cfp"),
        ("sent", "propose"),
        ("heard", "counter"),
        ("sent", "propose"),
        ("heard", "accept"),
        ("sent", "confirm"),
    ]


@pytest.mark.parametrize("has", ["credit", "a debt"])
async def test_buyer_cannot_accept_two_offers_that_rely_on_the_same_credit_or_debt(
    town, has
) -> None:
    async with street(town, charger(outlets=OUTLETS)) as (shop, _, strangers):
        known = shop.desk._customers._known
        known[BEN.public_key.hex()] = CustomerNote(paid=10**9)
        one_slice = (await strangers.offered(BEN, CALL)).offer.terms.slice_amount
        note = CustomerNote(paid=10 * one_slice) if has == "credit" else CustomerNote(owed=5)
        known[BEN.public_key.hex()] = note
        first, second = [await strangers.offered(BEN, CALL) for _ in range(2)]

        assert isinstance(await first.accept(), Confirm)
        assert "ask again" in (await second.accept()).reason
        assert isinstance(await strangers.agree(BEN, CALL), Confirm)


async def test_under_load_only_a_peers_latest_queued_message_is_processed() -> None:
    waiting, served = WaitingFrames(), []

    async def process(_peer, content):
        served.append(content)

    for number in range(100):
        waiting.put(b"%d" % number, b"flood")
    for content in (b"call", b"call", b"accept", b"accept"):
        waiting.put(b"car", content)
    async with beside(waiting.serve(process)):
        await until(lambda: len(served) == 101, "the end of the crowd")

    assert [content for content in served if content != b"flood"] == [b"accept"]


async def place_of_the_car(waiting: WaitingFrames) -> int:
    """Serve a crowd, and return how many frames came before the car's."""
    peers = []

    async def process(peer, _content):
        peers.append(peer)

    async with beside(waiting.serve(process)):
        await until(lambda: b"car" in peers, "the car's turn")
    return peers.index(b"car")


@repeated(WAITING_FRAMES)
async def test_request_from_another_address_overtakes_a_queued_flood(flood) -> None:
    waiting = WaitingFrames()
    for owner in flood.owners():
        for connection in range(3):
            waiting.put(b"%d %d" % (owner, connection), b"call", address="flood")
    waiting.put(b"car", b"call", address="elsewhere")

    assert await place_of_the_car(waiting) <= 1


def is_reserved(shop) -> bool:
    return shop.backend.site.outlets["left"].state is PlaceState.RESERVED


async def test_outlet_booked_far_ahead_is_reserved_only_shortly_before_the_start(town) -> None:
    async with street(town, charger(), step_s=5) as (shop, anna, _):
        arrival_us = town.clock.now_us() + 7_000_000_000
        needs = msgspec.structs.replace(SMALL_CHARGE, arrival_us=arrival_us)
        session = await anna.agree(Service.CHARGE, needs)
        left_s = (session.terms.start_by_us - town.clock.now_us()) / 1e6

        await town.clock.sleep(left_s - 60 * ACCOUNT_PLACE_MINUTES.most - 120)
        assert not is_reserved(shop)
        await town.clock.sleep(180)
        assert is_reserved(shop)
        await session.withdraw("it was only a test")


async def test_running_charge_keeps_its_outlet_after_a_restart_despite_a_booking_for_later(
    town,
) -> None:
    """Another buyer has booked it for much later, so it was not reserved yet."""
    async with town.playing(limit_s=7_200, step_s=0.5), shopper(town) as anna:
        async with open_shop(town, MILL) as shop:
            later = msgspec.structs.replace(
                SMALL_CHARGE, arrival_us=town.clock.now_us() + 7 * 10**9
            )
            call = msgspec.structs.replace(CALL, needs=later)
            assert isinstance(await Strangers(anna, shop).agree(BEN, call), Confirm)
            session = await begin(anna)

        async with open_shop(town, MILL) as shop:
            await town.clock.sleep(30)
            assert shop.backend.site.outlets["left"].state is PlaceState.OCCUPIED
            await session.stop("that is enough")
            assert (await session.result()).state is State.SETTLED


async def test_advance_booking_becomes_a_reservation_only_near_its_time_even_after_a_restart(
    town,
) -> None:
    """The free minutes of an account reach only for the last half hour before its deadline."""
    async with town.playing(limit_s=7_200, step_s=5), shopper(town) as anna:
        async with open_shop(town, MILL) as shop:
            arrival_us = town.clock.now_us() + 1_800 * 10**6
            later = msgspec.structs.replace(SMALL_CHARGE, arrival_us=arrival_us)
            await anna.agree(Service.CHARGE, later)
            assert not is_reserved(shop)

        async with open_shop(town, MILL) as shop:
            await town.clock.sleep(30)
            assert not is_reserved(shop)
            await town.clock.sleep(1_500)
            assert is_reserved(shop)
            (sale,) = shop.desk._open.values()
            assert not sale.memory.is_only_claimed


async def test_buyer_who_used_up_its_free_reservation_time_can_reserve_again_after_a_purchase(
    town,
) -> None:
    """Without minutes, the car that comes still gets its charge."""
    async with street(town, charger(), step_s=2) as (shop, anna, _):

        async def is_kept_for(wait_s: float) -> bool:
            session = await anna.agree(Service.CHARGE, SMALL_CHARGE)
            was_kept = is_reserved(shop)
            await town.clock.sleep(wait_s)
            await session.withdraw("it was only a test")
            await town.until_idle(shop.desk)
            return was_kept

        assert [await is_kept_for(12 * 60) for _ in range(2)] == [True] * 2
        assert not await is_kept_for(0)
        assert await charges(anna)
        await town.until_idle(shop.desk)
        assert await is_kept_for(0)


class Minutes:
    """An allowance, whose buyers are numbers."""

    def __init__(self) -> None:
        self.clock, self.regulars = ManualClock(), set()
        self.allowance = PlaceAllowance(self.clock, self.regulars.__contains__)

    def reserve(self, buyer: int, minutes: int, bay: str = "a") -> bool:
        terms = SimpleNamespace(buyer=buyer, dialogue=buyer, bay=bay)
        return self.allowance.spend(terms, until_us=self.clock.now_us() + minutes * 60_000_000)

    async def wait(self, buyer: int, seconds: float) -> bool:
        """Reserve for a quarter of an hour, and end that; return whether the place was kept."""
        is_kept = self.reserve(buyer, 15)
        await self.clock.advance(seconds)
        self.allowance.end(buyer)
        return is_kept


@pytest.mark.parametrize(("bay", "pays_much"), [("a", True), ("b", False)])
async def test_reservations_that_end_in_a_purchase_do_not_use_up_a_bays_free_reservation_time(
    bay, pays_much
) -> None:
    """That also holds if the buyer becomes a regular by it, or buys at another place."""
    minutes = Minutes()
    for buyer in range(20):
        assert await minutes.wait(buyer, 14 * 60)
        minutes.regulars.update([buyer] * pays_much)
        minutes.allowance.refill(SimpleNamespace(buyer=buyer, bay=bay))


@pytest.mark.parametrize("wait_s", [1, 119])
async def test_reservation_counts_against_the_free_reservation_quota_by_its_actual_duration(
    wait_s,
) -> None:
    """Short ones neither use up the minutes of others at once, nor get minutes for nothing."""
    minutes, kept_s = Minutes(), 0
    while await minutes.wait(kept_s, wait_s):
        kept_s += wait_s

    assert STRANGERS_PLACE_MINUTES.most - 15 <= kept_s / 60 <= STRANGERS_PLACE_MINUTES.most


async def test_ending_yesterdays_reservation_does_not_add_to_todays_free_reservation_quota() -> (
    None
):
    minutes = Minutes()
    await minutes.clock.advance(S_PER_DAY - 1)
    assert minutes.reserve(0, 30)
    await minutes.clock.advance(2)
    assert all(minutes.reserve(buyer, 30) for buyer in range(1, 5))
    minutes.allowance.end(0)

    assert not minutes.reserve(5, 15)
