"""Sends the staff's commands to the car park or the toll gate that they concern."""

import os
import sys
from collections.abc import Sequence
from typing import Any

from ledger_core import Currency, InputError, UnavailableError
from parking_agent import TollSettings
from parking_agent.operator_commands import Reply, send_command
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import user_name
from tangleway.operations.sites.gates import FoundGate

TOLL_BARRIER = "gate"


def send_order(gate: FoundGate, fields: dict[str, Any]) -> Reply:
    """Send a command to a seller, and return its answer.

    Raises:
        InputError: The command is invalid.
        UnavailableError: The seller does not answer.
    """
    return send_command(gate.socket, {"by": user_name(os.environ), **fields})


def send_to_each(
    gates: Sequence[FoundGate], fields: dict[str, Any], *, has_others: bool = False
) -> list[Reply]:
    """Return the answers of some sellers. One that is offline keeps the command from no other.

    Args:
        has_others: Whether the caller has further answers, so that not even an only seller raises.
    """
    if len(gates) == 1 and not has_others:
        return [send_order(gates[0], fields)]
    replies = []
    for gate in gates:
        try:
            replies.append(send_order(gate, fields))
        except UnavailableError as error:
            replies.append(Reply(text=str(error), exit_code=error.exit_code))
    return replies


def send_and_print(gates: Sequence[FoundGate], fields: dict[str, Any], *, json: bool) -> int:
    """Send a command to some sellers, print the results, and return the worst exit code."""
    replies = send_to_each(gates, fields)
    for gate, reply in zip(gates, replies, strict=True):
        text = reply.text if len(gates) == 1 else f"{gate.name}: {reply.text}"
        if reply.exit_code:
            remark(f"tangleway: {text}")
        elif not json:
            say(text)
    exit_code = max(each.exit_code for each in replies)
    if json and not exit_code:
        say_json(joined_facts(gates, [{"text": each.text, **each.facts} for each in replies]))
    return exit_code


def joined_facts(gates: Sequence[FoundGate], facts: list[dict[str, object]]) -> dict[str, object]:
    """Return the first seller's facts, with those of a further one under the name of its table."""
    further: dict[str, object] = {
        gate.part: each for gate, each in zip(gates[1:], facts[1:], strict=True)
    }
    return {**facts[0], **further}


def sites_currency(status: Reply) -> Currency:
    """Return the currency in a seller's answer to `show`."""
    return Currency.announced(status.facts.get("currency"))


def reason_or_ask(reason: str) -> str:
    """Return the reason for a command; on a terminal, ask for it if it is missing.

    Raises:
        InputError: There is no reason.
    """
    if not reason.strip() and sys.stdin.isatty():
        remark("Why? ", end="")
        reason = sys.stdin.readline()
    if not reason.strip():
        raise InputError("a reason is missing: add --reason TEXT")
    return reason.strip()


def owner_of(gates: Sequence[FoundGate], barrier: str) -> FoundGate:
    """Return the seller that has a barrier; for an unknown name, the first one."""
    for gate in gates:
        settings = gate.settings
        if isinstance(settings, TollSettings):
            names = {TOLL_BARRIER}
        else:
            names = {*settings.ways_in, *settings.ways_out}
        if barrier in names:
            return gate
    return gates[0]
