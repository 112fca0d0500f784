"""Counts an idle fee while a buyer stalls its charge for long, for example by silence."""

from collections.abc import Awaitable, Callable

from tangleway.negotiation import Phase, SellerDialogue
from tangleway.runtime.clock import Clock
from tangleway.runtime.sessions.seller.interface import BaseSeller

STALL_FREE_S = 600
"""How long buyers may stall the charges of one car in all, before that counts as blocking: garages
lose their connection for minutes. [real s]"""

STALL_STEP_S = 30
"""The steps in which a stall is counted. [real s]"""


async def watch_stall(
    dialogue: SellerDialogue,
    seller: BaseSeller,
    *,
    clock: Clock,
    is_node_online: Callable[[], Awaitable[bool]],
) -> None:
    """Count the time as blocking in which the buyer lets no energy flow, after `STALL_FREE_S`.

    While the seller cannot reach its node, the silence may be its own, and costs nothing. Nor
    does the silence of its own kiosk, which no visitor can cause.
    """
    memory = dialogue.memory
    terms = dialogue.terms
    if seller.is_own_kiosk(memory.partner):
        return
    excused_s = 0  # The time that the buyer still has to come back after such an outage.
    while memory.phase is Phase.OPEN:
        before_wh = memory.bill.usage.energy_wh
        await clock.sleep(STALL_STEP_S)
        has_charged = memory.bill.usage.energy_wh > before_wh
        if has_charged or not seller.delivery_state(terms).is_stalled_by_buyer:
            excused_s = 0
        elif not await is_node_online():
            excused_s = STALL_FREE_S
        elif excused_s > 0:
            excused_s -= STALL_STEP_S
        elif await seller.add_stall(terms, STALL_STEP_S) > STALL_FREE_S:
            await seller.add_blocking(terms, round(STALL_STEP_S * clock.speed))
