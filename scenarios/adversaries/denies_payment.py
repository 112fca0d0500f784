"""A toll gate that receives the toll, denies this, and stays closed.

The car trusts the ledger, not the gate. It must get a proof of its payment, and must not pay twice.
"""

import sys

import msgspec

from parking_agent import TollSettings
from parking_agent.drivers.simulated import SimulatedGate
from parking_agent.toll import TollAgent
from scenarios.adversaries.tampering import tampered
from tangleway.negotiation import Body, Envelope, Failure, ReceiptMessage
from tangleway.runtime import AgentKind, Runtime

WORDS = "you have not paid"
"""The gate's answer after a payment."""


class ShutGate(SimulatedGate):
    """A barrier that never opens, and does not report it."""

    async def pulse_open(self, seconds: float) -> None:
        """Do nothing, so that the barrier stays closed.

        Args:
            seconds: Ignored. [simulated s]
        """


def _deny(envelope: Envelope) -> Body:
    """Deny the payment instead of sending a receipt."""
    return Failure(reason=WORDS) if isinstance(envelope.body, ReceiptMessage) else envelope.body


def denier(settings: TollSettings, runtime: Runtime) -> TollAgent:
    """Return a gate that takes the toll, stays closed, and claims that the car has not paid."""
    barrier = msgspec.structs.replace(settings.gate, driver=f"{ShutGate.__module__}:ShutGate")
    shut = msgspec.structs.replace(settings, gate=barrier)
    return TollAgent(shut, tampered(runtime, _deny))


KIND = AgentKind(role="toll", settings_type=TollSettings, agent_type=denier)

if __name__ == "__main__":
    sys.exit(KIND.run())
