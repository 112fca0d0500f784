"""Records what a kiosk has saved, printed and sent to a phone, with and without running sales.

Copy this file and `debts.py` into a release's source, and run
`python -m tests.released.kiosks FILE` there. Each case stops as if all agents were killed.
"""

import asyncio
import json
import sys
import tempfile
from functools import partial
from pathlib import Path
from unittest.mock import patch

from ledger_core import UnavailableError
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.runtime.places.access import PlaceAccess
from tests.released.debts import KilledError, kill, open_car_park, until
from tests.support.kiosk.linked_cards import TAP, TWO, link, linked_ids
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import open_shop
from tests.support.town.town import GRANT, Town


def cable_since(town, plugged_us):
    """Plug a cable into each outlet during a `with` block."""
    return patch.object(
        PlaceAccess, "present_s", lambda *_: (town.clock.now_us() - plugged_us) // 1_000_000
    )


async def new_card(at, facts):
    facts["code"] = await at.cards.issue(GRANT)
    return await at.cards.find(facts["code"])


async def charge_by_id(at, readers, facts):
    ids = readers.ids
    await link(ids, readers, await new_card(at, facts))
    await readers.present(TAP)
    live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
    facts["sale"] = live.sale.number
    await live.is_charging.wait()
    return live


async def quiet_day(town, facts):
    """An RFID card has charged, two cards were joined, and an empty one was refused twice."""
    async with (
        open_shop(town, TWO),
        town_kiosk(town, "mill") as at,
    ):
        readers = CardReaders(at.kiosk, linked_ids(at))
        live = await charge_by_id(at, readers, facts)
        await town.clock.sleep(20)
        live.stop()
        await until(town, lambda: town.receipts["kiosk"].kept)
        await live.is_over.wait()
        facts["receipts"] = {k: v.decode() for k, v in town.receipts["kiosk"].kept.items()}

        facts["joined"] = await at.cards.issue(500)
        empty = await at.cards.find(facts["joined"])
        await at.cards.join(empty, into=live.sale.payer, by="staff")
        for number in range(2):
            shown = await at.kiosk.quote("mill", "right")
            await (await at.kiosk.begin(f"refused {number}", empty, shown)).is_over.wait()
            await town.clock.sleep(0.1)

        async with at.phones(Path(tempfile.gettempdir())) as settings, phone_of(settings) as phone:
            await phone.load(f"/card/{facts['code']}")
            await phone.tap(remember="on")
            facts["cookies"] = {each.key: each.value for each in phone.session.cookie_jar}
        kill(town)


async def charging(town, facts):
    """An RFID card's charge has run for longer than an unconfirmed one may."""
    async with (
        open_shop(town, TWO),
        town_kiosk(town, "mill") as at,
    ):
        readers = CardReaders(at.kiosk, linked_ids(at))
        await charge_by_id(at, readers, facts)
        await town.clock.sleep(150)
        kill(town)


async def interrupted(town, facts, *, stage):
    """A charge has reached a stage, and the payment service's answer is missing."""
    request = "reserve" if stage is SaleStage.RESERVING else "capture"
    async with open_shop(town, TWO), town_kiosk(town, "mill") as at:
        carry_out, done = getattr(at.cards, request), asyncio.Event()

        async def lose_answer(*words):
            if stage is SaleStage.RESERVING:
                await carry_out(*words)
            done.set()
            await town.clock.sleep(10)
            raise UnavailableError("the answer is lost")

        setattr(at.cards, request, lose_answer)
        card, facts["sale"] = await new_card(at, facts), "a"
        live = await at.kiosk.begin("a", card, await at.kiosk.quote("mill", "left"))
        if stage is SaleStage.PAYING:
            await live.is_charging.wait()
            live.stop()
        await done.wait()
        kill(town)


async def parked(town, facts, *, is_restarted):
    """A car is in a car park; after a restart of the kiosk, it has no running sale."""
    async with open_car_park(town):
        async with town_kiosk(town, "square") as at:
            facts["sale"] = (await at.park(await new_card(at, facts))).sale.number
            await town.clock.sleep(30)
            if not is_restarted:
                kill(town)
        async with town_kiosk(town, "square") as at:
            await until(town, lambda: at.kiosk.live(facts["sale"]) is None)
            kill(town)


CASES = {
    "quiet day": quiet_day,
    "charging": charging,
    "reserving": partial(interrupted, stage=SaleStage.RESERVING),
    "paying": partial(interrupted, stage=SaleStage.PAYING),
    "parked": partial(parked, is_restarted=False),
    "parked without a sale": partial(parked, is_restarted=True),
}


async def main(output):
    """Record all cases, each with the visitor's codes and links."""
    lines = []
    for name, case in CASES.items():
        town = Town(speed=1.0)
        facts = {"plugged_us": town.clock.now_us()}
        for each in ("mill", "square"):
            await town.grant(each)
        try:
            with cable_since(town, facts["plugged_us"]):
                await town.play(case(town, facts))
        except KilledError as killed:
            lines.append(json.dumps([name, killed.args[0] | facts]))
    output.write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
