"""`tangleway site refund` pays a charge back once, wherever the site is killed."""

import asyncio
import itertools
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from charger_agent.policy import Pricing
from charger_agent.staff import SiteCommand
from charger_agent.staff.refunding import refund
from ledger_core import InputError, RefusedError, format_amount
from tangleway.kiosk.sale_receipts import ReceiptIssuer
from tangleway.kiosk.sales.refunds import CHECK_S
from tangleway.negotiation import DialogueState, unearned
from tangleway.records import RecordSettings, TaxSettings
from tangleway.runtime import DebtKind, Refunds
from tangleway.runtime.accounts import ACCOUNT_NOTES, ReceiptBook, SellerAccounts
from tests.support.kiosk.town_kiosk import TownKiosk, town_kiosk
from tests.support.patience import beside, until
from tests.support.town.shops import charger, open_shop, tariff
from tests.support.town.town import GRANT, Town

MILL = charger(pricing=Pricing(tariff=tariff(energy=49_000, flat=20_000), load_percent=0))
"""It does not know the kiosk, so it takes an advance, and returns a part after a short charge."""


async def charge_briefly(at: TownKiosk, number: str, card: str, energy_wh: int = 1) -> None:
    live = await at.kiosk.begin(number, card, await at.kiosk.quote("mill", "left"))
    while not (live.progress and live.progress.energy_wh >= energy_wh):
        await at.town.clock.sleep(1)
    live.stop()
    await live.is_over.wait()


async def charge(town: Town, *numbers: str, energy_wh: int = 1) -> str:
    """Let a visitor charge briefly once for each number; return the card."""
    async with open_shop(town, MILL), town_kiosk(town, "mill") as at:
        card = await at.card()
        for number in numbers:
            await charge_briefly(at, number, card, energy_wh)
        await town.clock.sleep(20)
    return card


async def sales(town: Town) -> list:
    return [each for each in await town.entries("mill") if each.paid]


async def order(runtime, entries: list, amount: str = "") -> str:
    ids = ", ".join(each.dialogue[:12] for each in entries)
    site = SimpleNamespace(connected=lambda: runtime, settings=SimpleNamespace(kiosk_path=None))
    return (await refund(site, SiteCommand(verb="refund", target=ids, amount=amount))).text


async def order_after_restart(town: Town, entries: list, amount: str = "") -> None:
    async with town.runtime(MILL, "charger") as runtime:
        await (refunds := Refunds(runtime)).resume()
        with suppress(RefusedError):
            await order(runtime, entries, amount)
        while await runtime.debts.open(DebtKind.REFUND):
            await town.clock.sleep(1)
        await refunds.close()


async def card_balance(town: Town, card: str) -> int:
    async with town_kiosk(town, "mill") as at:
        await town.clock.sleep(3 * CHECK_S)
        return await at.cards.balance(card)


def dying(write, writes, deadly: int, is_written: bool):
    """Return a method of a journal whose program is killed before or after one of its writes."""

    async def counted(*given, **named):
        count = next(writes)
        if count < deadly + is_written:
            await write(*given, **named)
        if count >= deadly:
            raise asyncio.CancelledError

    return counted


@pytest.mark.parametrize("is_written", [False, True], ids=["before", "after"])
async def test_a_site_that_is_killed_at_any_write_refunds_once(
    monkeypatch: pytest.MonkeyPatch, *, is_written: bool
) -> None:
    """The receipt has two parts, each with a returned advance; staff repeat the command."""
    for deadly in itertools.count():
        town, writes = Town(), itertools.count()
        async with town.playing(limit_s=10_000):
            card, entries = await charge(town, "a", "b"), await sales(town)
            assert all(unearned(DialogueState.decode(each.snapshot)) for each in entries)

            async with town.runtime(MILL, "charger") as runtime:
                with monkeypatch.context() as patched:
                    for name in ("save", "note", "note_all"):
                        write = dying(getattr(runtime.journal, name), writes, deadly, is_written)
                        patched.setattr(runtime.journal, name, write)
                    await asyncio.wait({first := asyncio.create_task(order(runtime, entries))})

            await order_after_restart(town, entries)
            assert (town.balance("mill"), town.balance("kiosk")) == (0, GRANT)
            assert await card_balance(town, card) == GRANT
            accounts = SellerAccounts.of(await town.journals["mill"].notes(*ACCOUNT_NOTES))
            booked = [
                accounts.booked(each, DialogueState.decode(each.snapshot))
                for each in await sales(town)
            ]
            assert all(each.refund.amount == each.paid > 0 for each in booked)
        if not first.cancelled():
            break
    assert deadly >= 6


