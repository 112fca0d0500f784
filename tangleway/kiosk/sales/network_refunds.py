"""Finds the refunds of sales that a kiosk paid on a network's ledger, before it moved to its own.

Money goes back on the ledger on which it was paid. So these credit notes reach the kiosk's account
on the network, and the visitor gets the refund like any other.
"""

import dataclasses
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from msgspec.structs import replace

from ledger_core import ZERO, UnavailableError, id_of_record, parse_records
from ledger_core.units import US_PER_S
from tangleway.kiosk.sales.refunds import CHECK_S, SellerRefunds, watch_new_keys
from tangleway.node.client import LedgerClient
from tangleway.node.operators import NetworkFollower
from tangleway.runtime import Absent, DebtEntry, LedgerSettings, Proofs, Runtime, Wallet
from tangleway.runtime.journal.note_kinds import NoteKind

COLLECT_US = 10 * US_PER_S
"""How long one attempt to empty the account of a parking session may take. [µs]"""

EARLIER_REFUNDS_NOTE = NoteKind("kiosk refunds on {}/", int)


def earlier_refunds_note(network_number: int) -> NoteKind[int]:
    """Return the journal prefix for the search positions on a ledger that the kiosk has left."""
    return EARLIER_REFUNDS_NOTE.of(network_number)


@asynccontextmanager
async def on_network(own: Runtime, node: LedgerSettings) -> AsyncIterator[Runtime]:
    """Wait for the network's node, and yield the kiosk's runtime for that ledger."""
    assert node.policy_file is not None, "a joined site has its network's policy"
    follower = NetworkFollower(Path(node.policy_file))
    client = LedgerClient(
        node.endpoint, node_key=bytes.fromhex(node.node_key), key_pair=own.key_pair
    )
    async with client, follower.leading(client):
        while True:
            with suppress(UnavailableError):
                number = (await client.info()).network_number
                break
            await own.clock.sleep(CHECK_S)
        yield dataclasses.replace(
            own,
            own=own,
            network_number=number,
            ledger=client,
            wallet=Wallet(own.key_pair, client, clock=own.clock, network_number=number),
            proofs=Proofs(client, follower.policy, clock=own.clock, follower=follower),
        )


class NetworkRefunds(SellerRefunds):
    """Enters the network's credit notes as debts, which the kiosk's `SellerRefunds` pass on."""

    @property
    def _position_note(self) -> NoteKind[int]:
        return earlier_refunds_note(self._runtime.network_number)

    async def _find_and_pass_on(self) -> None:
        await watch_new_keys(self._runtime, prefix=self._position_note)
        await self._find_all()

    async def _save_debt(self, debt: DebtEntry) -> None:
        """Collect a refund in the kiosk's account on the network, and then save it as a debt.

        The `SellerRefunds` that pay the visitor only use the kiosk's own ledger, so they cannot
        collect it.
        """
        runtime = self._runtime
        if isinstance(await runtime.proofs.find_receipt(id_of_record(debt.record)), Absent):
            raise UnavailableError("the network's node has lost the seller's refund")

        payer = await self._accounts.buyer_of(parse_records(debt.record)[0]["target"].tobytes())
        stay = runtime.wallet.of(payer.runtime.wallet.key_pair)
        kiosk = runtime.wallet.public_key
        if stay.public_key != kiosk and (balance := await stay.balance()):
            deadline_us = runtime.clock.now_us() + COLLECT_US
            await stay.pay(kiosk, balance, digest=ZERO, deadline_us=deadline_us)
            if await stay.balance():
                raise UnavailableError("the refund is still in the account of its parking session")
        await self._debts.save(replace(debt, is_accepted=True))
