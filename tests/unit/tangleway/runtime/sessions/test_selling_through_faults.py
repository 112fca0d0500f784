"""Nothing that a device says, or that its driver raises, ends a seller or touches a neighbour."""

import asyncio
from collections.abc import Callable, Iterator
from copy import deepcopy
from typing import Any

import pytest
import structlog

from charger_agent import DriverFaultedError, OutletSettings
from charger_agent.errors import DriverImplausibleError
from ledger_core import RefusedError
from parking_agent.settings import OfflineSettings
from tangleway.negotiation import DialogueState, Needs, Reading, SellerDialogue, Service, State
from tangleway.runtime import DeliveryOverError, DriverError, JournalDamagedError, MemoryJournal
from tangleway.runtime.clock import pass_turns
from tangleway.runtime.sessions.seller.interruptions import INTERRUPTIONS_MAX
from tests.support.shares import one_in
from tests.support.town.shopper import CHARGE, PARK, Shopper, shopper
from tests.support.town.shops import Shop, car_park, charger, gate, open_shop
from tests.support.town.town import GRANT, Town

TWO = (OutletSettings(name="left"), OutletSettings(name="right"))


@pytest.fixture(autouse=True)
def log() -> Iterator[list[Any]]:
    """Return what is logged; tracebacks with all their values would take longer than the tests."""
    with structlog.testing.capture_logs() as entries:
        yield entries


def raising(error: BaseException | type[BaseException]) -> Callable[..., Any]:
    """Return a call on a device that fails."""

    async def fail(*_: object, **__: object) -> None:
        raise error

    return fail


async def interrupted(*_: object, **__: object) -> None:
    """Wait for something that somebody else has cancelled, as drivers do with a lost link."""
    answer = asyncio.get_running_loop().create_future()
    answer.cancel()
    await answer


def answering(answer: object) -> Callable[..., Any]:
    """Return a call on a device that answers something."""

    async def call(*_: object, **__: object) -> object:
        return answer

    return call


FAULTS = {
    "a falling meter": raising(DriverImplausibleError("the meter fell from 9 to 4 Wh")),
    "a fault": raising(DriverFaultedError("ground failure")),
    "an end of its own": raising(DeliveryOverError("the cable was pulled")),
    "a wrong value": raising(ValueError("could not convert string to float: 'NaN Wh'")),
    "an overflow": raising(OverflowError("cannot convert float infinity to integer")),
    "a missing key": raising(KeyError("energy")),
    "a nameless assertion": raising(AssertionError()),
    "an exit": raising(SystemExit(1)),
    "a lost link": interrupted,
    "a group": raising(ExceptionGroup("two", [ValueError("one"), OSError("other")])),
}
"""What calls on devices have come to."""


def each_with_some(calls: list[str], *some: str) -> list[tuple[str, str]]:
    """Return each call with some faults, and the first call with each fault."""
    return [(calls[0], fault) for fault in FAULTS] + [
        (call, fault) for call in calls[1:] for fault in some
    ]


async def begin(anna: Shopper) -> Any:
    """Return a session that is being delivered, some of it paid."""
    session = await anna.agree(Service.CHARGE, Needs(energy_wh=3_000, power_w_max=22_000))
    assert await session.begin(22_000)
    while session.memory.vouched < 3:
        await anna.runtime.clock.sleep(0.1)
    return session