async def test_repeating_a_refund_after_restoring_a_journal_backup_pays_no_second_time(
    town: Town,
) -> None:
    """The ledger has two credit notes for the payment, and the first is the advance."""
    async with town.playing(limit_s=10_000):
        card, entries = await charge(town, "a"), await sales(town)
        before, backup = await card_balance(town, card), deepcopy(town.journals["mill"])
        await order_after_restart(town, entries, "0.000100")
        town.journals["mill"] = backup
        await order_after_restart(town, entries, "0.000200")

        assert town.balance("kiosk") == await card_balance(town, card) == before + 100
        assert await card_balance(town, card) == before + 100


async def test_staff_refund_is_paid_even_if_it_equals_an_earlier_refund_of_unused_prepayment(
    town: Town,
) -> None:
    async with town.playing(limit_s=10_000):
        card, (entry,) = await charge(town, "a", energy_wh=250), await sales(town)
        before, advance = (
            await card_balance(town, card),
            DialogueState.decode(entry.snapshot).credited,
        )
        assert 0 < advance < entry.paid - advance
        await order_after_restart(town, [entry], format_amount(advance))
        assert town.balance("kiosk") == await card_balance(town, card) == before + advance


async def test_kiosk_issues_receipts_and_credit_notes_without_being_asked(
    town: Town, tmp_path: Path
) -> None:
    """Its seller's data has a rate that was meant as 19 %."""
    seller = RecordSettings(
        operator="Mill", address="Weir", taxes=(TaxSettings(percentage="0.19"),)
    )
    book = ReceiptBook(tmp_path)
    async with town.playing(limit_s=1_000_000):
        await charge(town, "a", "b")
        await order_after_restart(town, (await sales(town))[:1])
        for name, proof in town.receipts["kiosk"].kept.items():
            (tmp_path / name).write_bytes(proof)

        with capture_logs() as logs:
            async with (
                town_kiosk(town, "mill") as at,
                beside(ReceiptIssuer(at.kiosk, tmp_path, seller).run()),
            ):
                await until(lambda: len(book.of_sale("a") + book.of_sale("b")) == 3)

    assert "write 19 for 19 %" in str(logs)
    receipt, note = book.of_sale("a")
    assert (receipt.running_number, note.content.total) == (1, -receipt.content.total)


@pytest.mark.parametrize(
    ("amount", "error", "words"),
    [
        ("9", RefusedError, "were paid: refund that, or less"),
        ("0", InputError, "cannot be refunded"),
        ("all of it", InputError, "amount"),
    ],
)
async def test_invalid_refund_amount_is_refused_and_moves_no_money(
    town: Town, amount: str, error: type, words: str
) -> None:
    async with town.playing(limit_s=10_000):
        await charge(town, "a")
        before = town.balance("mill")
        async with town.runtime(MILL, "charger") as runtime:
            with pytest.raises(error, match=words):
                await order(runtime, await sales(town), amount)
            assert not await runtime.debts.open(DebtKind.REFUND)
    assert town.balance("mill") == before > 0


async def test_only_one_of_two_simultaneous_refund_commands_for_a_sale_pays(town: Town) -> None:
    async with town.playing(limit_s=10_000):
        await charge(town, "a")
        before, entries = town.balance("mill"), await sales(town)
        async with town.runtime(MILL, "charger") as runtime:
            both = (order(runtime, entries, each) for each in ("0.000100", "0.000200"))
            first, second = await asyncio.gather(*both, return_exceptions=True)
    assert "were refunded for receipt" in first
    assert isinstance(second, RefusedError)
    assert town.balance("mill") == before - 100


async def test_free_charge_is_recorded_as_a_sale_and_cannot_be_refunded(town: Town) -> None:
    free = charger(pricing=Pricing(tariff=tariff(energy=0), load_percent=0))
    async with (
        town.playing(limit_s=10_000),
        open_shop(town, free) as shop,
        town_kiosk(town, "mill") as at,
    ):
        await charge_briefly(at, "a", await at.card())
        await town.until_idle(shop.desk)
        assert shop.runtime.sales.week == (1, 0)

        (entry,) = (each for each in await town.entries("mill") if each.quantity)
        sale = SellerAccounts.of({}).booked(entry, DialogueState.decode(entry.snapshot))
        assert (sale.is_free, sale.paid, sale.stay_s > 0) == (True, 0, True)
        with pytest.raises(RefusedError, match="nothing was paid"):
            await order(shop.runtime, [entry])


async def test_no_refund_exceeds_the_sum_on_the_receipt(town: Town) -> None:
    """A kiosk's payment may include an old debt, which is not on its visitor's receipt."""
    async with town.playing(limit_s=10_000):
        await charge(town, "a")
        (entry,), before = await sales(town), town.balance("mill")
        async with town.runtime(MILL, "charger") as runtime:
            command = SiteCommand(verb="refund", target=entry.dialogue, total=10_000)
            await refund(
                SimpleNamespace(
                    connected=lambda: runtime, settings=SimpleNamespace(kiosk_path=None)
                ),
                command,
            )

        assert town.balance("mill") == before - 10_000 > 0
