"""A kiosk with many sales forgets none too early, and its work does not grow with their number."""

import pytest
from msgspec.structs import replace

from tangleway.buying import trip_accounts
from tangleway.kiosk.payment_ways import payment_ways
from tangleway.kiosk.sale_receipts import ReceiptIssuer
from tangleway.kiosk.sales import ended as past_sales, older_accounts, refunds, stay_accounts
from tangleway.kiosk.sales.due_documents import DueDocuments
from tangleway.kiosk.sales.sale_store import load_payment, store_sale, write_sale
from tangleway.kiosk.sales.saved_sales import SALES_KEPT_US, ChargeSale, SalePart
from tangleway.negotiation.messages import CableGap
from tangleway.node.protocol import KEYRING_MAX
from tangleway.records.listed_sales import PaymentWay
from tangleway.runtime import DebtKind, MemoryJournal, SqlJournal, SystemClock
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.clock import confirm_time
from tangleway.runtime.journal import memory_journal
from tests.support.kiosk.refunded_stays import parked_and_left, refund
from tests.support.kiosk.stored_sales import saved_sales, take_sale_notes
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.old_journals import convert, plant
from tests.support.patience import beside
from tests.support.town.shops import TOLL, car_park, gate, open_shop
from tests.support.town.town import GRANT

pytestmark = pytest.mark.heavy

YEAR_US = 365 * 86_400 * 10**6


async def pay_toll(at, number="toll"):
    card = await at.card()
    live = await at.kiosk.begin(number, card, await at.kiosk.quote("gate", ""))
    await live.is_over.wait()
    await at.town.clock.sleep(5)
    return live.sale


async def delete_dialogues(town, monkeypatch):
    """Do what 10,000 further purchases would."""
    monkeypatch.setattr(memory_journal, "PURCHASES_KEPT", 0)
    await town.journals["kiosk"].forget(kept_max=0)
    assert not await town.entries("kiosk")


async def as_format_4(town):
    journal = town.journals["kiosk"]
    await plant(journal, await take_sale_notes(journal))


async def owed(at):
    await at.town.clock.sleep(3 * refunds.CHECK_S)
    return await at.kiosk._buyer.runtime.debts.open(DebtKind.VISITOR_REFUND)


async def test_toll_is_refunded_after_the_journal_has_deleted_its_dialogue(town, monkeypatch):
    async with (
        town.playing(10_000),
        open_shop(town, gate()) as shop,
        town_kiosk(town, "gate") as at,
    ):
        sale = await pay_toll(at)
        await delete_dialogues(town, monkeypatch)
        await refund(town, shop.runtime, None, seller="gate")

        assert await owed(at) == []
        assert await at.cards.balance(sale.payer) == GRANT


@pytest.mark.parametrize("deleted", ["after a sale", "after the upgrade", "before the upgrade"])
async def test_parking_refund_on_a_private_ledger_reaches_the_card_or_becomes_a_debt(
    town, monkeypatch, deleted
):
    town.is_private = True
    async with town.playing(10_000), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            card, paid = await parked_and_left(at)
            await town.clock.sleep(90)
        if deleted != "after a sale":
            await as_format_4(town)
        if deleted == "before the upgrade":
            await delete_dialogues(town, monkeypatch)
        await convert(town.journals["kiosk"])
        await delete_dialogues(town, monkeypatch)
        await refund(town, shop.runtime, None)

        async with town_kiosk(town, "square") as at:
            debts = [each.amount for each in await owed(at)]
            is_lost = deleted == "before the upgrade"
            assert debts == [paid] * is_lost
            assert await at.cards.balance(card) == GRANT - paid * is_lost
            assert town.balance("kiosk") == GRANT


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_refunds_of_sessions_that_the_keyring_has_no_room_for_reach_their_cards(
    town, monkeypatch, is_interrupted
):
    assert 4 * stay_accounts.RECENT_ACCOUNTS <= KEYRING_MAX
    monkeypatch.setattr(stay_accounts, "RECENT_ACCOUNTS", 1)
    monkeypatch.setattr(older_accounts, "BATCH_SIZE", 1)
    monkeypatch.setattr(older_accounts, "PASS_INTERVAL_US", 100 * 10**6)
    town.is_private = True
    async with town.playing(10_000), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            cards = [(await parked_and_left(at))[0] for _ in range(4)]
        *entries, later = sorted(await town.entries("square"), key=lambda it: -it.opened_at_us)
        for entry in entries:
            await refund(town, shop.runtime, None, entry=entry)
        if is_interrupted:
            async with town_kiosk(town, "square"):
                await town.clock.sleep(refunds.CHECK_S / 2)

        async with town_kiosk(town, "square") as at:
            await town.clock.sleep(60)
            balances = [await at.cards.balance(each) for each in cards]
            assert [each == GRANT for each in balances] == [False, True, True, True]

            await refund(town, shop.runtime, None, entry=later)
            await town.clock.sleep(100)
            assert await owed(at) == []
            assert [await at.cards.balance(each) for each in cards] == [GRANT] * 4
            assert town.balance("kiosk") == GRANT


