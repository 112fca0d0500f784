"""Refunds of a seller reach the visitor who has paid, once."""

import pytest
from structlog.testing import capture_logs

from charger_agent.policy import Pricing
from ledger_core import UnavailableError, Verdict
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import PaymentServiceUnavailableError
from tangleway.kiosk.sales import refunds
from tangleway.runtime import DebtEntry, DebtKind, Refunds
from tangleway.runtime.debts import DEBT_NOTE
from tangleway.runtime.sessions.buyer import purchase_manager
from tests.support.kiosk.refunded_stays import parked_and_left, refund
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.old_journals import convert_all, plant
from tests.support.town.shops import ENERGY_PRICE, car_park, charger, open_shop, tariff
from tests.support.town.town import GRANT, Town, key_of


@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_refund_reaches_the_visitors_card_once(
    town: Town, monkeypatch: pytest.MonkeyPatch, *, is_killed: bool
) -> None:
    """The kiosk is offline when it comes, or is killed before it has saved its progress."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            card, paid = await parked_and_left(at)
        await refund(town, shop.runtime, paid - 1)
        if is_killed:
            async with town_kiosk(town, "square") as at:
                journal = at.kiosk._journal
                note_all = journal.note_all

                async def dying(notes: dict[str, bytes | None]) -> None:
                    ended = (name for name, value in notes.items() if value is None)
                    assert not any(name.startswith(DEBT_NOTE) for name in ended), "killed"
                    await note_all(notes)

                monkeypatch.setattr(journal, "note_all", dying)
                while await at.cards.balance(card) != GRANT - 1:
                    await town.clock.sleep(1)
            monkeypatch.undo()
        async with town_kiosk(town, "square") as at:
            while town.balance("kiosk") != GRANT - 1:
                await town.clock.sleep(1)
            await town.clock.sleep(2 * refunds.CHECK_S)
            assert await at.cards.balance(card) == GRANT - 1
            sale = await at.kiosk.sale(f"sale of {card} at square")
            assert sale is not None
            assert sale.refunded == paid - 1


async def test_car_parks_refund_to_an_account_other_than_the_kiosks_is_not_credited_to_the_card(
    town: Town,
) -> None:
    """Otherwise a car park could refund to itself, and a visitor would spend the kiosk's money."""
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
    ):
        card, paid = await parked_and_left(at)
        (entry,) = [each for each in await town.entries("square") if each.paid]
        deadline_us = town.clock.now_us() + 60_000_000
        answer = await shop.runtime.wallet.pay(
            key_of("ben").public_key,
            paid,
            digest=bytes.fromhex(entry.transactions[-1]),
            deadline_us=deadline_us,
        )
        assert answer.verdict is Verdict.ACCEPTED
        await town.clock.sleep(2 * refunds.CHECK_S)
        assert await at.cards.balance(card) == GRANT - paid


