"""How much of a seller's refund reaches a payer who has paid less than the cost."""

import pytest

from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.sales.refunds import _refund_total
from tangleway.kiosk.sales.saved_sales import BANK_PAYER, MEMBER_PAYER, ChargeSale, SalePart
from tests.support.town.shops import tariff


@pytest.mark.parametrize(
    ("payer", "credited", "refund"),
    [
        (MEMBER_PAYER, 200, 200),
        (MEMBER_PAYER, 700, 300),
        (BANK_PAYER, 200, 0),
        (BANK_PAYER, 500, 100),
    ],
)
def test_refund_of_a_partly_paid_charge_is_cut_by_the_gap_for_bank_cards_but_not_members(
    payer, credited, refund
):
    """The charge has cost 700, of which the limit or the bank has allowed 300."""
    sale = ChargeSale(
        number="a",
        payer=payer + "Anna",
        quote=ShownPrice(seller="mill", place="1", tariff=tariff(energy=400), at_most=1_000),
        began_us=0,
        paid=300,
        unpaid=400,
        parts={"first": SalePart(paid=700, credited_later=credited)},
    )
    assert _refund_total(sale) == refund
