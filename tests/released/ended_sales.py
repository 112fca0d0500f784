"""Records a kiosk with ended sales of each service, a refund, linked badges and a waiver.

Run `python -m tests.released.ended_sales FILE` with this file in a release's source. One prepaid
card pays for everything:

| sale | what happens |
|---|---|
| `charge` | A linked badge charges. The station is offline for long, so the rest is waived. |
| `entry`, `exit` | A car parks, and pays at the exit after a restart of the kiosk. |
| `toll` | A car crosses. |
| `refunded toll` | A car crosses, and staff refund half of its toll. |
"""

import asyncio
import json
import re
import sys
import tempfile
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import patch

from msgspec.structs import replace

from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.runtime import Refunds
from tests.ordinary.sites.one_driver import play
from tests.released import stations
from tests.released.debts import KilledError, kill, open_car_park, until
from tests.released.kiosks import cable_since
from tests.released.stations import Forecourt, in_virtual_time
from tests.released.stored import written
from tests.released.stored_town import town_of
from tests.support.kiosk.linked_cards import TAP, link, linked_ids
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import TOLL, gate, open_shop
from tests.support.town.town import GRANT, Town
from tests.visits.virtual_time import wait

SELLERS = ("mill", "square", "gate")

BADGES = (TAP, replace(TAP, token="04A1B2C3D4E5F6"))

OUTAGE_S = 1_200
"""Long enough for a doubtful gap."""


def kiosk_of(town):
    return town_kiosk(town, *SELLERS)


@asynccontextmanager
async def open_charger(court):
    """Run the stations, their site, and a kiosk for all sellers; yield the kiosk."""
    with patch.object(stations, "town_kiosk", lambda town, _: kiosk_of(town)):
        async with court.open() as at:
            yield at


async def refund(town, shop, dialogue, amount):
    refunds = Refunds(shop.runtime)
    (entry,) = [each for each in await town.entries("gate") if each.dialogue == dialogue]
    await refunds.give_back(entry, amount, within_s=30)
    await town.clock.sleep(65)
    await refunds.close()


async def pay_toll(at, shop, number, card):
    """Return the id of a new toll's session."""
    live = await at.kiosk.begin(number, card, await at.kiosk.quote("gate", ""))
    await live.is_over.wait()
    await at.town.until_idle(shop.desk)
    return [each for each in await at.town.entries("gate") if each.paid][-1].dialogue


async def charge_through_a_gap(court, at, card):
    """Return the number of a badge's ended charge."""
    readers = CardReaders(at.kiosk, linked_ids(at))
    for badge in BADGES:
        await link(readers.ids, readers, card, badge)
    await court.town.clock.sleep(10)
    with cable_since(court.town, court.town.clock.now_us()):
        await readers.present(TAP)
        await court.town.clock.sleep(10)
    live = at.kiosk.live(at.kiosk.sale_at("mill", "left").number)
    await court.town.clock.sleep(120)
    court.left.go_dark(OUTAGE_S)
    await court.town.clock.sleep(OUTAGE_S + 300)
    live.stop()
    await live.is_over.wait()
    assert live.sale.gap.waived_wh
    return live.sale.number


async def money_of(at, code):
    """Return what a card holds, and what its badges may still spend today."""
    ids = linked_ids(at)
    badges = [(await ids.payer_of(each.token))[1] for each in BADGES]
    return {"balance": await at.cards.balance(await at.cards.find(code)), "badges": badges}


@asynccontextmanager
async def restarted(left):
    """Yield the kiosk and the toll gate of a recorded town."""
    town = await town_of(left, Town(speed=1.0), outage_s=5)
    async with (
        town.playing(100_000, step_s=0.1),
        open_shop(town, gate()) as shop,
        kiosk_of(town) as at,
    ):
        yield at, shop


async def pages_of(left):
    """Return the sums of money on the card's page, and on each sale's page and receipt."""
    paths = [f"/sale/{it}{page}" for it in left["sales"].values() for page in ("", "/receipt")]
    with tempfile.TemporaryDirectory() as folder:
        for name, text in left["receipts"].items():
            Path(folder, name).write_text(text)
        async with (
            restarted(left) as (at, _),
            at.phones(Path(folder)) as settings,
            phone_of(settings) as phone,
        ):
            texts = {path: await phone.load(path) for path in (f"/card/{left['code']}", *paths)}
    return {path: re.findall(r"([\d.]+) tokens", text) for path, text in texts.items()}


async def trade():
    court = Forecourt("1.6, any profile")
    town = court.town
    for each in SELLERS:
        await town.grant(each)
    async with open_car_park(town), open_shop(town, gate()) as shop:
        async with open_charger(court) as at:
            await town.clock.sleep(60)
            code = await at.cards.issue(GRANT)
            card = await at.cards.find(code)
            sales = {"charge": await charge_through_a_gap(court, at, card)}
            sales["entry"] = (await at.park(card)).sale.number
            await town.clock.sleep(60)
        async with kiosk_of(town) as at:
            await until(town, lambda: at.kiosk.live(sales["entry"]) is None)
            await town.clock.sleep(120)
            shown = await at.kiosk.way_out(await at.kiosk.sale(sales["entry"]))
            await (await at.kiosk.begin("exit", card, shown)).is_over.wait()
            toll = await pay_toll(at, shop, "toll", card)
            await refund(town, shop, await pay_toll(at, shop, "refunded", card), TOLL // 2)
            sales |= {"exit": "exit", "toll": "toll", "refunded toll": "refunded"}
            receipts = {name: it.decode() for name, it in town.receipts["kiosk"].kept.items()}
            facts = {"code": code, "sales": sales, "toll": toll, "receipts": receipts}
            facts["money"] = await money_of(at, code)
            try:
                kill(town)
            except KilledError as killed:
                return killed.args[0] | facts
    return None


def journal_with_a_waiver():
    """Return a charger's journal, and the energy that it has given to its only payer."""
    left = {}

    async def steps(at):
        await at.start_charge()
        await at.trouble("link down", OUTAGE_S)
        await wait(300)
        await at.stop()
        await wait(120)
        events = (await at.staff_view()).events
        left["waived_wh"] = sum(it.energy_wh for it in events if it.kind == "unsold" and it.receipt)
        left["journal"] = written(at._file)

    play(steps, "own")
    return left


if __name__ == "__main__":
    cases = {"kiosk": in_virtual_time(trade()), "charger": journal_with_a_waiver()}
    cases["kiosk"]["pages"] = asyncio.run(pages_of(cases["kiosk"]))
    Path(sys.argv[1]).write_text("".join(json.dumps(each) + "\n" for each in cases.items()))
