"""What a change means for a town's time limit, holds and treasury, simulated or live."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

from ledger_core.units import S_PER_DAY
from scenarios.run.cast import Cast
from scenarios.schema.change_table import ChangeTable
from scenarios.schema.document import NETWORK_SLACK_S, Scenario
from scenarios.schema.node_names import NODE
from scenarios.schema.roster import Agent
from tangleway.negotiation import SERVICES
from tangleway.wallet.funding import FundingClient, FundingError, Grant, fund

FUNDING_RETRY_S = 1.0
"""Pause before the treasury repeats a transfer that the node has not accepted. [s]"""

PAID_AT_ONCE = frozenset(each.seller for name, each in SERVICES.items() if not name.on_hold)
"""The roles of sellers that need no holds."""


def time_limit_after(change: ChangeTable, scenario: Scenario) -> float:
    """Return the usual time limit, also for an added car or after a failure. [real s]

    New values do not move the limit further, or a controller would keep an endless town alive.
    """
    limit_s = scenario.usual_limit_s
    if change.set is None:
        planned_s = change.add.planned_s if change.add is not None else 0
        ends_s = change.at_s + (change.for_s or 0) + planned_s + S_PER_DAY
        limit_s += ends_s / scenario.speed + NETWORK_SLACK_S
    return limit_s


def are_holds_outlasted(seller: Agent, whom: str, *, lasts_s: float, outage_s: float) -> bool:
    """Return whether a seller's holds may expire while a process is offline.

    Args:
        whom: The agent that fails, or the node.
        lasts_s: How long it is offline. [real s]
        outage_s: The longest outage that the seller's holds allow for. [real s]
    """
    is_affected = whom in (NODE, seller.name) and seller.kind.name not in PAID_AT_ONCE
    return is_affected and lasts_s > outage_s


class Treasury:
    """Funds the cars that join a town, after the wallets of its first agents."""

    def __init__(self, cast: Cast) -> None:
        self._cast = cast
        self._transfers = len(cast.account_holders)
        self._lock = asyncio.Lock()

    async def fund(
        self,
        cars: Iterable[Agent],
        client: FundingClient,
        *,
        balance: Callable[[bytes], Awaitable[int]],
        now_us: Callable[[], int],
    ) -> None:
        """Return when the cars have their funds.

        Args:
            balance: Returns an account's balance, as soon as the node serves.
            now_us: Returns the real time.
        """
        cast = self._cast
        grants = [Grant(cast.key(car).public_key, car.funds) for car in cars]
        async with self._lock:
            self._transfers += len(grants)
            # A repeated transfer has the same sequence number, so no car is funded twice.
            while left := [each for each in grants if not await balance(each.public_key)]:
                first = self._transfers - len(left)
                with suppress(FundingError):
                    await fund(client, cast.treasury, left, now_us=now_us(), first=first)
                    return
                await asyncio.sleep(FUNDING_RETRY_S)
