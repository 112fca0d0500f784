"""Connects the verbs of `wallet` to a node, and reports if that takes long."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager, nullcontext
from typing import Any, TypeVar

from ledger_core import KeyPair, currency_in_use
from tangleway.basics.terminal_lines import remark
from tangleway.node import LedgerClient
from tangleway.node.operators import NetworkFollower
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.networks.addresses import NodeAddress
from tangleway.runtime import ReceiptFolder
from tangleway.wallet import Payment, Teller

SILENCE_S = 2.0
"""How long a node may take to answer before the user is informed about the wait. [s]"""

_T = TypeVar("_T")


@asynccontextmanager
async def open_client(node: NodeAddress) -> AsyncIterator[LedgerClient]:
    """Look for a takeover, and yield a client of the node that orders the records now."""
    follower = None if node.policy_file is None else NetworkFollower(node.policy_file)
    policy = follower.policy if follower and follower.policy.validators else None
    async with (
        LedgerClient(
            node.endpoint, node_key=node.key, policy=policy, key_pair=node.reader
        ) as client,
        follower.leading(client) if follower else nullcontext(),
    ):
        if follower:
            await follower.look_now()
        yield client


def run_with_node(
    node: NodeAddress,
    network: str,
    work: Callable[[LedgerClient, Teller], Coroutine[Any, Any, _T]],
) -> _T:
    """Run a function with a connection to a node, and return its result.

    Afterwards, the command shows money in the node's currency.

    Args:
        network: Name of the network.
        work: The function; it receives a client of the node and a teller.

    Raises:
        UnavailableError: The node is offline.
    """

    async def connected() -> _T:
        wait = f"tangleway: waiting for the node at {node.endpoint} …"
        notice = asyncio.get_running_loop().call_later(SILENCE_S, remark, wait)
        async with open_client(node) as client:
            teller = Teller(client, network=network)
            try:
                await teller.network_number()
                notice.cancel()
                if node.receipts is not None:
                    ReceiptFolder(node.receipts).guard(client, network=network)
                    await client.require_final_record()
                return await work(client, teller)
            finally:
                adopt_currency(teller.currency)
                notice.cancel()

    return asyncio.run(connected())


async def pay_written(teller: Teller, payer: KeyPair, payee: bytes, *, amount: str) -> Payment:
    """Pay an amount as a person wrote it, unless it names another currency than the node does."""
    await teller.network_number()
    return await teller.pay(payer, payee, (teller.currency or currency_in_use()).parse(amount))
