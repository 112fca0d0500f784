"""Records a town's ledger and journals while one of its agents owes money.

Run `PYTHONPATH=. python tests/released/debts.py FILE` in a release's source. Each case stops when
its debt exists, as if all agents were killed.
"""

import asyncio
import json
import sys
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import msgspec

from charger_agent import OutletSettings
from ledger_core import Kind, UnavailableError
from parking_agent.agent import ParkingAgent
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.negotiation import Needs, Service
from tangleway.runtime import Refunds
from tangleway.runtime.errors import DeviceFailedError
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.patience import beside
from tests.support.town.cars import SQUARE, car
from tests.support.town.shopper import shopper
from tests.support.town.shops import car_park, charger, gate, open_shop
from tests.support.town.till import open_till, token_store, trip
from tests.support.town.town import Town, key_of
from vehicle_agent import Park
from vehicle_agent.simulated.agent import VehicleAgent

FOREVER = 10**9

PARKER = car(place="square", itinerary=(Park(budget=20_000, duration_s=1_200),))
MILL = charger(outlets=(OutletSettings(name="left"),))


class KilledError(Exception):
    """Ends a case at once; its argument is the town's saved state."""


def tables_of(journal):
    """Return the statements that recreate an agent's own tables, which only newer releases have."""
    has_tables = hasattr(journal, "read_tables")
    return journal.read_tables(lambda file: "\n".join(file.iterdump())) if has_tables else ""


def kill(town):
    """End a case with the town's time, ledger and journals. Recovery needs no messages."""
    records = [(each.record.tobytes(), each.at_us) for each in town.ledger.records.values()]
    journals = {
        name: {
            "boots": journal._boots,
            "notes": journal._notes,
            "tables": tables_of(journal),
            "sessions": [
                (
                    entry,
                    list(journal._chunks[dialogue].values()),
                    list(journal._vouchers[dialogue].values()),
                )
                for dialogue, entry in journal._entries.items()
            ],
        }
        for name, journal in town.journals.items()
    }
    town = {"now_us": town.clock.now_us(), "records": records, "journals": journals}
    raise KilledError(msgspec.json.decode(msgspec.json.encode(town)))


def fail_at_transfer(town, name, *, is_accepted):
    """Let the node go offline at an account's next transfer, before or after accepting it."""
    submit = town.ledger.submit

    async def submit_or_fail(records):
        is_own = records[0]["issuer"].tobytes() == key_of(name).public_key
        if is_own and records[0]["kind"] == Kind.TRANSFER and not town.ledger.offline:
            if is_accepted:
                await submit(records)
            town.ledger.offline = FOREVER
        return await submit(records)

    town.ledger.submit = submit_or_fail


async def until(town, reached):
    while not reached():
        await town.clock.sleep(0.1)


async def kill_when_offline(town, work):
    """End a case one second after its node has gone offline during some work."""
    async with beside(work):
        await until(town, lambda: town.ledger.offline)
        await town.clock.sleep(1)
        kill(town)


async def pay_toll(anna):
    session = await anna.agree(Service.TOLL, Needs())
    await session.pay()
    await session.result()


async def ordered_refund(town, *, is_accepted):
    """If `is_accepted` is None, the node is offline before the refund is signed."""
    async with open_shop(town, gate()) as shop, shopper(town) as anna:
        await pay_toll(anna)
        await town.until_idle(shop.desk)
        fail_at_transfer(town, "gate", is_accepted=is_accepted)
        town.ledger.offline = FOREVER if is_accepted is None else 0
        refunds, (entry,) = Refunds(shop.runtime), await town.entries("gate")
        with suppress(UnavailableError):
            await refunds.give_back(entry, None, within_s=1)
        await refunds.close()
        kill(town)


async def jammed_gate(town, *, is_accepted):
    async def jam(*_):
        raise DeviceFailedError("the barrier is stuck")

    fail_at_transfer(town, "gate", is_accepted=is_accepted)
    async with open_shop(town, gate()) as shop, shopper(town) as anna:
        shop.backend.deliver = jam
        await kill_when_offline(town, pay_toll(anna))


