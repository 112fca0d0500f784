"""Deals in a town that have come some way, and what is kept of them."""

import msgspec

from charger_agent.policy import Pricing
from tangleway.negotiation import Needs, Service, State, VerifiedSession, verify_session_receipt
from tangleway.runtime import BuyerSession
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE, ReceiptNote
from tests.support.town.memory_ledger import POLICY
from tests.support.town.shopper import Shopper
from tests.support.town.shops import ENERGY_PRICE, charger, tariff
from tests.support.town.town import Town

START = 500
"""What each session costs in addition to its energy. [base units]"""

MILL = charger(pricing=Pricing(tariff=tariff(energy=ENERGY_PRICE, flat=START)))
WANTED = Needs(energy_wh=8_000, power_w_max=22_000)


async def paid(anna: Shopper) -> BuyerSession:
    """Return a session under which a toll was paid."""
    session = await anna.agree(Service.TOLL, Needs())
    await session.pay()
    assert (await session.result()).state is State.SETTLED
    return session


async def kept(town: Town, name: str) -> VerifiedSession:
    """Wait, within a scenario, until an agent has its only receipt, and return what it proves."""
    while not town.receipts[name].kept:
        await town.clock.sleep(0.1)
    ((file, content),) = town.receipts[name].kept.items()
    found = verify_session_receipt(content, POLICY)
    assert file == f"{found.terms.dialogue.hex()}.json"
    return found


async def begin(anna: Shopper, *, goes_on: bool = True) -> BuyerSession:
    """Return a session that has charged for some minutes."""
    anna.desk.fee_max, anna.desk.goes_on = 10_000, goes_on
    session = await anna.agree(Service.CHARGE, WANTED)
    assert await session.begin(22_000)
    await anna.runtime.clock.sleep(200)
    return session


async def note(town: Town, name: str) -> ReceiptNote:
    """Return what an agent's journal says about its only receipt."""
    ((_, value),) = (await town.journals[name].notes(RECEIPT_NOTE)).items()
    return msgspec.json.decode(value, type=ReceiptNote)