async def serves(town: Town, anna: Shopper, shop: Shop) -> None:
    """Check that a seller still sells, and keeps no outlet for nobody."""
    assert not shop.serving.done()
    await town.until_idle(shop.desk)
    states = {str(each.state) for each in shop.backend.site.outlets.values()}
    assert states <= {"free", "faulted"}
    assert all(each.fault for each in shop.backend.site.outlets.values() if each.state == "faulted")


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("call", "fault"),
    one_in(
        3,
        each_with_some(
            ["end", "deliver", "read", "free", "show", "signed"],
            "an end of its own",
            "a wrong value",
        ),
    ),
)
async def test_failing_outlet_ends_its_session_while_the_neighbouring_outlet_keeps_charging(
    town: Town, call: str, fault: str
) -> None:
    """Both cars pay what their meters have shown, and the seller keeps running."""
    async with (
        town.playing(),
        open_shop(town, charger(outlets=TWO)) as shop,
        shopper(town) as anna,
        shopper(town, "berta") as berta,
    ):
        broken, neighbour = await begin(anna), await begin(berta)
        working, place = getattr(shop.backend, call), broken.terms.place

        async def sometimes(subject: Any, *rest: Any) -> object:
            terms = subject.terms if isinstance(subject, DialogueState) else subject
            if terms.place == place:
                return await FAULTS[fault](subject, *rest)
            return await working(subject, *rest)

        setattr(shop.backend, call, sometimes)
        memory = await broken.result()
        assert (memory.state, memory.paid > 0) == (State.SETTLED, True)
        assert memory.reason
        other = await neighbour.result()
        assert (other.state, other.reason) == (State.SETTLED, "the agreed energy is delivered")
        assert not shop.serving.done()
        await town.until_idle(shop.desk)

    await town.check_books("anna", "berta", "mill")


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("call", "fault"),
    one_in(
        3,
        each_with_some(
            ["meter", "status", "enable", "set_limit", "close"], "an exit", "a lost link"
        ),
    ),
)
async def test_device_driver_exception_ends_only_its_own_session(
    town: Town, call: str, fault: str
) -> None:
    """What was delivered until then is paid, the outlet is free or out of service for a reason."""
    async with (
        town.playing(),
        open_shop(town, charger(outlets=TWO)) as shop,
        shopper(town) as anna,
        shopper(town, "berta") as berta,
    ):
        broken, neighbour = await begin(anna), await begin(berta)
        setattr(shop.backend.drivers[broken.terms.place], call, FAULTS[fault])
        memory = await broken.result()
        assert (memory.state, memory.paid > 0) == (State.SETTLED, True)
        other = await neighbour.result()
        assert (other.state, other.reason) == (State.SETTLED, "the agreed energy is delivered")
        await serves(town, anna, shop)
        await shop.backend.close()

    await town.check_books("anna", "berta", "mill")


@pytest.mark.heavy
@pytest.mark.parametrize(
    "answer",
    [
        None,
        "12 Wh",
        Reading(at_us=1, energy_wh=2**70),
        Reading(at_us=1, energy_wh=1.5),  # type: ignore[arg-type]
        Reading(at_us=1, energy_wh=-1),
    ],
)
async def test_invalid_meter_reading_ends_the_session_and_is_not_billed(
    town: Town, answer: object
) -> None:
    """The journal could not store it. The reading before it is billed."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await begin(anna)
        shop.backend.read = shop.backend.end = answering(answer)
        memory = await session.result()
        assert (memory.state, memory.paid > 0) == (State.SETTLED, True)
        assert "this meter reading is impossible" in memory.reason
        assert not shop.serving.done()

    await town.check_books("anna", "mill")


@pytest.mark.heavy
async def test_session_settles_although_the_device_driver_ignores_cancellation(town: Town) -> None:
    """The session is delayed only by the device's timeout."""
    ended = asyncio.Event()

    async def stuck(*_: object) -> None:
        while not ended.is_set():
            try:
                await ended.wait()
            except asyncio.CancelledError:
                continue

    async def scenario() -> None:
        async with open_shop(town, charger()) as shop, shopper(town) as anna:
            session = await begin(anna)
            shop.backend.read = stuck
            memory = await session.result()
            assert (memory.state, memory.paid > 0) == (State.SETTLED, True)
            await town.until_idle(shop.desk)

    try:
        await town.play(scenario())
    finally:
        ended.set()
    await town.check_books("anna", "mill")


@pytest.mark.parametrize("times", [1, 2])
async def test_bug_in_the_seller_ends_one_session_which_is_still_settled(
    town: Town, monkeypatch: pytest.MonkeyPatch, times: int
) -> None:
    """The session is resumed from the journal, and its reason names the bug."""
    left, metered = [times], SellerDialogue.metered

    def sometimes(dialogue: SellerDialogue, *rest: Any, **named: Any) -> Any:
        if dialogue.memory.vouched > 3 and left[0]:
            left[0] -= 1
            raise KeyError("a mistake")
        return metered(dialogue, *rest, **named)

    monkeypatch.setattr(SellerDialogue, "metered", sometimes)

    async with town.playing(), open_shop(town, charger(outlets=TWO)) as shop, shopper(town) as anna:
        memory = await (await begin(anna)).result()
        assert (memory.state, memory.paid > 0) == (State.SETTLED, True)
        assert memory.reason == "a bug in the seller's program: KeyError('a mistake')"
        await serves(town, anna, shop)

    await town.check_books("anna", "mill")


