"""The verb `wallet till`: compares a till's account with its unspent tokens."""

import asyncio
from typing import Annotated

import msgspec
import typer
from typer import Argument

from ledger_core import CheckFailedError, Currency, format_money, format_sum
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.cli.arguments.reader_option import Reader, reader_key
from tangleway.cli.wallet.commands import NodeEndpoint, NodeKey
from tangleway.extras.till import TillReserves, till_reserves
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.networks.addresses import NodeAddress, node_address, public_key

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway wallet till 3fa2… --node tcp://… --node-key …")
def till(
    key: Annotated[str, Argument(metavar="TILL_KEY", help="The till's public key.")],
    *,
    node: NodeEndpoint,
    node_key: NodeKey,
    reader: Reader = None,
    json: Json = False,
) -> None:
    """Check that a till can pay out all trip tokens it has sold.

    Uses only the ledger. The exit code is 6 if the account has too little. It cannot show whether
    the till's owner has signed trip tokens that nobody paid for.
    """
    server = node_address(node, node_key).asked_by(reader_key(reader))
    reserves = asyncio.run(_read_reserves(public_key(key, option="TILL_KEY"), server))
    if json:
        facts = {**msgspec.to_builtins(reserves), "out": reserves.out, "ok": reserves.is_enough}
        say_json({"schema": "tangleway.wallet.till/1", **facts})
    else:
        say(
            f"trip tokens sold     {format_sum(reserves.sold)}",
            f"returned             {format_sum(reserves.handed_in)}",
            f"in circulation       {format_sum(reserves.out)}",
            f"the till's account   {format_sum(reserves.balance)}",
        )
    if not reserves.is_enough:
        raise CheckFailedError(
            "this till cannot pay out all trip tokens:"
            f" {format_money(reserves.out - reserves.balance)} are missing, and its account"
            f" has paid {format_sum(reserves.spent)} for something else"
        )


async def _read_reserves(till: bytes, node: NodeAddress) -> TillReserves:
    async with LedgerClient(node.endpoint, node_key=node.key, key_pair=node.reader) as client:
        adopt_currency(Currency.announced((await client.info()).currency))
        return await till_reserves(client, till)
