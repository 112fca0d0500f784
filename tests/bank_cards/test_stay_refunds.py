"""A parking session has one receipt for several payments, and each refund gets one credit note."""

from dataclasses import replace

import pytest

from ledger_core import TOKEN
from tangleway.alerts.staff_link import RefundBankPayment
from tangleway.kiosk.bank.books import BankBooks
from tangleway.kiosk.bank.staff_refunds import StaffRefunds
from tangleway.kiosk.sale_receipts import ReceiptIssuer
from tangleway.runtime import Refunds
from tangleway.runtime.accounts import ReceiptBook
from tangleway.runtime.sessions.settlement.receipt_refunds import refund_receipt
from tests.support.kiosk.bank_card_town import CENT, EURO, SQUARE, open_street


async def park_and_leave(street, *, enters_by_bank):
    """A restart ends the first payment, so that the way out needs a second one."""
    visitor = await street.visitor()
    if enters_by_bank:
        await visitor.choose_bank("/at/square")
        await visitor.pay()
    else:
        await visitor.load("/at/square")
        await visitor.tap("Park for", code=await street.cards.issue(30 * TOKEN))
    await visitor.until("Keep this page")
    await street.town.clock.sleep(30)
    await street.kill()
    await street.start()
    await street.until_ended()
    await street.town.clock.sleep(30)
    await visitor.choose_bank("/at/square")
    await visitor.pay()
    await visitor.until("Nothing is due")
    await street.town.clock.sleep(30)
    for name, proof in street.town.receipts["kiosk"].kept.items():
        (street.folder / name).write_bytes(proof)


@pytest.mark.parametrize("enters_by_bank", [True, False])
async def test_whole_refund_after_one_in_the_dashboard_credits_the_receipt_once(
    tmp_path, enters_by_bank
):
    async with open_street(tmp_path, SQUARE, speed=10) as street:
        await park_and_leave(street, enters_by_bank=enters_by_bank)
        kiosk, runtime = street.kiosk, replace(street.shop.runtime, currency=EURO)
        issuer, last = ReceiptIssuer(kiosk, tmp_path, None), await street.sale(-1)
        (receipt,) = await issuer.documents_of(last)
        books = BankBooks(
            runtime,
            street.payments,
            ReceiptBook(tmp_path),
            zone=None,
            on_booked=kiosk.note_refunded,
        )
        street.stripe.refund(street.stripe.latest, 10)
        await books.catch_up()
        assert (await street.sale(-1)).refunded == 10 * CENT

        request = RefundBankPayment(seller="square", sessions=receipt.sessions, amount="")
        done = await StaffRefunds(runtime, books).refund(request)
        assert (len(receipt.sessions), done is not None) == (2, enters_by_bank)
        if done is None:
            refunds = Refunds(runtime)
            await refund_receipt(refunds, receipt.sessions, "")
            await refunds.close()
        await street.town.clock.sleep(60)

        for _ in range(2):
            await books.catch_up()
            _, *notes = await issuer.documents_of(await street.sale(-1))
            assert (len(notes), notes[-1].refunded) == (3, receipt.content.total)
        assert {each.kept for each in street.stripe.payments.values()} == {0}
        assert sum(not each.payment_id for each in notes) == (0 if enters_by_bank else 1)
