"""A car that signs two vouchers, then no more, and continues to charge or park.

A seller must stop after one more slice at the latest, because it never delivers more than one
unpaid slice.
"""

import sys

from ledger_core import Records, UnavailableError
from scenarios.adversaries.tampering import with_wallet
from tangleway.runtime import AgentKind, Runtime, Wallet
from vehicle_agent import VehicleSettings
from vehicle_agent.simulated.agent import VehicleAgent

VOUCHERS = 2
"""Number of vouchers that the car signs before it stops paying."""


class TightWallet(Wallet):
    """A wallet that only signs the first vouchers of each hold."""

    vouchers = VOUCHERS
    """Number of vouchers that the wallet signs for each hold."""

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
        """Sign the voucher if fewer than `vouchers` were signed before. Otherwise refuse.

        Raises:
            UnavailableError: The wallet signs no further vouchers.
        """
        if number >= self.vouchers:
            raise UnavailableError("this wallet signs no further vouchers")
        return await super().voucher(
            hold_id=hold_id,
            amount=amount,
            number=number,
            digest=digest,
            valid_for_s=valid_for_s,
            issued_at_us=issued_at_us,
        )


def non_payer(settings: VehicleSettings, runtime: Runtime) -> VehicleAgent:
    """Return a car that stops paying."""
    return VehicleAgent(settings, with_wallet(runtime, TightWallet))


KIND = AgentKind(role="vehicle", settings_type=VehicleSettings, agent_type=non_payer)

if __name__ == "__main__":
    sys.exit(KIND.run())
