"""A cheating buyer that changes its key repeatedly.

Each key has an account with little money and no history.
"""

import dataclasses
from collections.abc import AsyncIterator, Iterator

from ledger_core import ZERO, KeyPair
from scenarios.adversaries.stops_paying import TightWallet
from tangleway.buying import trip_account_group
from tangleway.runtime import MemoryJournal, Runtime

KEYS = 3
"""Number of keys that the cheating buyer uses. It signs no voucher with the first key, one with the
second, and two with the third."""

ANSWER_US = 30_000_000
"""How long the funding of an account may take. [real µs]"""


def keys_of(key_pair: KeyPair) -> Iterator[KeyPair]:
    """Yield the keys that a cheating agent uses.

    Args:
        key_pair: The agent's main key, from which the others are derived.
    """
    accounts = trip_account_group(key_pair)
    return (accounts.fresh_account(number) for number in range(1, KEYS + 1))


async def fund_runtimes(runtime: Runtime, funds: int) -> AsyncIterator[Runtime]:
    """Fund an account for each of the cheat's keys, and yield one runtime for each account.

    Args:
        runtime: The agent's connections, journal and clock.
        funds: Funds of each account. [base units]
    """
    clock = runtime.clock
    ledger = runtime.ledger
    for vouchers, key_pair in enumerate(keys_of(runtime.key_pair)):
        await runtime.wallet.pay(
            key_pair.public_key, funds, digest=ZERO, deadline_us=clock.now_us() + ANSWER_US
        )
        wallet = TightWallet(key_pair, ledger, clock=clock, network_number=runtime.network_number)
        wallet.vouchers = vouchers
        yield dataclasses.replace(
            runtime, key_pair=key_pair, wallet=wallet, journal=MemoryJournal()
        )
