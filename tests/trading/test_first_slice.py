"""Buyers that a seller does not know pay for the first slice before anything flows."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy

import pytest

from charger_agent import OutletSettings
from charger_agent.drivers import cable_of
from charger_agent.policy import Pricing
from ledger_core import Verdict
from tangleway.negotiation import (
    SLICES_TO_KNOW,
    DialogueState,
    Element,
    ElementKind,
    Needs,
    Service,
    SignVoucher,
    State,
    StopReason,
    Tariff,
    Usage,
)
from tangleway.runtime import BuyerSession, DriverFaultedError
from tangleway.runtime.ledger import LedgerChecks, SubmissionOutcome
from tangleway.runtime.sessions.seller.customers import CustomerNote
from tests.support.town.shopper import CHARGE, Shopper, shopper
from tests.support.town.shops import ENERGY_PRICE, Shop, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town, key_of


@contextmanager
def signing(count: int, patch: pytest.MonkeyPatch) -> Iterator[None]:
    """Let buyers sign so many vouchers in a session, and no more."""
    sign = BuyerSession._sign_voucher

    async def sign_some(session: BuyerSession, command: SignVoucher) -> None:
        if command.index < count:
            await sign(session, command)

    with patch.context() as patched:
        patched.setattr(BuyerSession, "_sign_voucher", sign_some)
        yield


async def buy(anna: Shopper, needs: Needs = CHARGE) -> DialogueState:
    """Charge until the seller has delivered all, or will not go on."""
    session = await anna.agree(Service.CHARGE, needs)
    assert await session.begin(22_000)
    return await session.result()


async def test_a_buyer_that_signs_nothing_gets_nothing(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """However often it tries, the charger never starts, and the buyer pays and owes nothing."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        began: list[bool] = []

        async def begin(on: bool) -> None:
            began.append(on)

        monkeypatch.setattr(shop.backend.drivers["left"], "enable", begin)
        with signing(0, monkeypatch):
            for _ in range(3):
                memory = await buy(anna)
                assert (memory.state, memory.paid) == (State.RELEASED, 0)
                await town.until_idle(shop.desk)
        assert True not in began
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert session.terms.tariff.elements == shop.backend._settings.pricing.tariff.elements
        await session.withdraw("it was only a question")

    await town.check_books("anna", "mill")


async def test_unpaid_amount_is_added_once_to_the_buyers_next_purchase(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What was taken without a voucher is a fee at the start, also after the site's restart."""
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()) as shop:
            with signing(3, monkeypatch):
                first = await buy(anna)
            await town.until_idle(shop.desk)
        two = (OutletSettings(name="left"), OutletSettings(name="right"))
        async with open_shop(town, charger(outlets=two)) as shop:
            (sale,) = [DialogueState.decode(each.snapshot) for each in await town.entries("mill")]
            owed = sale.delivered - first.paid
            assert 0 < owed <= first.terms.slice_amount  # type: ignore[union-attr]
            agreed = await anna.agree(Service.CHARGE, CHARGE)
            other = await anna.offers(Service.CHARGE, CHARGE)
            assert len(other["mill"].terms.tariff.elements) == 1  # It is due only once.
            for session in (agreed, other["mill"]):
                await session.withdraw("it was only a question")
            await town.until_idle(shop.desk)
            second = await buy(anna)
            assert second.terms is not None
            debt = second.terms.tariff.elements[-1]
            assert (debt.kind, debt.price) == (ElementKind.FLAT, owed)
            energy_wh = second.bill.usage.energy_wh
            assert second.paid == energy_wh * ENERGY_PRICE // 1000 + owed
            await town.until_idle(shop.desk)
            third = await anna.agree(Service.CHARGE, CHARGE)
            assert len(third.terms.tariff.elements) == 1
            await third.withdraw("it was only a question")
            await town.until_idle(shop.desk)

    await town.check_books("anna", "mill")


