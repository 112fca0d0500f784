"""Waits until the node is online again, so that an outage does not make a car skip a step."""

from collections.abc import Awaitable, Callable
from typing import TypeVar

from ledger_core import UnavailableError
from ledger_core.units import US_PER_S
from tangleway.runtime import LedgerUnavailableError, Runtime

NODE_OUTAGE_S = 3_600.0
"""How long a car waits for the node before it skips a step. [real s]"""

NODE_ANSWERS_S = 2.0
"""How long the node may take to return the balance before it counts as offline: offers are not
valid much longer. [real s]"""


_AnswerT = TypeVar("_AnswerT")


async def is_node_offline(runtime: Runtime) -> bool:
    """Return whether the node fails to answer the car now."""
    try:
        async with runtime.clock.timeout(NODE_ANSWERS_S):
            await runtime.wallet.balance()
    except (TimeoutError, UnavailableError):
        return True
    return False


async def outlast_outage(runtime: Runtime, question: Callable[[], Awaitable[_AnswerT]]) -> _AnswerT:
    """Repeat a request until the node has answered.

    Args:
        question: Sends the request to the node; one attempt may take half a minute.

    Raises:
        LedgerUnavailableError: The node was offline for longer than NODE_OUTAGE_S.
    """
    began_us = runtime.clock.now_us()
    is_logged = False
    while True:
        try:
            return await question()
        except LedgerUnavailableError as error:
            if runtime.clock.now_us() - began_us >= NODE_OUTAGE_S * US_PER_S:
                raise
            if not is_logged:
                runtime.log.warning("the node is offline; the car waits for it", reason=str(error))
            is_logged = True
