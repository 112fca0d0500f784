"""Finds the reason that staff have given for a refund, among the commands in sellers' journals."""

from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

import msgspec

from charger_agent.staff.events import refund_commands
from ledger_core.units import US_PER_S
from tangleway.negotiation import Service
from tangleway.runtime import JournalReader

CLOCKS_DIFFER_US = 10 * US_PER_S
"""How much earlier than its command a refund may be dated by the node's clock. [µs]"""

ACCEPTED = ("were refunded", "the refund is saved", "will be refunded automatically")
"""How the outcome of an accepted refund is worded; journals have nothing but its sentence."""


def was_refused(outcome: str) -> bool:
    """Return whether a command has failed. An empty outcome is unknown, as after a crash."""
    return bool(outcome) and not any(each in outcome for each in ACCEPTED)


class _Command(NamedTuple):
    at_us: int
    target: str
    """The ids of a receipt's sessions, or their first digits."""
    reason: str
    outcome: str


class RefundReasons:
    """Reads the journals' commands when the first refund needs them. Its methods block."""

    def __init__(self, journals: Sequence[Path]) -> None:
        self._journals = journals

    def reason_for(self, sessions: Sequence[str], *, service: Service, paid_us: int) -> str:
        """Return the reason of the last command before a refund that was not refused."""
        commands = self._of_sites if service is Service.CHARGE else self._of_gates
        named = sorted(
            each
            for each in commands
            if each.at_us < paid_us + CLOCKS_DIFFER_US
            and any(it.startswith(tuple(each.target.lower().split())) for it in sessions)
        )
        named = [each for each in named if not was_refused(each.outcome)] or named
        before = [each for each in named if each.at_us <= paid_us]
        return next((each.reason for each in (*reversed(before), *named)), "")

    @cached_property
    def _of_sites(self) -> list[_Command]:
        commands = []
        for path in self._journals:
            with JournalReader(path) as journal:
                events = journal.read(refund_commands)
            commands += [_Command(it.at_us, it.target, it.reason, it.text) for it in events]
        return commands

    @cached_property
    def _of_gates(self) -> list[_Command]:
        from parking_agent.operator_commands import NotedOrder, Verb  # It loads slowly.
        from parking_agent.operator_console import ORDER_NOTE  # It loads slowly.

        commands = []
        for path in self._journals:
            with JournalReader(path) as journal:
                notes = journal.named_notes(ORDER_NOTE).values()
            orders = (msgspec.json.decode(each, type=NotedOrder) for each in notes)
            commands += [
                _Command(each.at_us, each.order.who, each.order.reason, each.outcome)
                for each in orders
                if each.order.verb is Verb.REFUND
            ]
        return commands
