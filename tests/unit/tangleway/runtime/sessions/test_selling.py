"""A seller's desk: strangers, old calls, order, broken devices, and what becomes of the money."""

import asyncio
import itertools
from unittest import mock
from unittest.mock import AsyncMock

import msgspec
import pytest

from charger_agent import DriverFaultedError, DriverSilentError
from ledger_core import KeyPair, Kind
from tangleway.negotiation import (
    Accept,
    CarDetails,
    Cfp,
    Confirm,
    DialogueEnd,
    Envelope,
    Limits,
    Needs,
    Propose,
    Reading,
    Service,
    SignVoucher,
    State,
    Stop,
    Tariff,
    Terms,
    seal,
    unseal,
)
from tangleway.runtime import (
    BuyerSession,
    Connection,
    MemoryJournal,
    PlaceTakenError,
)
from tangleway.runtime.clock import ManualClock, pass_turns
from tangleway.runtime.errors import JournalDamagedError
from tangleway.runtime.sessions import offers
from tangleway.runtime.sessions.seller import admission, place_reservation
from tangleway.runtime.sessions.seller.admission import BUYER_DIALOGUES_MAX
from tangleway.runtime.sessions.seller.customers import BLOCKED_NOTE, Blocklist
from tangleway.runtime.sessions.seller.meter_polling import (
    POLL_MAX_S,
    POLL_MIN_S,
    READINGS_PER_SLICE,
    Flow,
    poll_s,
)
from tangleway.runtime.sessions.seller.sale import READ_FAILURES_MAX
from tangleway.runtime.sessions.seller.sale_messages import ARRIVALS_MAX, PEERS_MAX, Arrivals, Peers
from tangleway.runtime.settings import ClockSettings
from tests.support.dialogues.memories import memory_of
from tests.support.town.shopper import CHARGE, Shopper, shopper
from tests.support.town.shops import Shop, charger, gate, open_shop, tariff
from tests.support.town.town import Town, key_of

STRANGER = KeyPair.from_seed(bytes([77] * 32))


def called(town: Town, pair: KeyPair, dialogue: int = 1, *, in_s: float = 10) -> bytes:
    """Return a signed call."""
    envelope = Envelope(
        dialogue=bytes([dialogue] * 16),
        number=0,
        sender=pair.public_key,
        reply_by_us=town.clock.now_us() + int(in_s * 1_000_000),
        body=Cfp(service=Service.CHARGE, needs=CHARGE),
    )
    return seal(pair, envelope)


def dial(anna: Shopper, shop: Shop) -> Connection:
    """Return a bare connection to a shop."""
    return anna.runtime.transport.connect(shop.desk.endpoint, key_of("mill").public_key)


async def answers(town: Town, connection: Connection) -> list[str]:
    """Return what arrives within a moment."""
    received = []
    try:
        async with town.clock.timeout(0.3):
            while True:
                received.append(str(unseal(await connection.receive()).body.performative))
    except TimeoutError:
        return received


async def test_malformed_frames_and_messages_from_third_parties_are_ignored(town: Town) -> None:
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        connection = dial(anna, shop)
        await connection.send(b"garbage")
        stop = Envelope(
            dialogue=bytes(16),
            number=0,
            sender=STRANGER.public_key,
            reply_by_us=2**62,
            body=Stop(reason=""),
        )
        await connection.send(seal(STRANGER, stop))
        session = await anna.agree(Service.CHARGE, CHARGE)
        intruding = msgspec.structs.replace(stop, dialogue=session.memory.dialogue, number=99)
        await connection.send(seal(STRANGER, intruding))
        assert await answers(town, connection) == []
        assert session.memory.state is State.CONFIRMED
        await session.withdraw("it was only a test")

    assert len(await town.entries("mill")) == 1


