"""Runs `data buy`: prints what it buys, then what it has received and paid, and why it ended."""

import asyncio

from ledger_core import (
    CheckFailedError,
    RefusedError,
    TanglewayError,
    UnavailableError,
)
from tangleway.extras.channels.agents import ReaderAgent, ReaderSettings
from tangleway.extras.channels.gaps import messages_text
from tangleway.extras.channels.running.connections import check_login
from tangleway.extras.channels.running.terminal import CommandStop, print_notice
from tangleway.negotiation import Cause, DialogueEnd, DialogueState, StopReason
from tangleway.runtime import open_runtime, run_until_first_done

LEAVE_S = 15.0
"""How long a buyer that is stopped waits for the end of its purchase. [s]"""


async def run_buyer(settings: ReaderSettings, *, json: bool) -> int:
    """Buy until all messages have arrived, or until a stop; return the exit code.

    Raises:
        TanglewayError: The purchase has ended early.
    """
    stop = CommandStop()
    agent: ReaderAgent | None = None

    async def buy() -> None:
        nonlocal agent
        await check_login(settings.broker)
        async with open_runtime(settings, role="reader") as runtime:
            agent = ReaderAgent(settings, runtime, lambda each: stop.print_message(each, json=json))
            memory = await agent.run()
        lost = memory.bill.usage.messages - agent.received
        unreceived = f"; {lost} more were sent, but did not arrive" if lost > 0 else ""
        paid = runtime.currency.format_sum(memory.paid - memory.credited)
        print_notice(f"{messages_text(agent.received)} for {paid}{unreceived}")
        if debt := min(memory.owed, memory.paid - memory.credited):
            earlier = runtime.currency.format_sum(debt)
            print_notice(f"that includes {earlier} that an earlier purchase has left unpaid")
        if not stop.event.is_set() and (error := _early_end(memory, agent, settings)):
            raise error

    async def end_purchase() -> None:
        await stop.watch_output()
        if agent is not None and await agent.stop():
            await asyncio.sleep(LEAVE_S)
            print_notice("the seller has not confirmed the end: the next purchase completes it")

    with stop.on_signals():
        await run_until_first_done(buy(), end_purchase())
    return stop.exit_code(0)


def _early_end(
    memory: DialogueState, agent: ReaderAgent, settings: ReaderSettings
) -> TanglewayError | None:
    """Return the error of a purchase that has ended before its messages or its time were over."""
    if agent.conviction:
        return CheckFailedError(f"the publisher has cheated: {agent.conviction}")
    if memory.cause is Cause.NO_MONEY or memory.stopped is StopReason.CREDIT:
        return RefusedError(
            f"this account lacks the money for {messages_text(settings.messages)}: pay into"
            " it, or buy fewer"
        )
    is_complete = agent.billed >= settings.messages or memory.stopped is StopReason.TIME
    if is_complete and memory.end is DialogueEnd.SETTLED:
        return None
    # A seller that has crashed ends the purchase because it has lost its count.
    if memory.stopped in {StopReason.SELLER, StopReason.RESTART, StopReason.METER}:
        return UnavailableError("the seller was stopped or restarted: buy the rest again")
    if is_complete or memory.stopped is StopReason.UNPAID:
        return RefusedError(f"the purchase was not settled: {memory.reason}")
    reason = memory.reason or "the seller has ended it"
    return UnavailableError(f"the purchase has ended early ({reason}): buy the rest again")