async def token_sale(town, *, is_accepted):
    fail_at_transfer(town, "anna", is_accepted=is_accepted)
    async with open_till(town), token_store(town) as (tokens, anna):
        await kill_when_offline(town, tokens.buy(anna.wallet, 2))


async def payout(town, *, is_accepted):
    fail_at_transfer(town, "till", is_accepted=is_accepted)
    async with open_till(town), token_store(town) as (tokens, anna):
        await tokens.buy(anna.wallet, 2)
        await kill_when_offline(town, tokens.redeem(trip(1), 2))


@asynccontextmanager
async def open_car_park(town):
    """Run a car park that saves its parking sessions in its journal, and yield its seller."""
    settings = car_park(position_m=SQUARE)
    async with town.runtime(settings, "car_park") as runtime:
        agent = ParkingAgent(settings, runtime)
        async with beside(agent.run()):
            await town.clock.sleep(0.1)
            yield agent._backend


async def drive(town):
    async with town.runtime(PARKER, "vehicle") as runtime:
        await VehicleAgent(PARKER, runtime).run()


async def cars_promise(town, *, is_paying):
    """The car's agent was killed during its stay, and the node is offline when it leaves."""

    def has_promised():
        notes = town.journals["anna"]._notes
        return any(name.startswith(("owed_stay/", "debt/")) for name in notes)

    async with open_car_park(town):
        async with beside(drive(town)):
            await town.clock.sleep(10)
        await town.clock.sleep(60)
        town.ledger.offline = FOREVER
        async with beside(drive(town)):
            await until(town, has_promised)
            if is_paying:
                town.ledger.offline, town.ledger.lost_hold = 0, FOREVER
                await until(town, lambda: town.ledger.offline)
            await town.clock.sleep(1)
            kill(town)


async def kiosks_promise(town):
    async with open_car_park(town):
        async with town_kiosk(town, "square") as at:
            card = await at.card()
            number = (await at.park(card)).sale.number
            await town.clock.sleep(10)
        async with town_kiosk(town, "square") as at:
            while (sale := await at.kiosk.sale(number)).stage is not SaleStage.ENDED:
                await town.clock.sleep(0.1)
            await town.clock.sleep(60)
            town.ledger.offline = FOREVER
            leaving = await at.kiosk.begin("leaving", card, await at.kiosk.way_out(sale))
            await until(town, lambda: leaving.sale.stage is SaleStage.OWING)
            await town.clock.sleep(1)
            kill(town)


async def visitors_refund(town):
    """The kiosk has the car park's refund, but its payment service is offline."""

    async def fail(*_):
        raise UnavailableError("the payment service is offline")

    async with open_shop(town, car_park()) as shop, town_kiosk(town, "square") as at:
        live = await at.park(await at.card())
        await town.clock.sleep(5)
        live.stop()
        await live.is_over.wait()
        await town.until_idle(shop.desk)
        at.cards.refund, refunds = fail, Refunds(shop.runtime)
        (entry,) = [each for each in await town.entries("square") if each.paid]
        await refunds.give_back(entry, None, within_s=30)
        await town.clock.sleep(65)
        await refunds.close()
        kill(town)


CASES = {
    "refund unsigned": partial(ordered_refund, is_accepted=None),
    "refund signed": partial(ordered_refund, is_accepted=False),
    "refund accepted": partial(ordered_refund, is_accepted=True),
    "toll signed": partial(jammed_gate, is_accepted=False),
    "toll accepted": partial(jammed_gate, is_accepted=True),
    "token sale signed": partial(token_sale, is_accepted=False),
    "token sale accepted": partial(token_sale, is_accepted=True),
    "payout signed": partial(payout, is_accepted=False),
    "payout accepted": partial(payout, is_accepted=True),
    "promise signed": partial(cars_promise, is_paying=False),
    "promise being paid": partial(cars_promise, is_paying=True),
    "kiosk's promise": kiosks_promise,
    "visitor's refund": visitors_refund,
}


async def main(output):
    """Record all cases."""
    lines = []
    for name, case in CASES.items():
        town = Town()
        for each in ("anna", "gate", "mill", "square"):
            await town.grant(each)
        try:
            await town.play(case(town))
        except KilledError as killed:
            lines.append(json.dumps([name, *killed.args]))
    output.write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
