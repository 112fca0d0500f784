"""A car that settles its own hold with its first voucher, just before its purchase is complete.

The ledger checks who has signed a SETTLE, not who submits it. So the car can submit a small voucher
itself: the hold is closed, and the seller's higher voucher comes too late. The seller detects it,
stops, and has the proof. A node that only accepts vouchers from the payee refuses it: see "Who
hands a voucher in" in the protocol.
"""

import sys

from ledger_core import Records
from scenarios.adversaries.tampering import with_wallet
from tangleway.runtime import AgentKind, Runtime, Wallet
from vehicle_agent import VehicleSettings
from vehicle_agent.simulated.agent import VehicleAgent

VOUCHERS = 8
"""Number of signed vouchers after which the car settles its hold."""


class HastyWallet(Wallet):
    """A wallet that closes a hold with its first voucher, although later ones pay more."""

    _first: Records | None = None

    async def voucher(
        self,
        *,
        hold_id: bytes,
        amount: int,
        number: int,
        digest: bytes,
        valid_for_s: int,
        issued_at_us: int | None = None,
    ) -> Records:
        """Sign a voucher.

        After a few vouchers, submit the first one, which pays less than the later ones.
        """
        record = await super().voucher(
            hold_id=hold_id,
            amount=amount,
            number=number,
            digest=digest,
            valid_for_s=valid_for_s,
            issued_at_us=issued_at_us,
        )
        if number == 0:
            self._first = record
        if number == VOUCHERS and self._first is not None:
            await self.submit(self._first)
        return record


def early_settler(settings: VehicleSettings, runtime: Runtime) -> VehicleAgent:
    """Return a car that settles too early."""
    return VehicleAgent(settings, with_wallet(runtime, HastyWallet))


KIND = AgentKind(role="vehicle", settings_type=VehicleSettings, agent_type=early_settler)

if __name__ == "__main__":
    sys.exit(KIND.run())
