"""The command `refund`: pays back a charge, once, to the account that has paid it.

If that account is a kiosk's, the kiosk passes the money on to its visitor's card.
"""

import re
from contextlib import suppress

from charger_agent.staff.messages import SiteCommand, SiteReply
from charger_agent.staff.running_site import RunningSite
from ledger_core import InputError, TanglewayError
from tangleway.runtime import Refunds
from tangleway.runtime.sessions.settlement.bank_refunds import refund_bank_payment
from tangleway.runtime.sessions.settlement.receipt_refunds import refund_receipt, refunded_for

ID_DIGITS_MIN = 6
"""The shortest start of a sale's id. The command line has turned a receipt's number into ids."""


async def refund(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Refund the receipt whose id, or ids, are the command's target."""
    refunds = Refunds(site.connected())
    ids = re.findall(r"[^\s,]+", command.target)
    if not ids or min(map(len, ids)) < ID_DIGITS_MIN:
        raise InputError("copy the receipt's id, which has 12 letters and digits, or its number")
    try:
        kiosk = command.kiosk or site.settings.kiosk_path
        done = await refund_bank_payment(refunds, ids, command.amount, kiosk=kiosk)
        text, facts = done or await refund_receipt(
            refunds, ids, command.amount, total=command.total
        )
    finally:
        await refunds.close()
    return SiteReply(text=text, facts=facts)


async def refunded_sum(site: RunningSite, receipt: str) -> int:
    """Return what staff have refunded for a sale; 0 if it is open or unknown. [base units]"""
    with suppress(TanglewayError):
        return await refunded_for(Refunds(site.connected()), receipt)
    return 0
