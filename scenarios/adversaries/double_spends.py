"""A car that spends the same money twice.

Before each HOLD, and each TRANSFER for a toll, it uses the same sequence number for a payment to an
accomplice. Then it claims that its hold was accepted, or presents the toll, as if nothing had
happened. It must not get anything for either: a seller looks up the hold, and a gate that is online
opens only when the ledger has accepted the toll.
"""

import sys
from hashlib import sha256

from ledger_core import ZERO, KeyPair, Kind, Records, Verdict, transfer
from scenarios.adversaries.tampering import with_wallet
from tangleway.runtime import AgentKind, AnswerLike, Runtime, Wallet
from vehicle_agent import VehicleSettings
from vehicle_agent.simulated.agent import VehicleAgent

ACCOMPLICE = b"tangleway accomplice\n"
"""The accomplice's key is derived from this text and the car's key."""

SHARE = 1
"""Amount of each payment to the accomplice: just enough to use up a sequence number. [base
units]"""

VALID_FOR_S = 300
"""How long a payment to the accomplice is valid. [s]"""


class FalseAcceptance:
    """The wallet's false answer to the car's own agent: the ledger has accepted the hold.

    The agent therefore continues the dialogue as if it could pay.
    """

    verdict = Verdict.ACCEPTED
    """Always accepted, although the ledger has refused the hold."""
    position = None
    """The record has no position on the ledger."""
    retry_after_s = None
    """The node does not ask for a retry."""


class TwoFacedWallet(Wallet):
    """A wallet that first uses each record's sequence number for a payment to an accomplice."""

    async def sign_transfer(
        self, *, target: bytes, amount: int, digest: bytes, valid_for_s: int
    ) -> Records:
        """Sign a payment whose sequence number has already been used."""
        record = await super().sign_transfer(
            target=target, amount=amount, digest=digest, valid_for_s=valid_for_s
        )
        await self._spend_again(record)
        return record

    async def submit(self, record: Records, *, deadline_us: int | None = None) -> AnswerLike:
        """Submit a record; for a hold, only pretend that the ledger has accepted it.

        The hold's sequence number is used for a payment to the accomplice first, so the ledger
        refuses the hold.
        """
        if int(record["kind"]) != Kind.HOLD:
            return await super().submit(record, deadline_us=deadline_us)
        await self._spend_again(record)
        await super().submit(record, deadline_us=deadline_us)
        return FalseAcceptance()

    async def _spend_again(self, record: Records) -> None:
        """Pay the accomplice with a second record that has the same sequence number as `record`."""
        key_pair = self.key_pair
        other = transfer(
            key_pair,
            network=int(record["network"]),
            parents=(record["parent_a"].tobytes(), record["parent_b"].tobytes()),
            target=accomplice(key_pair).public_key,
            amount=SHARE,
            sequence=int(record["sequence"]),
            issued_at=int(record["issued_at"]),
            valid_for=VALID_FOR_S,
            digest=ZERO,
        )
        await super().submit(other)


def accomplice(key_pair: KeyPair) -> KeyPair:
    """Return the key that receives a car's second payments."""
    return KeyPair.from_seed(sha256(ACCOMPLICE + key_pair.seed).digest())


def double_spender(settings: VehicleSettings, runtime: Runtime) -> VehicleAgent:
    """Return a car that spends its money twice."""
    return VehicleAgent(settings, with_wallet(runtime, TwoFacedWallet))


KIND = AgentKind(role="vehicle", settings_type=VehicleSettings, agent_type=double_spender)

if __name__ == "__main__":
    sys.exit(KIND.run())
