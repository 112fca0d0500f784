"""A car that sends its first voucher again in place of every later one.

A voucher only counts if it pays exactly the bill. So the seller must stop after one slice at the
latest, the small part that it delivers before it is paid.
"""

import sys

import msgspec

from scenarios.adversaries.tampering import tampered
from tangleway.negotiation import Body, Envelope, Voucher
from tangleway.runtime import AgentKind, Runtime
from vehicle_agent import VehicleSettings
from vehicle_agent.simulated.agent import VehicleAgent


class ReplaysVouchers(VehicleAgent):
    """A car that replaces each later voucher by its first one."""

    def __init__(self, settings: VehicleSettings, runtime: Runtime) -> None:
        self._first: dict[bytes, bytes] = {}
        super().__init__(settings, tampered(runtime, self._replace_by_first_voucher))

    def _replace_by_first_voucher(self, envelope: Envelope) -> Body:
        """Return the first voucher of a dialogue in place of each later one."""
        if not isinstance(envelope.body, Voucher):
            return envelope.body
        record = self._first.setdefault(envelope.dialogue, envelope.body.record)
        return msgspec.structs.replace(envelope.body, record=record)


KIND = AgentKind(role="vehicle", settings_type=VehicleSettings, agent_type=ReplaysVouchers)

if __name__ == "__main__":
    sys.exit(KIND.run())
