"""Sales that a lost journal had are read from their receipts."""

import os

import pytest
from msgspec.structs import replace

from tangleway.runtime import ManualClock, SqlJournal
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.accounts.proved import GIVEN_BACK_FILE, proved_sales
from tangleway.runtime.accounts.rules import PaidRefund, SellerPeriod, save_period
from tangleway.runtime.journal.journal import MemoryJournal
from tests.support.dialogues.finished_sessions import BILL, PASSED, RELEASED, SETTLED, TERMS, TOLL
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


async def test_the_latest_refund_survives_beside_the_receipt(tmp_path):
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


async def test_the_weeks_sum_has_a_sale_that_the_journal_lacks(tmp_path):
    proved(tmp_path, SETTLED)
    os.utime(tmp_path / f"{NAME}.json", (0, ENDED_US / 1e6))
    journal = await SqlJournal.open(tmp_path / "journal.db")
    await save_period(
        journal,
        SellerPeriod(name="mill", key=TERMS.seller, network="yard", network_number=TERMS.network),
    )
    book = SalesBook(journal, ManualClock(now_us=ENDED_US), receipts=tmp_path)
    await book.load()
    await journal.close()
    assert book.week == (1, 400_000)