async def test_session_is_paid_even_if_a_bug_recurs_at_every_resume(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The best voucher is submitted, the outlet is freed, and the next start records it."""
    metered = SellerDialogue.metered
    failures = []

    def never(dialogue: SellerDialogue, *rest: Any, **named: Any) -> Any:
        if dialogue.memory.vouched > 3:
            failures.append(1)
            raise KeyError("a mistake")
        return metered(dialogue, *rest, **named)

    monkeypatch.setattr(SellerDialogue, "metered", never)

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        session = await begin(anna)
        await town.until_idle(shop.desk)
        assert len(failures) == INTERRUPTIONS_MAX
        assert str(shop.backend.site.outlets["left"].state) == "free"
        monkeypatch.undo()
        async with open_shop(town, charger(), port=1):
            while not (await town.entries("mill"))[0].ended:
                await town.clock.sleep(0.5)
        (entry,) = await town.entries("mill")
        assert entry.paid == (await session.result()).paid > 0

    assert not [hold for hold in town.ledger.holds.values() if hold.open]


@pytest.mark.heavy
async def test_failure_to_fetch_one_receipt_does_not_block_the_next(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nor does it stop the seller."""
    failed: list[bytes] = []

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        receipt = shop.runtime.proofs.receipt

        async def sometimes(transaction: bytes) -> Any:
            failed.extend([transaction] if not failed else [])
            if transaction in failed:
                raise KeyError("a mistake")
            return await receipt(transaction)

        monkeypatch.setattr(shop.runtime.proofs, "receipt", sometimes)
        for _ in range(2):
            await (await begin(anna)).result()
            await town.until_idle(shop.desk)
        while not town.receipts["mill"].kept:
            await town.clock.sleep(0.5)
        assert not shop.serving.done()

    assert len(town.receipts["mill"].kept) == 1


async def test_damaged_journal_stops_the_seller(town: Town) -> None:
    """Nothing is sold that cannot be recorded."""

    class Damaged(MemoryJournal):
        async def save(self, *arguments: object, **named: object) -> None:
            raise JournalDamagedError("journal.db: the journal is damaged")

    town.journals["mill"] = Damaged()

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        assert not await session.accept()
        with pytest.raises(JournalDamagedError):
            await shop.serving


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("call", "fault"),
    each_with_some(["arrived", "deliver", "read", "end", "free"], "an end of its own"),
)
async def test_car_park_serves_the_next_car_after_a_barrier_failure(
    town: Town, call: str, fault: str
) -> None:
    async with town.playing(), open_shop(town, car_park()) as shop, shopper(town) as anna:
        working = getattr(shop.backend, call)
        setattr(shop.backend, call, FAULTS[fault])
        session = await anna.agree(Service.PARK, PARK)
        await session.begin(0)
        await town.clock.sleep(2)
        await session.stop("enough")
        await session.result()
        await town.until_idle(shop.desk)
        setattr(shop.backend, call, working)
        session = await anna.agree(Service.PARK, PARK)
        await session.withdraw("it was only a test")
        assert not shop.serving.done()

    await town.check_books("anna", "square")


@pytest.mark.parametrize("fault", ["an end of its own", "a nameless assertion", "a lost link"])
async def test_toll_is_refunded_if_the_gate_fails_to_open(town: Town, fault: str) -> None:
    """Whatever its driver raises."""
    async with town.playing(), open_shop(town, gate()) as shop, shopper(town) as anna:
        shop.backend.deliver = FAULTS[fault]
        session = await anna.agree(Service.TOLL, Needs())
        await session.pay()
        memory = await session.result()
        assert memory.credited == memory.paid > 0
        assert not shop.serving.done()