async def test_refund_is_left_to_the_operator_if_the_payment_service_cannot_refund(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kiosk collects the money all the same. It tells the operator once."""

    class OnlyPayments(PrepaidCards):
        refund = None  # type: ignore[assignment]

    monkeypatch.setattr("tests.support.kiosk.town_kiosk.PrepaidCards", OnlyPayments)
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
    ):
        card, paid = await parked_and_left(at)
        collect, attempts = at.kiosk._accounts.collect, []

        async def collect_later(account: bytes) -> None:
            attempts.append(account)
            if len(attempts) < 3:
                raise UnavailableError("the node is away")
            await collect(account)

        monkeypatch.setattr(at.kiosk._accounts, "collect", collect_later)
        with capture_logs() as lines:
            await refund(town, shop.runtime, None)
            while town.balance("kiosk") != GRANT:
                await town.clock.sleep(1)
            await town.clock.sleep(2 * refunds.CHECK_S)
        assert await at.cards.balance(card) == GRANT - paid
        assert len([each for each in lines if "pay this refund" in each["event"]]) == 1


@pytest.mark.heavy
async def test_a_refund_that_fails_delays_no_other(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The payment service does not answer for one visitor; that one gets the money later."""
    async with (
        town.playing(limit_s=4_000),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
    ):
        give_back = at.cards.refund
        first, paid = await parked_and_left(at)

        async def refund_others(sale: str, amount: int) -> None:
            if sale == f"sale of {first} at square":
                raise PaymentServiceUnavailableError("no answer")
            await give_back(sale, amount)

        monkeypatch.setattr(at.cards, "refund", refund_others)
        await refund(town, shop.runtime, None)
        await town.clock.sleep(2 * refunds.CHECK_S)
        second, _ = await parked_and_left(at)
        await refund(town, shop.runtime, None)
        while await at.cards.balance(second) != GRANT:
            await town.clock.sleep(1)
        assert await at.cards.balance(first) == GRANT - paid
        monkeypatch.undo()
        while await at.cards.balance(first) != GRANT:
            await town.clock.sleep(1)


async def test_pending_refund_saved_by_an_earlier_kiosk_release_reaches_the_card(
    town: Town,
) -> None:
    """It had saved the credit note, and moved past it in the car park's history."""
    async with town.playing(limit_s=4_000), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            card, _ = await parked_and_left(at)
        await refund(town, shop.runtime, None)
        *_, note = town.ledger.records.values()
        await plant(
            at.kiosk._journal,
            {
                f"kiosk refund due/sale of {card} at square": note.record.tobytes(),
                f"kiosk refunds/{key_of('square').public_key.hex()}": b"%d" % note.position,
            },
        )
        await convert_all(town)
        async with town_kiosk(town, "square") as at:
            while await at.cards.balance(card) != GRANT:
                await town.clock.sleep(1)
            await town.clock.sleep(1)
            assert not await at.kiosk._journal.notes("kiosk refund due/", DEBT_NOTE)


@pytest.mark.parametrize("is_late", [False, True])
async def test_a_sites_refund_of_an_unearned_fee_reaches_the_card_once(
    monkeypatch: pytest.MonkeyPatch, *, is_late: bool
) -> None:
    """The charge ends at once, so the site returns most of its start fee."""
    town, pricing = Town(speed=1.0), Pricing(tariff=tariff(flat=900, energy=ENERGY_PRICE))
    if is_late:

        async def find_nothing(*_: object, after: int) -> None:
            pass

        monkeypatch.setattr(purchase_manager.BuyerSession, "_find_credit_note", find_nothing)
    async with (
        town.playing(limit_s=4_000, step_s=0.25),
        open_shop(town, charger(pricing=pricing)),
        town_kiosk(town, "mill") as at,
    ):
        card = await at.card()
        live = await at.kiosk.begin("a", card, await at.kiosk.quote("mill", "left"))
        await live.is_charging.wait()
        live.stop()
        await live.is_over.wait()
        assert (live.sale.paid > town.balance("mill")) is is_late
        await town.clock.sleep(2 * refunds.CHECK_S)
        assert 0 < GRANT - await at.cards.balance(card) == town.balance("mill") < 900


@pytest.mark.heavy
async def test_refunds_resume_after_an_unexpected_error(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with (
        town.playing(limit_s=4_000, step_s=0.25),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
    ):
        card, _ = await parked_and_left(at)
        await town.until_idle(shop.desk)
        monkeypatch.setattr(at.kiosk._refunds, "_enter", None)
        await refund(town, shop.runtime, None)
        await town.clock.sleep(refunds.CHECK_S + 1)
        assert await at.cards.balance(card) < GRANT
        monkeypatch.undo()
        while await at.cards.balance(card) != GRANT:
            await town.clock.sleep(1)


async def test_full_refund_waits_until_unused_prepayment_is_returned_and_covers_only_the_rest() -> (
    None
):
    town, pricing = Town(speed=1.0), Pricing(tariff=tariff(flat=900, energy=ENERGY_PRICE))
    async with town.playing(limit_s=4_000, step_s=0.25):
        async with open_shop(town, charger(pricing=pricing)), town_kiosk(town, "mill") as at:
            live = await at.kiosk.begin("a", await at.card(), await at.kiosk.quote("mill", "left"))
            await live.is_charging.wait()
            live.stop()
            await live.is_over.wait()
            await town.clock.sleep(20)
        (entry,) = [each for each in await town.entries("mill") if each.paid]
        kept = town.balance("mill")

        async with town.runtime(charger(pricing=pricing), "charger") as runtime:
            desk, owed = Refunds(runtime), {"creditor": entry.partner, "amount": entry.paid - kept}
            debt = DebtEntry(kind=DebtKind.REFUND, subject=entry.dialogue, **owed)
            debt = await runtime.debts.save(debt)
            with pytest.raises(UnavailableError, match="not final yet"):
                await desk.give_back(entry, None, within_s=10)
            await runtime.debts.close(debt)

            given = await desk.give_back(entry, None, within_s=10)
            await desk.close()

    assert 0 == town.balance("mill") < given.amount == kept < entry.paid