@pytest.mark.alerts("debts-overdue")
async def test_refund_without_a_sale_raises_an_alert_although_another_car_is_parked(
    town, monkeypatch
):
    async with (
        town.playing(10_000),
        open_shop(town, car_park()) as shop,
        town_kiosk(town, "square") as at,
    ):
        card, paid = await parked_and_left(at)
        (entry,) = [each for each in await town.entries("square") if each.paid]
        await at.kiosk._past.forget(f"sale of {card} at square")
        await town.clock.sleep(90)
        await at.park(await at.card())
        await refund(town, shop.runtime, None, entry=entry)

        await town.clock.sleep(60)
        assert [each.amount for each in await owed(at)] == [paid]
        assert "a sale that the kiosk no longer has" in at.kiosk._buyer.runtime.debts.problem

        monkeypatch.setattr(refunds, "SALES_KEPT_US", 0)
        assert await owed(at) == []


@pytest.mark.parametrize("loss", ["deleted", "restored", "deleted after its refund"])
async def test_refund_of_a_parking_session_that_is_gone_becomes_a_debt_on_a_private_ledger(
    town, loss
):
    town.is_private, is_passed_on = True, loss == "deleted after its refund"
    async with town.playing(10_000), open_shop(town, car_park()) as shop:
        async with town_kiosk(town, "square") as at:
            card, paid = await parked_and_left(at)
            await town.clock.sleep(90)
            if is_passed_on:
                await refund(town, shop.runtime, None)
                assert await owed(at) == []
            await at.kiosk._past.forget(f"sale of {card} at square")
        if loss == "restored":
            await town.journals["kiosk"].note(trip_accounts.NEXT_NOTE.name, None)
        if not is_passed_on:
            await refund(town, shop.runtime, None)

        for _ in range(2):
            async with town_kiosk(town, "square") as at:
                assert [each.amount for each in await owed(at)] == [paid] * (not is_passed_on)
                assert town.balance("kiosk") == GRANT


async def test_money_that_came_back_at_once_is_no_debt_when_its_sale_is_gone(town):
    async with town.playing(10_000), open_shop(town, gate()) as shop:
        async with town_kiosk(town, "gate") as at:
            await at.kiosk._past.forget((await pay_toll(at)).number)
        await refund(town, shop.runtime, TOLL, seller="gate")
        async with town_kiosk(town, "gate") as at:
            assert await owed(at) == []


@pytest.mark.parametrize("is_converted", [False, True])
async def test_start_proves_only_the_accounts_of_kept_sales(town, monkeypatch, is_converted):
    town.is_private, proved = True, []
    async with town.playing(10_000), open_shop(town, car_park()):
        async with town_kiosk(town, "square") as at:
            cards = [(await parked_and_left(at))[0] for _ in range(2)]
            await at.kiosk._past.forget(f"sale of {cards[0]} at square")
            await at.kiosk.journal.note(trip_accounts.NEXT_NOTE.name, b"400")
        if is_converted:
            await as_format_4(town)
            await convert(town.journals["kiosk"])

        monkeypatch.setattr(trip_accounts, "prove_key", lambda _, key: proved.append(key))
        async with town_kiosk(town, "square") as at:
            await owed(at)
            assert proved == [at.kiosk._accounts._accounts._group.fresh_account(2)]
            assert [each.account for each in saved_sales(at.kiosk.journal)] == [2]


async def test_sales_are_deleted_only_by_a_time_that_the_ledger_has_confirmed(town):
    async with town.playing(), open_shop(town, gate()), town_kiosk(town, "gate") as at:
        sale, past, clock = await pay_toll(at), at.kiosk._past, SystemClock()
        past._clock = clock
        clock.ahead_us = clock.now_us() - sale.ended_us - YEAR_US
        (payment,) = (await at.kiosk.journal.session(sale.dialogue)).transactions

        for ledger_us in (None, sale.ended_us, sale.ended_us + SALES_KEPT_US):
            assert await at.kiosk.sale("toll") == sale
            if ledger_us is not None:
                confirm_time(clock, ledger_us)
            await past.forget_old()
        assert await at.kiosk.sale("toll") is None
        assert load_payment(at.kiosk.journal, bytes.fromhex(payment)) is None