@pytest.mark.parametrize("is_scenario", [False, True])
async def test_only_a_seller_in_a_scenario_sends_a_forecast(
    town: Town, *, is_scenario: bool
) -> None:
    settings = charger(clock=ClockSettings(epoch_us=town.clock.now_us() if is_scenario else 0))
    async with town.playing(), open_shop(town, settings) as shop, shopper(town) as anna:
        call = Cfp(service=Service.CHARGE, needs=CHARGE, car=CarDetails(wants_forecast=True))
        envelope = msgspec.structs.replace(unseal(called(town, STRANGER)), body=call)
        connection = dial(anna, shop)
        await connection.send(seal(STRANGER, envelope))
        offer = unseal(await connection.receive()).body

    assert isinstance(offer, Propose)
    assert (offer.forecast is not msgspec.UNSET) == is_scenario


async def test_expired_call_for_offers_is_not_answered(town: Town) -> None:
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        connection = dial(anna, shop)
        await connection.send(called(town, key_of("anna"), in_s=-61))
        assert await answers(town, connection) == []

    assert await town.entries("mill") == []


async def agreed(town: Town, connection: Connection, pair: KeyPair, dialogue: int = 1) -> list[str]:
    """Call and accept; return the answers to the acceptance."""
    await connection.send(call := called(town, pair, dialogue))
    offer = unseal(await connection.receive()).body
    accept = Accept(terms_digest=offer.terms.digest())
    await connection.send(seal(pair, msgspec.structs.replace(unseal(call), number=1, body=accept)))
    return await answers(town, connection)


async def test_replayed_session_id_does_not_overwrite_the_journal_after_a_restart(
    town: Town,
) -> None:
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()) as shop:
            assert await agreed(town, dial(anna, shop), key_of("anna")) == ["confirm"]
            await town.until_idle(shop.desk)
        (before,) = await town.entries("mill")
        async with open_shop(town, charger()) as shop:
            assert await agreed(town, dial(anna, shop), key_of("anna")) == []
            assert await town.entries("mill") == [before]


