"""Refunds the tolls whose passes have expired, and ends the passes that staff have refunded."""

from contextlib import suppress

from ledger_core import TanglewayError
from parking_agent.gates.toll_lane import TollLane
from parking_agent.gates.toll_passes import PassStage, TollPass
from parking_agent.own_refunds import REFUND_EVERY_S, refund_if_ended
from tangleway.negotiation import DialogueState
from tangleway.runtime import Refunds, Runtime


async def refund_unused_tolls(lane: TollLane, runtime: Runtime) -> None:
    """Run until cancelled. A refund that fails, as from an empty account, is tried again."""
    refunds = Refunds(runtime)
    try:
        while True:
            await runtime.clock.sleep(REFUND_EVERY_S)
            for toll in lane.passes:
                with suppress(TanglewayError):
                    if await _is_refunded(toll, runtime) or await _refund(toll, refunds):
                        await lane.remove(toll.session)
    finally:
        await refunds.close()


async def _is_refunded(toll: TollPass, runtime: Runtime) -> bool:
    entry = await runtime.journal.session(toll.session.hex())
    return entry is not None and DialogueState.decode(entry.snapshot).credited > 0


async def _refund(toll: TollPass, refunds: Refunds) -> bool:
    is_due = toll.stage is PassStage.UNUSED
    return is_due and await refund_if_ended(refunds, toll.session, at_most=toll.amount)