@pytest.mark.parametrize("trouble", ["journal from a backup", "forgotten by the node"])
async def test_toll_is_refunded_once_despite_a_restored_journal_or_a_pruned_ledger(
    town: Town, trouble: str
) -> None:
    is_forgotten = trouble == "forgotten by the node"
    backup: list[MemoryJournal] = []

    async def jam(*_: object) -> None:
        backup.append(deepcopy(town.journals["gate"]))
        town.ledger.lost_transfer = 1_000_000 if is_forgotten else 0
        raise DriverError("the barrier does not move")

    async def pays() -> None:
        async with shopper(town) as anna:
            async with open_shop(town, gate()) as shop:
                shop.backend.deliver = jam
                session = await anna.agree(Service.TOLL, Needs())
                await session.pay()
                while town.balance("anna") < GRANT or not backup:
                    await town.clock.sleep(0.1)
            town.ledger.offline = 0

    async def restarts() -> None:
        async with open_shop(town, gate()) as shop:
            await pass_turns()
            await town.until_idle(shop.desk)

    await town.play(pays())
    if is_forgotten:
        town.ledger.pruned = set(town.ledger.records)
    else:
        town.journals["gate"] = backup[0]
        await town.clock.advance(3_600)  # So late that the gate does not open any more.
    await town.play(restarts())
    assert (town.balance("anna"), town.balance("gate")) == (GRANT, GRANT)
    (entry,) = await town.entries("gate")
    assert (entry.state, entry.paid) == (
        State.SETTLED,
        DialogueState.decode(entry.snapshot).credited,
    )


async def test_session_whose_payment_was_pruned_counts_as_paid_after_a_journal_restore(
    town: Town,
) -> None:
    """The site's journal is from before the car has paid, the node's records are from after it."""

    async def parks() -> None:
        async with open_shop(town, car_park()) as shop, shopper(town) as anna:
            session = await anna.agree(Service.PARK, PARK)
            assert await session.begin(0)
            await town.clock.sleep_story(600)
            backup = deepcopy(town.journals["square"])
            await session.stop("enough")
            assert (await session.result()).paid
            await town.until_idle(shop.desk)
        town.journals["square"] = backup

    async def restarts() -> None:
        async with open_shop(town, car_park()) as shop:
            await pass_turns()
            await town.until_idle(shop.desk)

    await town.play(parks())
    town.ledger.pruned = set(town.ledger.records)
    town.ledger.holds.clear()
    await town.play(restarts())
    (entry,) = await town.entries("square")
    assert (entry.state, entry.paid > 0) == (State.SETTLED, True)


async def test_offline_toll_that_the_pruned_ledger_cannot_check_does_not_block_other_tolls(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A car has passed on trust with a used number, of which the node has pruned the records."""
    await town.grant("eve")
    is_back, ledger = asyncio.Event(), town.ledger
    known = ledger.transaction

    async def pruned(*_: object, **__: object) -> None:
        raise RefusedError("the node has pruned these transactions")

    async def found(transaction: bytes, *, issued_at_us: int | None = None) -> object:
        if issued_at_us is None and transaction not in ledger.records:
            await pruned()
        return await known(transaction, issued_at_us=issued_at_us)

    offline = OfflineSettings(max_total=10_000, max_account=1_000)
    async with (
        town.playing(),
        open_shop(town, gate(offline=offline)) as shop,
        shopper(town, "eve") as eve,
        shopper(town) as anna,
    ):
        submit = shop.runtime.wallet.submit

        async def submit_later(*arguments: Any, **more: Any) -> Any:
            await is_back.wait()
            return await submit(*arguments, **more)

        monkeypatch.setattr(shop.runtime.wallet, "submit", submit_later)
        tolls = [await each.agree(Service.TOLL, Needs()) for each in (eve, anna)]
        wallet = eve.runtime.wallet
        await wallet.void(0)
        monkeypatch.setattr(wallet, "_next_sequence", answering(0))
        monkeypatch.setattr(wallet, "_parents", answering((b"a" * 32, b"b" * 32)))
        for toll in tolls:
            await toll.pay()
        monkeypatch.setattr(ledger, "transaction", found)
        monkeypatch.setattr(ledger, "history", pruned)
        is_back.set()
        await town.clock.sleep(20)
        states = {each.partner: each.state for each in await town.entries("gate")}
        assert states[anna.runtime.key_pair.public_key.hex()] == State.SETTLED


async def test_exception_in_quote_or_reserve_refuses_the_buyer_and_the_seller_survives(
    town: Town,
) -> None:

    def fail(*_: object) -> None:
        raise ZeroDivisionError("division by zero")

    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        quote, shop.backend.offer_or_refuse = shop.backend.offer_or_refuse, fail
        assert await anna.offers(Service.CHARGE, CHARGE) == {}
        shop.backend.offer_or_refuse, shop.backend.reserve_or_refuse = quote, fail
        (session,) = (await anna.offers(Service.CHARGE, CHARGE)).values()
        assert not await session.accept()
        assert session.memory.reason == "the place cannot be reserved"
        assert not shop.serving.done()
