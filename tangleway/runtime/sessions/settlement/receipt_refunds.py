"""Refunds a receipt once, however many sessions it covers."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from ledger_core import Currency, InputError, RefusedError
from tangleway.basics.commands import command_line
from tangleway.negotiation import DialogueState, unearned
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime.debts import DebtKind
from tangleway.runtime.errors import LedgerUnavailableError
from tangleway.runtime.journal.journal import Entry
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.settlement.refunds import Refunds

LEDGER_TIMEOUT_S = 10.0
"""How long staff wait for the ledger; after that, the refund is paid in the background. [s]"""


class _Part(NamedTuple):
    """One session of a receipt. A long stay and an interrupted charge have several."""

    entry: Entry
    cost: int
    """The payment without a returned advance. [base units]"""
    refunded: int
    """What staff have refunded, even if the ledger does not have it yet. [base units]"""


async def refund_receipt(
    refunds: Refunds, ids: Sequence[str], typed: str, *, total: int | None = None
) -> tuple[str, dict[str, Any]]:
    """Refund a receipt; return what was done as a sentence, and as data.

    Args:
        ids: The ids of its sessions, or their first digits.
        typed: The amount; empty for all.
        total: The receipt's sum, if known. Its sessions may also have paid an old debt, which is
            not the customer's. [base units]
    """
    runtime = refunds.runtime
    money = refunds.runtime.currency
    entries = {(entry := await refunds.find(each)).dialogue: entry for each in ids}
    parts = [await _part_of(runtime, each) for each in entries.values()]
    name = parts[-1].entry.dialogue[:RECEIPT_NUMBER_DIGITS]
    cost = sum(each.cost for each in parts)
    if total is not None and total < money.round(cost):
        cost = total
    amount = amount_to_refund(typed, cost, money)

    # If the site was killed between two parts, the same command refunds the others.
    shares = zip(parts, _split(amount, parts), strict=True)
    missing = [(part, share) for part, share in shares if share != part.refunded]
    if not missing or any(part.refunded for part, _ in missing):
        before = money.round(cost) - money.round(cost - sum(each.refunded for each in parts))
        raise RefusedError(
            f"receipt {name} already has a refund of {money.format_sum(before)}: each receipt can"
            " be refunded only once"
        )
    transactions = await _pay(refunds, missing)

    shown = money.round(cost) - money.round(cost - amount)
    return (
        f"{money.format_sum(shown)} of {money.format_sum(cost)} were refunded for receipt {name}",
        {
            "receipt": name,
            "amount": shown,
            "paid": money.round(cost),
            "currency": money.code,
            "transactions": transactions,
        },
    )


async def refunded_for(refunds: Refunds, typed_id: str) -> int:
    """Return what staff have refunded for a session that has ended. [base units]"""
    return (await _part_of(refunds.runtime, await refunds.find(typed_id))).refunded


async def _pay(refunds: Refunds, shares: list[tuple[_Part, int]]) -> list[str]:
    """Refund some parts, and return the ids of the transactions.

    Raises:
        LedgerUnavailableError: All refunds are saved, and the site pays them when its node answers.
    """
    transactions = list[str]()
    delay = None
    for part, share in shares:
        try:
            within_s = 0 if delay else LEDGER_TIMEOUT_S
            paid = await refunds.give_back(part.entry, share, within_s=within_s)
            transactions.append(paid.transaction.hex())
        except LedgerUnavailableError as error:
            delay = error
    if delay:
        raise LedgerUnavailableError(
            "the ledger's node does not answer: the refund is saved, and is paid when it does"
        ) from delay
    return transactions


async def _part_of(runtime: Runtime, entry: Entry) -> _Part:
    memory = DialogueState.decode(entry.snapshot)
    if not entry.ended:
        command = command_line("site", "stop", memory.terms.place if memory.terms else "OUTLET")
        raise RefusedError(f"this charge is not paid yet: stop it first with {command}")
    advance = unearned(memory)
    refunded = max(0, memory.credited - advance)
    debt = await runtime.debts.load(DebtKind.REFUND, entry.dialogue)
    if debt is not None and not refunded and (debt.details or not advance):
        refunded = debt.amount
    return _Part(entry, entry.paid - advance, refunded)


def amount_to_refund(typed: str, cost: int, money: Currency) -> int:
    """Return the amount on the ledger. The receipt's total means all, with its fraction of a cent.

    Raises:
        InputError: The text is no amount.
        RefusedError: Less was paid.
    """
    if not (total := money.round(cost)):
        raise RefusedError("nothing was paid for this sale, so nothing can be refunded")
    amount = money.parse(typed) if typed else total
    if not amount or amount != money.round(amount):
        raise InputError(f"{typed!r} cannot be refunded: write an amount like 1.50")
    if amount > total:
        raise RefusedError(f"only {money.format_sum(total)} were paid: refund that, or less")
    return cost if amount == total else amount


def _split(amount: int, parts: list[_Part]) -> list[int]:
    """Divide an amount so that each part is refunded in full before the next. [base units]"""
    before = [sum(each.cost for each in parts[:index]) for index in range(len(parts))]
    return [max(0, min(part.cost, amount - done)) for part, done in zip(parts, before, strict=True)]
