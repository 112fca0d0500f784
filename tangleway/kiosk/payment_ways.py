"""Finds how visitors have paid the sales that have no receipt, or none yet."""

from collections.abc import Collection
from pathlib import Path

from sqlalchemy import select

from tangleway.kiosk.bank.records import stored_bank_payments
from tangleway.kiosk.members.charge_table import members_by_dialogue
from tangleway.kiosk.sales.sale_store import SaleStatement, read_stored
from tangleway.kiosk.sales.sale_tables import PARTS, SALES
from tangleway.kiosk.sales.saved_sales import BANK_PAYER, MEMBER_PAYER
from tangleway.records.listed_sales import PaymentWay
from tangleway.runtime import JournalReader

_PAYERS_BY_DIALOGUE = SaleStatement(
    select(SALES.c.dialogue, SALES.c.payer).union_all(
        select(PARTS.c.dialogue, SALES.c.payer).join(SALES, SALES.c.number == PARTS.c.sale)
    )
)


def payment_ways(journal: Path, dialogues: Collection[str]) -> dict[str, PaymentWay]:
    """Return the way to pay for each of some dialogues in which a kiosk has bought.

    Raises:
        JournalUnavailableError: The kiosk's journal cannot be read.
        JournalDamagedError: It is damaged.
    """
    with JournalReader(journal) as reader:
        ways = dict.fromkeys(reader.dialogues(), PaymentWay.PREPAID_CARD)
        payers = read_stored(reader, _PAYERS_BY_DIALOGUE)
    ways |= dict.fromkeys(members_by_dialogue(journal), PaymentWay.MEMBER)
    for payment in stored_bank_payments(journal.parent):
        ways |= dict.fromkeys(payment.dialogues, PaymentWay.BANK_CARD)

    ways |= {dialogue: _way_of(payer) for dialogue, payer in payers}
    return {each: ways[each] for each in dialogues if each in ways}


def _way_of(payer: str) -> PaymentWay:
    if payer.startswith(MEMBER_PAYER):
        return PaymentWay.MEMBER
    return PaymentWay.BANK_CARD if payer.startswith(BANK_PAYER) else PaymentWay.PREPAID_CARD