def copies_of(sale, count):
    """Return ended charges and copies of a sale, at the same outlets, by others and long ago."""
    own = {"payer": "other", "began_us": 1, "ended_us": 2, "parts": {"a": SalePart(unused_us=1)}}
    charge = ChargeSale(
        number="",
        quote=replace(sale.quote, service="charge"),
        stage=sale.stage,
        paid=1,
        id_hash="other",
        charged_until_us=1,
        **own,
    )
    return [replace(sale, number=f"p{n}", dialogue=f"{n:032x}", **own) for n in range(count)] + [
        replace(charge, number=f"c{n}", charged_until_us=n + 1) for n in range(count)
    ]


async def test_work_of_a_start_and_of_each_question_does_not_grow_with_the_ended_sales(
    town, tmp_path, monkeypatch
):
    monkeypatch.setattr(past_sales, "SALES_KEPT_US", 100 * YEAR_US)
    journal = town.journals["kiosk"] = MemoryJournal()

    async def steps_with(count):
        def add(file):
            for each in copies_of(sale, count):
                write_sale(file, each)
            file.execute("DELETE FROM kiosk_due_document")

        steps = []
        await journal.write_tables(add)
        journal.read_tables(lambda file: file.set_progress_handler(lambda: steps.append(1), 10))
        async with town_kiosk(town, "square") as at:
            sales, quote, now_us = at.kiosk.sales, sale.quote, town.clock.now_us()
            assert len(sales.purchases({card}, numbers=["none"])) == 1
            assert sales.of_visit(sale) == sales.parking_of(card) == [sale]
            assert not sales.for_cable("square", quote.place, since_us=now_us)
            assert not sales.has_ended_marked(card, "square", quote.place, since_us=now_us)
            assert not sales.needs_cable(quote) and not sales.spending_of("badge", card)  # noqa: PT018
            assert not sales.is_others_car(quote, card, since_us=now_us)
            assert not sales.recent_charges("square", since_us=now_us)
            assert not sales.shortfalls(since_us=3)
            assert not load_payment(journal, bytes(32))
            at.kiosk._past.check_form(card, quote)
            async with beside(ReceiptIssuer(at.kiosk, tmp_path, None).run()):
                await town.clock.sleep(1)
            assert not at.kiosk._past.inside
        journal.read_tables(lambda file: file.set_progress_handler(None, 0))
        return len(steps)

    async with town.playing(10_000), open_shop(town, car_park()):
        async with town_kiosk(town, "square") as at:
            card, _ = await parked_and_left(at)
            (sale,) = saved_sales(journal)
            await DueDocuments(journal, ReceiptBook(tmp_path)).compare_with_book()
        assert await steps_with(1) * 1.5 >= await steps_with(500)


async def test_receipt_is_issued_again_after_the_book_was_lost(town, tmp_path):
    async def issue(at):
        due, issuer = DueDocuments(at.kiosk.journal, book), ReceiptIssuer(at.kiosk, tmp_path, None)
        await due.compare_with_book()
        for each in (sales := due.sales()):
            assert await issuer.documents_of(each)
            await due.remove(each)
        issuer._book.close()
        return [each.number for each in sales]

    book = ReceiptBook(tmp_path)
    async with town.playing(10**6), open_shop(town, gate()), town_kiosk(town, "gate") as at:
        await pay_toll(at)
        for name, proof in town.receipts["kiosk"].kept.items():
            (tmp_path / name).write_bytes(proof)
        assert [await issue(at), await issue(at)] == [["toll"], []]

        book.close()
        book.file.unlink()
        assert [await issue(at), await issue(at)] == [["toll"], []]


async def test_other_program_reads_the_sales_in_a_journals_file(town, tmp_path):
    """A site may claim that a cable is older than SQLite's integers reach."""
    async with town.playing(), open_shop(town, gate()), town_kiosk(town, "gate") as at:
        *_, charge = copies_of(await pay_toll(at), 1)
    gap = CableGap(from_us=1, until_us=2, energy_wh=3, cost=4)
    charge = replace(charge, payer="member/Anna", gap=gap, plugged_us=-(2**80))

    journal = await SqlJournal.open(file := tmp_path / "journal.db")
    assert saved_sales(journal) == []
    await store_sale(journal, charge)
    assert saved_sales(journal) == [replace(charge, plugged_us=-(2**63))]
    assert payment_ways(file, ["a", "b"]) == {"a": PaymentWay.MEMBER}
    await journal.close()
