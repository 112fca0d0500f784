"""Finds the seller of a sale that staff want to refund, and sends it the command."""

from contextlib import suppress
from pathlib import Path
from typing import Any

from ledger_core import InputError, UnavailableError, currency_in_use
from tangleway.basics.terminal_lines import say
from tangleway.cli.arguments.options import SESSION_DIGITS_MIN
from tangleway.cli.gate_orders import reason_or_ask, send_and_print, send_order, sites_currency
from tangleway.cli.receipt.refundable import find_receipt, kiosk_to_ask, sessions_to_refund
from tangleway.cli.site.sending import act
from tangleway.negotiation import Service
from tangleway.operations.folders.network_currency import adopt_currency, settings_currency
from tangleway.operations.sites.finding import FoundSite, find_site, has_outlets
from tangleway.operations.sites.gates import FoundGate, find_gates, gate_selling, gates_at
from tangleway.runtime import JournalReader
from tangleway.runtime.accounts import ON_ACCOUNT, SaleDocument, receipt_id


def refund_sale(site: Path | None, receipt: str, *, amount: str, reason: str, json: bool) -> int:
    """Refund a charge, a parking session or a toll; print the result, and return the exit code."""
    path = site or Path()
    if not gates_at(path) or _is_charge(path, receipt):
        return _refund_charge(site, receipt, amount=amount, reason=reason, json=json)

    gate, sessions, issued = _sessions_named(receipt, path)
    who = " ".join(sessions)
    order: dict[str, Any] = {"verb": "refund", "who": who, "reason": reason_or_ask(reason)}
    order |= kiosk_to_ask(issued, path)
    if amount:
        adopt_currency(
            settings_currency(gate.settings_file)
            or sites_currency(send_order(gate, {"verb": "show"}))
        )
        order["amount"] = currency_in_use().parse(amount)
    return send_and_print([gate], order, json=json)


def _refund_charge(site: Path | None, receipt: str, *, amount: str, reason: str, json: bool) -> int:
    found = find_site(site)
    issued = _charges_receipt(found, receipt)
    file = found.settings_file
    code = act(
        site,
        "refund",
        target=" ".join(sessions_to_refund(issued, file)) if issued else receipt_id(receipt),
        amount=amount,
        total=issued.content.total if issued else None,
        reason=reason,
        json=json,
        **kiosk_to_ask(issued, file),
    )
    if issued is not None and issued.site and not (issued.payment_id or code or json):
        card = "member's bill" if issued.card == ON_ACCOUNT else "visitor's card"
        say(f"the kiosk passes that on to the {card}, and issues the credit note")
    return code


def _is_charge(path: Path, typed: str) -> bool:
    """Return whether a text at a site with barriers names a sale of its outlets."""
    if not has_outlets(path):
        return False
    found = find_site(path)
    try:
        issued = find_receipt(typed, near=[found.journal.parent, found.settings_file])
    except InputError:  # Digits may also be the start of a session's id.
        if not any(_has_session(each, typed) for each in gates_at(path)):
            raise
        return False
    if issued is None:
        return not any(_has_session(each, typed) for each in gates_at(path))
    return issued.content.service is Service.CHARGE


def _has_session(gate: FoundGate, typed: str) -> bool:
    """Return whether a seller's journal has a session whose id begins with a text."""
    name = receipt_id(typed)
    if len(name) >= SESSION_DIGITS_MIN and gate.journal.is_file():
        with suppress(UnavailableError), JournalReader(gate.journal) as journal:
            return any(each.startswith(name) for each in journal.dialogues())
    return False


def _sessions_named(typed: str, config: Path) -> tuple[FoundGate, list[str], SaleDocument | None]:
    """Return the seller, all sessions of the receipt that a text names, and that receipt.

    If the text names a single session, it is returned as it is.
    """
    gates = find_gates(config)
    near = [config, gates[0].socket.parent, *(each.journal.parent for each in gates)]
    try:
        issued = find_receipt(typed, near=near)
    except InputError:
        if len(typed) < SESSION_DIGITS_MIN or not typed.isdecimal():
            raise
        issued = None
    if issued is None:
        gate = next((each for each in gates[1:] if _has_session(each, typed)), gates[0])
        return gate, [typed], None
    if issued.content.service is Service.CHARGE:
        raise InputError(f"receipt {typed} is for a charge: name the charging site in --config")

    gate = gate_selling(config, issued.content.service)
    name = receipt_id(typed)
    is_session = len(name) >= SESSION_DIGITS_MIN and name != issued.content.number
    if is_session and any(each.startswith(name) for each in issued.sessions):
        return gate, [typed], issued
    return gate, sessions_to_refund(issued, config), issued


def parts_to_refund(site: FoundSite, name: str) -> list[str]:
    """Return the ids of all sales on a receipt: a charge that was interrupted has several.

    Raises:
        RefusedError: The kiosk could no longer pass the refund on to its visitor.
    """
    issued = _charges_receipt(site, name)
    return [name] if issued is None else sessions_to_refund(issued, site.settings_file)


def _charges_receipt(site: FoundSite, typed: str) -> SaleDocument | None:
    issued = find_receipt(typed, near=[site.journal.parent, site.settings_file])
    if issued is not None and issued.content.service is not Service.CHARGE:
        raise InputError(f"receipt {typed} is not for a charge: name its seller in --config")
    return issued
