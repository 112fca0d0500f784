"""Records the state of a kiosk and of Stripe at each stage of a payment by bank card.

Copy this file and `debts.py` into a release's source, and run
`python -m tests.released.bank_payments FILE` there. Each case stops as if all agents were killed.
"""

import asyncio
import json
import sys
import tempfile
from pathlib import Path
from unittest.mock import patch

from charger_agent.drivers.simulated import SimulatedCharger
from tests.released.debts import KilledError, kill
from tests.support.kiosk.bank_card_town import MILL, open_street

STAGES = ("page open", "authorised", "charging", "not captured", "ended")


async def go_until(stage, street, visitor):
    await visitor.choose_bank()
    if stage == "page open":
        return
    await visitor.pay()
    await visitor.until("Plug in now")
    if stage == "authorised":
        return
    await street.plug()
    await street.until_cost(60)
    await visitor.until("kWh")
    if stage == "charging":
        return
    street.stripe.is_offline = stage == "not captured"
    await visitor.tap("Stop")
    await visitor.until("The charge has ended" if street.stripe.is_offline else "Charge again")
    await street.until(lambda: street.town.receipts["kiosk"].kept)


async def left_at(stage):
    """Return the town at a stage, with Stripe's page and the state of the visitor's phone."""
    with tempfile.TemporaryDirectory() as folder:
        async with open_street(Path(folder), MILL) as street:
            visitor = await street.visitor()
            await go_until(stage, street, visitor)
            (page,), kept = street.stripe.sessions.values(), street.town.receipts["kiosk"].kept
            facts = {
                "page": {"id": page.id, "order": page.order, "paid_s": page.paid_s},
                "intent": page.intent,
                "money": await street.stripe.money(),
                "addresses": [street.settings.address, street.stripe.address],
                "cookies": {each.key: each.value for each in visitor._session.cookie_jar},
                "receipts": {name: content.decode() for name, content in kept.items()},
            }
            try:
                kill(street.town)
            except KilledError as killed:
                return killed.args[0] | facts


async def main(output):
    with patch.object(SimulatedCharger, "capabilities", frozenset()):
        left = {stage: await left_at(stage) for stage in STAGES}
    output.write_text("".join(json.dumps(each) + "\n" for each in left.items()), "utf-8")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
