"""Sales that a lost journal had are read from their receipts."""

import os

import pytest
from msgspec.structs import replace

from tangleway.negotiation import Element, ElementKind, SessionReceipt, Tariff
from tangleway.runtime import SqlJournal
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.accounts.proved import GIVEN_BACK_FILE, proved_sales, write_given_back
from tangleway.runtime.accounts.rules import PaidRefund, SellerPeriod, save_period
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.journal.memory_journal import MemoryJournal
from tests.support.dialogues.cast import bill, reading
from tests.support.dialogues.finished_sessions import (
    BILL,
    PASSED,
    RELEASED,
    SETTLED,
    TERMS,
    TOLL,
    conversation,
    hold_record,
    ledger_receipt,
    pieces,
    settle_record,
)
from tests.unit.tangleway.runtime.accounts.samples import charge

NAME, ENDED_US = TERMS.dialogue.hex(), BILL.chunks[-1].end.at_us


def proved(folder, receipt, *, seller=TERMS.seller):
    (folder / f"{NAME}.json").write_bytes(receipt.encode())
    return [*proved_sales(folder, ["missing", NAME], sellers={seller})]


@pytest.mark.parametrize(
    ("receipt", "sales"),
    [(SETTLED, [(400_000, 1_000)]), (PASSED, [(TOLL.limits.amount_max, 1)]), (RELEASED, [])],
)
def test_only_a_payment_to_this_seller_is_a_sale(tmp_path, receipt, sales):
    assert [(each.paid, each.quantity) for each in proved(tmp_path, receipt)] == sales
    assert not proved(tmp_path, receipt, seller=TERMS.buyer)


async def test_sale_rebuilt_from_its_receipt_includes_its_latest_refund(tmp_path):
    journal = MemoryJournal()
    (tmp_path / GIVEN_BACK_FILE).write_text('{"dialogue": "cut off')
    for credited in (110, 130):
        await journal.save(replace(charge(advance=100, credited=credited)[0], dialogue=NAME))
        await SalesBook(journal, ManualClock(), receipts=tmp_path).note_beside_receipt(NAME)

    (sale,) = proved(tmp_path, SETTLED)

    assert (sale.paid, sale.refund, sale.is_free) == (
        399_900,
        PaidRefund(at_us=500, amount=30),
        False,
    )
    assert (sale.began_us, sale.ended_us) == (BILL.chunks[0].start.at_us, ENDED_US)


def free_receipt(energy_wh):
    terms = replace(TERMS, tariff=Tariff(elements=(Element(kind=ElementKind.ENERGY, price=0),)))
    billed = bill(reading(0, 0), reading(0, 0), reading(energy_wh, 300), terms=terms)
    hold = hold_record(terms)
    ledger = ledger_receipt(settle_record(hold, amount=0, number=1, over=billed), hold)
    return SessionReceipt.of(conversation(terms, pieces(billed)), terms=terms, ledger=ledger)


def test_receipt_whose_transfer_does_not_match_its_terms_is_not_a_sale(tmp_path):
    assert not proved(tmp_path, replace(SETTLED, ledger=PASSED.ledger))


def test_refund_can_be_recorded_before_the_receipts_folder_exists(tmp_path):
    (sale,) = proved(tmp_path, SETTLED)
    write_given_back(folder := tmp_path / "new/receipts", sale._replace(advance=100))
    assert proved(folder, SETTLED)[0].paid == 399_900


@pytest.mark.parametrize(
    ("receipt", "journal_paid", "week"),
    [
        (SETTLED, 0, (1, 400_000)),
        (SETTLED, 7, (1, 7)),
        (free_receipt(1), 0, (1, 0)),
        (free_receipt(0), 0, (0, 0)),
    ],
)
async def test_weekly_total_includes_a_sale_known_only_from_its_receipt(
    tmp_path, receipt, journal_paid, week
):
    proved(tmp_path, receipt)
    os.utime(tmp_path / f"{NAME}.json", (0, ENDED_US / 1e6))
    journal = await SqlJournal.open(tmp_path / "journal.db")
    await save_period(
        journal,
        SellerPeriod(name="mill", key=TERMS.seller, network="yard", network_number=TERMS.network),
    )
    if journal_paid:
        await journal.save(replace(charge(at_us=ENDED_US)[0], dialogue=NAME, paid=journal_paid))
    book = SalesBook(journal, ManualClock(now_us=ENDED_US), receipts=tmp_path)
    await book.load()
    await journal.close()
    assert book.week == week