async def test_unpaid_amount_is_remembered_despite_a_crash_at_the_end_of_the_sale(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Freeing the device may take long; the debt is saved before that."""
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()) as shop:
            journal, left = town.journals["mill"], []

            async def free(*_: object) -> None:
                left.append(deepcopy(journal))

            monkeypatch.setattr(shop.backend, "free", free)
            with signing(3, monkeypatch):
                await buy(anna)
            await town.until_idle(shop.desk)
        town.journals["mill"] = left[0]
        async with open_shop(town, charger()) as shop:
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert session.terms.tariff.elements[-1].kind is ElementKind.FLAT
            await session.withdraw("it was only a question")
            await town.until_idle(shop.desk)


async def test_buyer_no_longer_has_to_prepay_once_it_has_paid_ten_times_the_credit_limit(
    town: Town,
) -> None:
    """It is delivered one slice ahead, but only in one session at a time."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        paid = 0
        while True:
            session = await anna.agree(Service.CHARGE, CHARGE)
            terms = session.terms
            if not terms.tariff.minimum:
                break
            assert terms.tariff.minimum > terms.slice_amount
            assert paid < SLICES_TO_KNOW * terms.slice_amount
            assert await session.begin(22_000)
            paid += (await session.result()).paid
            await town.until_idle(shop.desk)
        assert paid >= SLICES_TO_KNOW * terms.slice_amount
        accounts, sale = shop.desk._customers, shop.desk._open[terms.dialogue].memory
        other = DialogueState.decode(sale.encode())
        other.dialogue = bytes(16)
        accounts._known[sale.partner.hex()] = type(accounts._known[sale.partner.hex()])(
            paid=SLICES_TO_KNOW * terms.slice_amount
        )
        assert accounts.terms(other, terms).tariff.minimum > 0
        await session.withdraw("it was only a question")


async def end_after(
    shop: Shop, session: BuyerSession, energy_wh: int, why: StopReason
) -> DialogueState:
    """Let the site end a charge after some energy, and return the buyer's result."""
    assert await session.begin(22_000)
    sale = shop.desk._open[session.memory.dialogue]
    while (
        not sale.memory.latest or sale.memory.latest.since(sale.memory.first).energy_wh < energy_wh
    ):
        await shop.runtime.clock.sleep(0.05)
    sale._stop("it ends early", why)
    return await session.result()


@pytest.mark.parametrize("why", [StopReason.FAULT, StopReason.LOCAL])
async def test_unused_part_of_a_new_buyers_prepayment_is_refunded(
    town: Town, why: StopReason
) -> None:
    """What has flowed is paid and no more, whoever has ended the charge."""
    async with (
        town.playing(),
        open_shop(town, charger(slice_wh=1_000)) as shop,
        shopper(town) as anna,
    ):
        anna.desk.goes_on = True
        session = await anna.agree(Service.CHARGE, CHARGE)
        memory = await end_after(shop, session, 100, why)
        await town.until_idle(shop.desk)

    price = memory.bill.usage.energy_wh * ENERGY_PRICE // 1_000
    assert 0 < price < memory.paid == session.terms.tariff.minimum
    assert memory.paid - memory.credited == GRANT - town.balance("anna") == price
    assert memory.stopped is why
    assert shop.desk._customers._known[key_of("anna").public_key.hex()].paid == price


@pytest.mark.parametrize("energy_wh", [500, 3_000])
async def test_start_fee_is_prorated_if_a_fault_ends_the_charge_within_the_first_kwh(
    town: Town, energy_wh: int
) -> None:
    energy = Element(kind=ElementKind.ENERGY, price=ENERGY_PRICE)
    fee = Element(kind=ElementKind.FLAT, price=50)
    mill = charger(pricing=Pricing(tariff=Tariff(elements=(energy, fee))), slice_wh=1_000)
    async with town.playing(), open_shop(town, mill) as shop, shopper(town) as anna:
        shop.desk._customers._known[key_of("anna").public_key.hex()] = CustomerNote(paid=10**6)
        session = await anna.agree(Service.CHARGE, CHARGE)
        memory = await end_after(shop, session, energy_wh, StopReason.FAULT)
        await town.until_idle(shop.desk)

    got_wh = memory.bill.usage.energy_wh
    price = got_wh * ENERGY_PRICE / 1_000 + 50 * min(1, got_wh / 1_000)
    assert GRANT - town.balance("anna") == pytest.approx(price, abs=1)


@pytest.mark.parametrize("paid_before", [0, 10**6], ids=["new", "regular"])
async def test_a_car_that_is_not_plugged_in_pays_no_fee(
    town: Town, monkeypatch: pytest.MonkeyPatch, paid_before: int
) -> None:
    mill = charger(pricing=Pricing(tariff=tariff(energy=ENERGY_PRICE, flat=50)))
    async with town.playing(), open_shop(town, mill) as shop, shopper(town) as anna:
        shop.desk._customers._known[key_of("anna").public_key.hex()] = CustomerNote(
            paid=paid_before
        )
        monkeypatch.setattr(cable_of(shop.backend.drivers["left"]), "plug_in", lambda _: None)
        memory = await buy(anna)
        await town.until_idle(shop.desk)

    assert "cable" in memory.reason
    assert (memory.state, town.balance("anna")) == (State.RELEASED, GRANT)


@pytest.mark.parametrize("asks", ["a flat fee", "a minimum"])
async def test_buyer_pays_no_fee_if_the_charger_never_starts(
    town: Town, monkeypatch: pytest.MonkeyPatch, asks: str
) -> None:
    """Nothing delivered, nothing due, however small the fee, and however often the car tries."""
    energy = Element(kind=ElementKind.ENERGY, price=ENERGY_PRICE)
    fee = Element(kind=ElementKind.FLAT, price=50)
    prices = Tariff(elements=(energy, fee))
    if asks == "a minimum":
        prices = Tariff(elements=(energy,), minimum=50)

    async def fail(_on: bool) -> None:
        raise DriverFaultedError("the relay is stuck")

    async with (
        town.playing(),
        open_shop(town, charger(pricing=Pricing(tariff=prices))) as shop,
        shopper(town) as anna,
    ):
        shop.desk._customers._known[key_of("anna").public_key.hex()] = CustomerNote(paid=10**6)
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert 0 < session.terms.tariff.cost(Usage()) <= session.terms.slice_amount
        monkeypatch.setattr(shop.backend.drivers["left"], "enable", fail)
        assert await session.begin(22_000)
        memory = await session.result()
        assert (memory.state, memory.paid) == (State.RELEASED, 0)
    await town.check_books("anna", "mill")


async def test_last_voucher_refused_by_a_restored_node_leaves_a_debt_but_does_not_ban_the_buyer(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A restored node lacks a parent of the last voucher: the rest is a debt, not a fraud."""
    collect, refused = LedgerChecks.collect, []

    async def refuse_the_first(checks: LedgerChecks, record: bytes) -> SubmissionOutcome:
        if refused:
            return await collect(checks, record)
        refused.append(record)
        return SubmissionOutcome(bytes(32), None, "refused", Verdict.UNKNOWN_PARENT)

    monkeypatch.setattr(LedgerChecks, "collect", refuse_the_first)
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        memory = await buy(anna)
        await town.until_idle(shop.desk)
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert session.memory.owed == memory.bill.total - memory.paid > 0
        await session.withdraw("it was only a question")


async def test_seller_crash_after_the_node_refused_the_last_voucher_does_not_ban_the_buyer(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    collect, refused, is_collected = LedgerChecks.collect, [], asyncio.Event()

    async def hang_after_the_second(checks: LedgerChecks, record: bytes) -> SubmissionOutcome:
        if not refused:
            refused.append(record)
            return SubmissionOutcome(bytes(32), None, "refused", Verdict.UNKNOWN_PARENT)
        outcome = await collect(checks, record)
        if not is_collected.is_set():
            is_collected.set()
            await asyncio.Event().wait()
        return outcome

    monkeypatch.setattr(LedgerChecks, "collect", hang_after_the_second)
    async with town.playing(), shopper(town) as anna:
        async with open_shop(town, charger()):
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session.begin(22_000)
            await is_collected.wait()

        async with open_shop(town, charger()) as shop:
            memory = await session.result()
            await town.until_idle(shop.desk)
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert session.memory.owed == memory.bill.total - memory.paid > 0
            await session.withdraw("it was only a question")


async def test_refunded_payment_does_not_reduce_the_buyers_debt(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The buyer submits its first voucher itself, takes nothing, and gets all of it back."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        known, key = shop.desk._customers._known, key_of("anna").public_key.hex()
        known[key] = CustomerNote(paid=10**6, owed=100)
        monkeypatch.setattr(cable_of(shop.backend.drivers["left"]), "plug_in", lambda _: None)
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert await session.begin(22_000)
        while not session.memory.voucher:
            await town.clock.sleep(0.01)
        checks = LedgerChecks(anna.runtime.ledger, anna.runtime.wallet, town.clock)
        assert (await checks.collect(session.memory.voucher)).position is not None
        await town.until_idle(shop.desk)

    assert town.balance("anna") == GRANT
    assert known[key].owed == 100


async def test_debt_can_be_recorded_for_a_buyer_without_any_completed_sale(town: Town) -> None:
    """An idle fee begins while the site still waits for the last voucher."""
    async with town.playing(), open_shop(town, charger()) as shop, shopper(town) as anna:
        await shop.desk._customers.add_debt(key_of("anna").public_key, 100)
        session = await anna.agree(Service.CHARGE, CHARGE)
        assert session.memory.owed == 100
        await session.withdraw("it was only a question")
