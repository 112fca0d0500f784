"""Finds how visitors have paid the sales that have no receipt, or none yet."""

from collections.abc import Collection
from pathlib import Path

import msgspec

from tangleway.kiosk.bank.records import stored_bank_payments
from tangleway.kiosk.members.charge_table import members_by_dialogue
from tangleway.kiosk.sales.saved_sales import BANK_PAYER, MEMBER_PAYER, SALE_NOTE
from tangleway.records.listed_sales import PaymentWay
from tangleway.runtime import JournalDamagedError, JournalReader


class _Payer(msgspec.Struct):
    """The parts of a `VisitorSale` that link its payer to its dialogues."""

    payer: str
    dialogue: str = ""
    parts: dict[str, msgspec.Raw] = {}


def payment_ways(journal: Path, dialogues: Collection[str]) -> dict[str, PaymentWay]:
    """Return the way to pay for each of some dialogues in which a kiosk has bought.

    Raises:
        JournalUnavailableError: The kiosk's journal cannot be read.
        JournalDamagedError: It is damaged.
    """
    with JournalReader(journal) as reader:
        ways = dict.fromkeys(reader.dialogues(), PaymentWay.PREPAID_CARD)
        notes = reader.notes(SALE_NOTE)
    ways |= dict.fromkeys(members_by_dialogue(journal), PaymentWay.MEMBER)
    for payment in stored_bank_payments(journal.parent):
        ways |= dict.fromkeys(payment.dialogues, PaymentWay.BANK_CARD)

    try:
        sales = list(map(msgspec.json.Decoder(_Payer).decode, notes))
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise JournalDamagedError(
            "a sale in the kiosk's journal cannot be read: restore the journal"
        ) from error
    for sale in sales:
        ways |= dict.fromkeys((sale.dialogue, *sale.parts), _way_of(sale.payer))
    return {each: ways[each] for each in dialogues if each in ways}


def _way_of(payer: str) -> PaymentWay:
    if payer.startswith(MEMBER_PAYER):
        return PaymentWay.MEMBER
    return PaymentWay.BANK_CARD if payer.startswith(BANK_PAYER) else PaymentWay.PREPAID_CARD
