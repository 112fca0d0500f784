"""Keeps money in the account from which a site's kiosk pays its sellers.

Visitors pay the owner, and the kiosk pays the owner's sellers. On the site's own ledger, the
kiosk's money only circulates between the owner's accounts, so the treasury provides it. On a
foreign ledger the owner must buy it, and is warned in time.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

from ledger_core import SUPPLY_MAX, TanglewayError, UnavailableError, format_money
from tangleway.alerts.kinds.kiosk import KIOSK_MONEY_LOW
from tangleway.alerts.problem import Problem
from tangleway.buying import read_card
from tangleway.kiosk import KioskSettings
from tangleway.node import LedgerClient
from tangleway.operations.folders.network_folder import POLICY
from tangleway.operations.networks.addresses import NodeAddress
from tangleway.settings import read_key
from tangleway.wallet import Teller, encode_address

PURCHASES_FILLED = 10_000
"""For how many purchases of the highest price the treasury fills the account. Half of it, at which
the account is filled again, must still cover all prepaid cards."""

PURCHASES_WARNED = 10
"""Below this many purchases of the highest price, the owner is warned."""

BALANCE_INTERVAL_S = 60.0
"""Interval between two looks at the account. [s]"""

WARNING_INTERVAL_S = 6 * 3_600.0
"""Interval between two warnings while the account stays low. [s]"""


class KioskMoney:
    """The account of a site's kiosk.

    Args:
        treasury: The key that may fill it; None on a foreign ledger.
        warn: Shows a sentence to the owner.
    """

    def __init__(
        self, kiosk: KioskSettings, *, treasury: Path | None, warn: Callable[[str], None]
    ) -> None:
        self._card = read_card(kiosk.card)
        self._up_to = kiosk.up_to
        self._policy = None if treasury else Path(kiosk.data, POLICY)
        self._treasury = treasury
        self._warn = warn
        self._next_warning_s = 0.0
        self.problem: Problem | None = None
        """The latest warning, as long as the account is low."""

    async def keep(self) -> None:
        """Check the account regularly, until this is cancelled."""
        while True:
            await asyncio.sleep(BALANCE_INTERVAL_S)
            await self.check()

    async def check(self) -> None:
        """Fill the account if it needs that, or warn if it is low and cannot be filled."""
        card = self._card
        try:
            node = NodeAddress(card.node, bytes.fromhex(card.node_key), self._policy).current()
            async with LedgerClient(
                node.endpoint, node_key=node.key, key_pair=card.key_pair
            ) as client:
                balance = await self._filled(client)
        except UnavailableError:
            return  # The sellers report a ledger that is offline.
        except TanglewayError as error:
            self._warn(f"the kiosk's account cannot be filled: {error}")
            return

        now_s = asyncio.get_running_loop().time()
        if balance >= PURCHASES_WARNED * self._up_to:
            self._next_warning_s = 0.0
            self.problem = None
        elif now_s >= self._next_warning_s:
            self._next_warning_s = now_s + WARNING_INTERVAL_S
            address = encode_address(card.key_pair.public_key, network=card.network)
            self.problem = KIOSK_MONEY_LOW(
                balance=format_money(balance),
                amount=format_money(PURCHASES_WARNED * self._up_to),
                address=address,
            )
            self._warn(str(self.problem))

    async def _filled(self, client: LedgerClient) -> int:
        """Fill the account as far as the treasury can, and return its balance. [base units]"""
        account = self._card.key_pair.public_key
        balance = (await client.account(account)).balance
        full = min(PURCHASES_FILLED * self._up_to, SUPPLY_MAX // 10)
        if balance >= full // 2 or self._treasury is None or not self._treasury.exists():
            return balance

        treasury = read_key(self._treasury)
        client.prove(treasury)
        amount = min(full - balance, (await client.account(treasury.public_key)).balance)
        if amount:
            await Teller(client, network=self._card.network).pay(treasury, account, amount)
        return balance + amount
