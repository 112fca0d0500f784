"""What a running sale would cost its payer if it ended now, by the rules of its final bill."""

from tangleway.buying import cost_of
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.kiosk.sales.stopped_charges import cost_after_stop
from tangleway.negotiation import DialogueState
from tangleway.negotiation.exposure import cost_if_stopped


def cost_now(live: LiveSale, *, speed: float) -> int:
    """Return what Stop would cost now, rounded like the payment. [base units]"""
    sale = live.sale
    if sale.stage in {SaleStage.PAYING, SaleStage.ENDED}:
        return sale.paid
    cost = sum(
        sale.part(each.dialogue.hex()).payers_share(_agreement_cost(live, each, speed=speed))
        for each in live.purchases.agreements
    )
    return sale.rounded(cost if sale.reserved is None else min(cost, sale.reserved))


def _agreement_cost(live: LiveSale, agreement: DialogueState, *, speed: float) -> int:
    running = live.purchases.running
    if agreement.ended:
        cost = cost_of(agreement)
    elif running is not None and running.memory is agreement:
        cost = cost_if_stopped(agreement, running.shown_bill)
    else:
        cost = cost_if_stopped(agreement, agreement.bill)
    if stopped_us := live.stopped_us:
        cost -= cost_after_stop(agreement, stopped_us=stopped_us, speed=speed)
    return max(0, cost)
