"""Checks that sellers get paid for vouchers that they held when the node went offline.

Checks:

- `paid_after_outages`: sellers got everything that was vouched for when the node went down.
"""

from collections.abc import Iterable

from ledger_core import format_amount
from scenarios.checks.discrepancies import short_id
from scenarios.checks.evidence import RunEvidence
from scenarios.checks.invariants import Finding, finding_of
from scenarios.simulation.agent_process import AgentProcess
from tangleway.negotiation import DialogueState, Role, Usage


class OutageWatch:
    """The sellers' vouchers at the start of each outage.

    Args:
        sellers: All sellers.
    """

    def __init__(self, sellers: Iterable[AgentProcess]) -> None:
        self._sellers = [seller for seller in sellers if seller.agent.is_honest]
        self._owed: dict[tuple[str, str], int] = {}

    async def begin(self) -> None:
        """Save the latest voucher (signed payment) of each open session.

        The node goes offline now.
        """
        for seller in self._sellers:
            for entry in await seller.journal.open_dialogues():
                memory = DialogueState.decode(entry.snapshot)
                if memory.role is not Role.SELLER or not memory.service.on_hold:
                    continue
                # A first slice is refunded if the site's own fault interrupts it.
                start = 0 if memory.terms is None else memory.terms.tariff.cost(Usage())
                if memory.vouched_amount > start:
                    self._owed[seller.name, entry.dialogue] = memory.vouched_amount

    def finding(self, evidence: RunEvidence) -> Finding:
        """Check that each voucher was paid."""
        paid = {
            (side.agent, side.dialogue): side.paid
            for side in evidence.told_by_honest.promised.sides
            if side.role is Role.SELLER and side.agent not in evidence.absent
        }
        faults = [
            f"{agent} ({short_id(dialogue)}) was owed {format_amount(amount)} when the node went"
            f" offline, and got {format_amount(paid[agent, dialogue])}"
            for (agent, dialogue), amount in self._owed.items()
            if paid.get((agent, dialogue), amount) < amount
        ]
        return finding_of(
            "paid_after_outages",
            faults,
            f"{len(self._owed)} deliveries were in progress when the node went offline, and all"
            " were paid",
        )
