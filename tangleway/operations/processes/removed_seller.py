"""The process that stands in for a seller that was removed from a site while it had customers.

Only the seller's key can collect what is due and release the rest. This process ends each open
sale at its last reading, and refuses all requests with the reason. It connects to no device.
"""

import tangleway.basics.plain_structlog  # noqa: F401 (before anything imports structlog)

# isort: split

import sys
from collections.abc import Collection

from parking_agent import PARKED_NOTE
from tangleway.negotiation import (
    SERVICES,
    Cause,
    Cfp,
    Counter,
    DialogueState,
    Reading,
    Refusal,
    Service,
    Terms,
)
from tangleway.runtime import AgentKind, AgentSettings, BaseSeller, DriverSilentError, Runtime, sell
from tangleway.wallet import decode_address

REMOVED = "the operator has removed this seller"


class RemovedSettings(AgentSettings, kw_only=True, frozen=True):
    """The settings that a removed seller needs to end its sales."""

    service: Service
    kiosks: tuple[str, ...] = ()
    """The addresses of the site's kiosks, which issue their own receipts."""


class RemovedSeller(BaseSeller):
    """A seller whose sales have all lost their places."""

    def __init__(self, kiosks: Collection[bytes]) -> None:
        self._kiosks = kiosks

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        return Refusal(REMOVED, Cause.PLACE_CHANGED)

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        raise DriverSilentError(REMOVED)

    async def read(self, terms: Terms) -> Reading:
        raise DriverSilentError(REMOVED)

    def is_own_kiosk(self, account: bytes) -> bool:
        return account in self._kiosks

    def _is_displaced(self, dialogue: bytes) -> bool:
        return True


class RemovedAgent:
    """Ends the sales of a removed seller, and answers its customers until it is stopped."""

    def __init__(self, settings: RemovedSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime

    async def run(self) -> None:
        settings = self._settings
        journal = self._runtime.journal
        # A car park that comes back later must not bill these cars for the time in between.
        await journal.note_all(PARKED_NOTE.deleting(await journal.notes(PARKED_NOTE)))
        kiosks = {decode_address(each, network=settings.network) for each in settings.kiosks}
        seller = RemovedSeller(kiosks)
        await sell(self._runtime, seller, service=settings.service, position_m=None, details={})


def main(arguments: list[str]) -> int:
    """Run the seller whose service and settings file are given."""
    service, file = arguments
    role = SERVICES[Service(service)].seller
    kind = AgentKind(role=role, settings_type=RemovedSettings, agent_type=RemovedAgent)
    return kind.run(["--config", file])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