async def test_open_agreements_are_limited_per_buyer(town: Town) -> None:
    """Other buyers are still served."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        connection = dial(anna, shop)
        with mock.patch.object(place_reservation, "NEWCOMER_CHECK_PAUSES_S", (10_000.0,)):
            got = [
                await agreed(town, connection, STRANGER, dialogue)
                for dialogue in range(BUYER_DIALOGUES_MAX + 2)
            ]
        assert got == [["confirm"]] * BUYER_DIALOGUES_MAX + [["cancel"]] * 2
        await (await anna.agree(Service.CHARGE, CHARGE)).withdraw("it was only a test")


@pytest.mark.heavy
@pytest.mark.parametrize("calls_each", [20, 2, 1])
async def test_flood_of_calls_from_new_keys_does_not_block_an_honest_buyer(
    town: Town, monkeypatch: pytest.MonkeyPatch, calls_each: int
) -> None:
    """The flood's own offers are evicted first."""
    pool = offers.OFFERS_WITHOUT_TICKETS._replace(most=(room := 40))
    monkeypatch.setattr(offers, "OFFERS_WITHOUT_TICKETS", pool)
    numbers = itertools.count(1)

    async def flood(anna: Shopper, shop: Shop, calls: int) -> None:
        for _ in range(calls // calls_each):
            connection = dial(anna, shop)
            for number in itertools.islice(numbers, calls_each):
                pair = KeyPair.from_seed(number.to_bytes(32, "big"))
                await connection.send(called(town, pair, number))
            await town.clock.sleep(0.05)

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        await flood(anna, shop, 2 * room)
        assert len(shop.desk._offers.without_tickets) == room
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        await flood(anna, shop, room // 2)
        assert await session.accept()
        await flood(anna, shop, 2 * room)
        assert await session.begin(22_000)
        assert (await session.result()).state is State.SETTLED


async def test_flood_of_unpaid_toll_agreements_does_not_block_the_gate(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Agreements cost nothing before the car arrives."""
    monkeypatch.setattr(admission, "DIALOGUES_MAX", room := 10)
    crossing = Cfp(service=Service.TOLL, needs=Needs(vehicle_class="car"))

    async with town.playing(), open_shop(town, gate()) as shop, shopper(town) as anna:
        car = await anna.agree(crossing.service, crossing.needs)
        flood = anna.runtime.transport.connect(shop.desk.endpoint, key_of("gate").public_key)
        for number in range(2 * room):
            pair = KeyPair.from_seed(bytes([number] * 32))
            call = Envelope(
                dialogue=bytes([number] * 16),
                number=0,
                sender=pair.public_key,
                reply_by_us=town.clock.now_us() + 10_000_000,
                body=crossing,
            )
            await flood.send(seal(pair, call))
            while not isinstance(offer := unseal(await flood.receive()).body, Propose):
                pass
            accept = Accept(terms_digest=offer.terms.digest())
            await flood.send(seal(pair, msgspec.structs.replace(call, number=1, body=accept)))
            while not isinstance(unseal(await flood.receive()).body, Confirm):
                pass

        (other,) = (await anna.offers(crossing.service, crossing.needs)).values()
        await other.reject("it was only a question")
        await car.pay()
        assert (await car.result()).state is State.SETTLED


async def test_absurd_energy_request_is_refused_and_the_seller_keeps_serving(town: Town) -> None:
    async with town.playing(), open_shop(town, charger()), shopper(town) as anna:
        assert await anna.offers(Service.CHARGE, Needs(energy_wh=2**63)) == {}
        assert set(await anna.offers(Service.CHARGE, CHARGE)) == {"mill"}

    entries = await town.entries("anna")
    assert {entry.state for entry in entries} == {"refused", "expired"}


async def test_stop_message_is_handled_only_after_the_payment_voucher_sent_before_it(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The stop waits while the voucher's parents are looked up."""
    looking = town.ledger.transaction
    slow = asyncio.Event()
    slow.set()

    async def transaction(transaction_id: bytes) -> object:
        await slow.wait()
        return await looking(transaction_id)

    monkeypatch.setattr(town.ledger, "transaction", transaction)

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        purchase = await anna.agree(Service.CHARGE, CHARGE)
        assert await purchase.begin(22_000)
        while purchase.memory.vouched < 4:
            await town.clock.sleep(0.1)
        session = shop.desk._open[purchase.memory.dialogue]
        session._payment._parents._known.clear()
        slow.clear()
        while purchase.memory.vouched == session.memory.vouched:
            await town.clock.sleep(0.05)
        vouched = purchase.memory.vouched
        await purchase.stop("enough")
        await town.clock.sleep(0.2)
        assert (session.memory.state, session.memory.vouched) == (
            State.DELIVERING, vouched - 1
        )  # fmt: skip
        slow.set()
        await town.clock.sleep(0.2)
        assert session.memory.vouched >= vouched
        assert (await purchase.result()).state is State.SETTLED

    await town.check_books("anna", "mill")


async def test_delivery_ends_if_a_voucher_refers_to_transactions_that_the_ledger_does_not_have(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It would be refused in the end; what was vouched for before is paid."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        while session.memory.vouched < 4:
            await town.clock.sleep(0.1)
        monkeypatch.setattr(anna.runtime.wallet, "_voucher_parents", _strangers)
        memory = await session.result()
        assert memory.state is State.SETTLED
        assert memory.reason == "the voucher names parents that the ledger does not have"
        assert memory.vouched >= 4
        await town.until_idle(shop.desk)
        assert shop.backend.site.occupancy == 0

    await town.check_books("anna", "mill")


async def _strangers(_hold: bytes) -> tuple[bytes, bytes]:
    return bytes([1] * 32), bytes([2] * 32)


@pytest.mark.parametrize(
    "error",
    [PlaceTakenError("outlet 'left' is taken"), DriverFaultedError("ground failure")],
)
async def test_hold_is_released_at_once_if_the_outlet_is_taken_or_faulted(
    town: Town, error: Exception
) -> None:

    async def arrived(_: object) -> None:
        raise error

    async with town.playing(limit_s=5), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        shop.backend.arrived = arrived
        assert await session.begin(22_000)
        memory = await session.result()
        assert (memory.state, memory.reason) == (State.RELEASED, str(error))
        await town.until_idle(shop.desk)

    assert town.ledger.kinds() == [Kind.HOLD, Kind.RELEASE]
    await town.check_books("anna", "mill")


async def test_hold_is_released_if_the_device_does_not_start(town: Town) -> None:

    async def deliver(_: Terms, demand_w: int) -> None:
        raise DriverSilentError("the outlet does not answer")

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        shop.backend.deliver = deliver
        assert await session.begin(22_000)
        memory = await session.result()
        assert (memory.state, memory.paid) == (State.RELEASED, 0)
        assert "the outlet does not answer" in memory.reason

    await town.check_books("anna", "mill")


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("failures", "reason"),
    [
        (READ_FAILURES_MAX - 1, "the agreed energy is delivered"),
        (READ_FAILURES_MAX + 50, "the device does not answer"),
    ],
)
async def test_a_meter_that_fails_for_a_moment_is_read_again(
    town: Town, failures: int, reason: str
) -> None:
    """The energy that was read before is paid."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        while session.memory.vouched < 4:
            await town.clock.sleep(0.1)
        left, reading = [failures], shop.backend.read

        async def read(terms: Terms) -> Reading:
            left[0] -= 1
            if left[0] >= 0:
                raise DriverSilentError("the outlet does not answer")
            value: Reading = await reading(terms)
            return value

        shop.backend.read = read
        memory = await session.result()
        assert (memory.state, memory.reason) == (State.SETTLED, reason)
        assert memory.paid > 0

    await town.check_books("anna", "mill")


async def test_seller_serves_the_next_car_after_freeing_an_outlet_has_failed(town: Town) -> None:

    async def free(_: Terms, end: DialogueEnd) -> None:
        raise DriverFaultedError("the barrier does not move")

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await anna.agree(Service.CHARGE, CHARGE)
        freeing, shop.backend.free = shop.backend.free, free
        await session.withdraw("it was only a test")
        await town.until_idle(shop.desk)
        await freeing(session.terms, DialogueEnd.CANCELLED)
        shop.backend.free = freeing
        session = await anna.agree(Service.CHARGE, CHARGE)
        await session.withdraw("it was only a test")

    await town.check_books("anna", "mill")


async def test_ended_session_neither_answers_a_repeated_withdrawal_nor_changes(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        purchase = await anna.agree(Service.CHARGE, CHARGE)
        await purchase.withdraw("it was only a test")
        await town.until_idle(shop.desk)
        (session,) = shop.desk._ended.values()
        memory = session.memory
        assert memory.ended
        before = (memory.phase, memory.paid, memory.reason, town.balance("anna"))
        monkeypatch.setattr(session._listener, "send", send := AsyncMock())

        repeated = purchase.memory.last_frame
        await session.receive_from_peer(unseal(repeated), repeated, peer=memory.peer)

        send.assert_not_awaited()
        assert (list(shop.desk._ended.values()), memory.paid) == ([session], 0)
        assert (memory.phase, memory.paid, memory.reason, town.balance("anna")) == before


@pytest.mark.heavy
async def test_late_payment_never_lets_the_unpaid_delivery_exceed_the_agreed_payment_step(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    signing = BuyerSession._sign_voucher

    async def sign_slowly(purchase: BuyerSession, command: SignVoucher) -> None:
        if command.index == 5:
            await town.clock.sleep(5)
        await signing(purchase, command)

    monkeypatch.setattr(BuyerSession, "_sign_voucher", sign_slowly)

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        purchase = await anna.agree(Service.CHARGE, CHARGE)
        assert await purchase.begin(22_000)
        memory = await purchase.result()
        assert (memory.state, memory.reason) == (
            State.SETTLED, "the agreed energy is delivered"
        )  # fmt: skip
        await town.until_idle(shop.desk)
        (session,) = shop.desk._ended.values()
        assert session.memory.unpaid_max <= purchase.terms.slice_amount

    await town.check_books("anna", "mill")


MALLORY, ANNA = b"M" * 32, b"A" * 32
DIALOGUE = bytes(16)


async def test_blocklist_entry_survives_a_restart() -> None:
    """The reason names the amount that the buyer owes."""
    journal = MemoryJournal()
    await Blocklist(journal).add(MALLORY, dialogue=DIALOGUE, amount=1_500_000)
    again = Blocklist(journal)
    assert again.why(MALLORY) == ""
    await again.load()
    assert "you owe 1.5 tokens, because you closed a hold for less" in str(again.why(MALLORY))
    assert again.why(ANNA) == ""


async def test_damaged_blocklist_entry_raises_journal_damaged_error() -> None:
    """A damaged journal must not unblock a buyer."""
    journal = MemoryJournal()
    await journal.note(BLOCKED_NOTE + MALLORY.hex(), b"\xff")
    with pytest.raises(JournalDamagedError, match="restore the journal"):
        await Blocklist(journal).load()


async def test_blocklist_keeps_the_first_debt_if_a_buyer_is_added_twice() -> None:
    """That happens after a crash."""
    known = Blocklist(MemoryJournal())
    await known.add(MALLORY, dialogue=DIALOGUE, amount=1_500_000)
    await known.add(MALLORY, dialogue=DIALOGUE, amount=7)
    assert "you owe 1.5 tokens" in str(known.why(MALLORY))


async def test_full_blocklist_ignores_further_keys_without_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("tangleway.runtime.sessions.seller.customers.BLOCKED_MAX", 1)
    known = Blocklist(MemoryJournal())
    await known.add(MALLORY, dialogue=DIALOGUE, amount=1)
    await known.add(ANNA, dialogue=DIALOGUE, amount=1)
    assert known.why(MALLORY)
    assert not known.why(ANNA)


def message(number: int) -> Envelope:
    return Envelope(
        dialogue=bytes(16), number=number, sender=bytes(32), reply_by_us=0, body=Stop(reason="")
    )


async def numbers(arrivals: Arrivals, count: int) -> list[int]:
    """Return the numbers of the messages that wait."""
    found = []
    for _ in range(count):
        found.append((await arrivals.first())[0].number)
        arrivals.drop_first()
    return found


async def test_incoming_messages_are_queued_first_in_first_out() -> None:
    """The oldest stays until it is dropped."""
    arrivals = Arrivals()
    for number in (5, 6, 4):
        arrivals.put(message(number), b"")
    assert [(await arrivals.first())[0].number for _ in range(2)] == [5, 5]
    assert await numbers(arrivals, 3) == [5, 6, 4]


async def test_message_number_already_in_the_queue_is_not_queued_again() -> None:
    arrivals = Arrivals()
    for number in (5, 5, 6, 5):
        arrivals.put(message(number), b"")
    assert await numbers(arrivals, 2) == [5, 6]
    arrivals.put(message(5), b"")
    assert await numbers(arrivals, 1) == [5]


async def test_full_message_queue_drops_further_messages() -> None:
    arrivals = Arrivals()
    for number in range(2 * ARRIVALS_MAX):
        arrivals.put(message(number), b"")
    assert await numbers(arrivals, ARRIVALS_MAX) == list(range(ARRIVALS_MAX))


async def test_reading_an_empty_queue_waits_for_the_first_message() -> None:
    arrivals = Arrivals()
    waiting = asyncio.create_task(arrivals.first())
    await asyncio.sleep(0)
    assert not waiting.done()
    arrivals.put(message(1), b"frame")
    assert (await waiting)[1] == b"frame"


def test_replies_go_to_the_connection_of_the_buyers_newest_message() -> None:
    """Only the buyer can sign a new message."""
    memory = memory_of(Service.CHARGE, Needs(energy_wh=1))
    peers = Peers(memory)
    peers.note(0, b"first")
    assert list(peers) == [b"first"]
    memory.heard = 0
    peers.note(1, b"second")
    assert list(peers) == [b"second"]
    assert memory.peer == b"second"


def test_message_replayed_on_another_connection_does_not_divert_replies_from_the_buyer() -> None:
    memory = memory_of(Service.CHARGE, Needs(energy_wh=1))
    peers = Peers(memory)
    peers.note(3, b"buyer")
    memory.heard = 3
    peers.note(3, b"stranger")
    peers.note(3, b"buyer")
    assert list(peers) == [b"stranger", b"buyer"]
    for name in (b"a", b"b", b"c"):
        peers.note(3, name)
    assert len(list(peers)) == PEERS_MAX
    peers.note(4, b"buyer")
    assert list(peers) == [b"buyer"]


def test_replies_do_not_go_to_a_connection_that_replays_an_old_message() -> None:
    memory = memory_of(Service.CHARGE, Needs(energy_wh=1))
    peers = Peers(memory)
    assert list(peers) == []
    peers.note(3, b"buyer")
    memory.heard = 3
    peers.note(2, b"stranger")
    assert list(peers) == [b"buyer"]


def terms(price: Tariff, *, slice_amount: int, power_w_max: int = 0) -> Terms:
    """Return terms with a price, a slice and a rated power."""
    memory = memory_of(Service.CHARGE, Needs(energy_wh=1))
    return Terms(
        dialogue=memory.dialogue,
        service=Service.CHARGE,
        network=1,
        buyer=memory.partner,
        seller=bytes(32),
        place="left",
        tariff=price,
        limits=Limits(amount_max=10_000, power_w_max=power_w_max),
        slice_amount=slice_amount,
        start_by_us=0,
        hold_until_us=0,
    )


@pytest.mark.parametrize("speed", [60.0, 240.0])
def test_meter_is_polled_several_times_between_two_payments(speed: float) -> None:
    """500 Wh at 20 kW take 90 s."""
    price = terms(tariff(energy=400), slice_amount=200, power_w_max=20_000)
    assert poll_s(price, speed=speed) == pytest.approx(90 / speed / READINGS_PER_SLICE)


def test_meter_poll_interval_is_based_on_the_higher_of_the_booked_and_overstay_rates() -> None:
    """Booked time at 600 an hour, overstay at twice as much: 10 are 30 s."""
    price = terms(tariff(time=600, parking_time=1_200), slice_amount=10)
    assert poll_s(price, speed=60) == pytest.approx(30 / 60 / READINGS_PER_SLICE)


@pytest.mark.parametrize(
    ("price", "speed", "seconds"),
    [
        (tariff(energy=400), 0.1, POLL_MAX_S),
        (tariff(energy=400), 100_000, POLL_MIN_S),
        (tariff(flat=400), 60, POLL_MAX_S),
    ],
)
def test_poll_interval_is_clamped_to_its_minimum_and_maximum(
    price: Tariff, speed: float, seconds: float
) -> None:
    """A flat fee is polled at the longest interval."""
    assert poll_s(terms(price, slice_amount=200, power_w_max=22_000), speed=speed) == seconds


async def test_next_meter_reading_waits_for_one_full_interval_of_delivery() -> None:
    clock = ManualClock()
    flow = Flow(clock)
    flow.begin()
    await clock.advance(5)
    waiting = asyncio.create_task(flow.wait(1))
    await pass_turns()
    await clock.advance(0.9)
    assert not waiting.done()
    await clock.advance(0.2)
    assert waiting.done()


async def test_pause_in_delivery_restarts_the_interval_until_the_next_meter_reading() -> None:
    clock = ManualClock()
    flow = Flow(clock)
    flow.begin()
    waiting = asyncio.create_task(flow.wait(1))
    await pass_turns()
    await clock.advance(0.9)
    flow.pause()
    await clock.advance(10)
    assert not waiting.done()
    flow.begin()
    await clock.advance(0.9)
    flow.begin()
    assert not waiting.done()
    await clock.advance(1)
    assert waiting.done()
