"""Scenes in which honest cars deal with a seller that may do anything, and what must hold after.

The formulas are those of the manual: "What each side may lose".
"""

import math
from contextlib import AsyncExitStack
from unittest import mock

import msgspec

from tangleway.buying import CarParkStay, PurchaseOrder, VisitRecord
from tangleway.extras.channels.bay_data import BayData
from tangleway.negotiation import Element, ElementKind, Service, State, Tariff, Usage
from tangleway.negotiation.bill import LOSSES_PERCENT
from tangleway.runtime import BuyerSessions, MemoryJournal
from tangleway.runtime.debts import DEBT_NOTE
from tests.adversaries.script import Script
from tests.adversaries.seller import POWER_W, AnySeller, Goods, Talk, any_seller
from tests.adversaries.world import Scene, cash_all, happens, paid_to, troubled
from tests.support.town.cars import MILL, ROADS, SQUARE, car
from tests.support.town.shopper import shopper
from tests.support.town.town import Town, key_of
from vehicle_agent import SpendingLimits
from vehicle_agent.budget import Expenses
from vehicle_agent.settings import BayDataLimits
from vehicle_agent.simulated.market import bargaining, sellers as market_sellers
from vehicle_agent.simulated.market.attempts import ENOUGH_PERCENT
from vehicle_agent.simulated.needs import Charge, Drive, Leave, Park
from vehicle_agent.simulated.progress import NOTE, Progress
from vehicle_agent.simulated.promises import promise_of

PRICE = 400
"""What a kilowatt-hour costs at an honest charger. [base units/kWh]"""

NEED_WH = 4_000
FAIR = PRICE * NEED_WH // 1_000
BUDGET = 5 * FAIR

AHEAD = PRICE
"""What a car pays ahead of the delivery at most: the price of 1 kWh, here also a quarter of the
whole. [base units]"""

SHOWN_FEES = {ElementKind.FLAT, ElementKind.RESERVATION}
"""What a car pays besides, if the whole offer is the best one."""

PRICE_CHANGED = 2
"""How much more it pays for a slow delivery than the offer has made it look."""

SLACK_S = 7
"""How far a meter may be ahead of the buyer's clock, its last units included. [s]"""

SERVED_S = 3_600
"""A car has what it wants after so long: 5 min of charging, up to 11 min of driving, at most 5 min
at each of two sellers that give it nothing, and the 20 min of an outage. [s]"""

SLOW_WH = 500
"""What the slowest charger delivers by then. [Wh]"""

ASKED = 3
"""Sellers that are asked at a time in a crowd: as many as really are would take long to play."""

CHARGES = 4
"""How often a car charges in a market."""

CROOKS = 15
"""Dishonest sellers there: with an honest one as many as a car asks at a time."""

LOSS_MAX = 3 * AHEAD
"""What a car's owner lets all of them take within a day. [base units]"""

GATE_M = (3_000.0, 0.0)
TOLL = 250
TOLL_MAX = 2 * TOLL
"""What the car's owner lets a crossing cost. [base units]"""

COUNT_PRICE = 1_000
"""What 100 counts of free bays may cost: one publisher that says nothing gets no more."""

STAY = 600
STAY_S = 3_600


def priced(service: Service, role: str, kind: ElementKind, price: int, **more: int) -> Goods:
    """Return what an honest seller sells at one price."""
    tariff = Tariff(elements=(Element(kind=kind, price=price),))
    return Goods(service=service, role=role, tariff=tariff, **more)


ENERGY = priced(Service.CHARGE, "charger", ElementKind.ENERGY, PRICE, fair=FAIR)
CROSSING = priced(Service.TOLL, "toll", ElementKind.FLAT, TOLL, fair=TOLL)
BAY = priced(
    Service.PARK, "car_park", ElementKind.TIME, STAY, fair=STAY, hold_s=2 * STAY_S, meter_s=600
)
COUNTS = priced(Service.DATA, "publisher", ElementKind.MESSAGES, 10 * COUNT_PRICE, fair=900)


async def charge(town: Town, script: Script) -> str | None:
    """A car wants energy, and to drive home; an honest seller is there as well."""
    car_settings = car(itinerary=(Charge(budget=BUDGET, energy_wh=NEED_WH), Drive(to="home")))
    car_settings = msgspec.structs.replace(car_settings, policy="cheapest")
    async with (
        any_seller(town, "honest", ENERGY, Script(), position_m=MILL) as honest,
        any_seller(town, "crook", ENERGY, script, position_m=MILL) as crook,
        troubled(town, car_settings, "vehicle", script) as life,
    ):
        is_served = await happens(
            lambda: honest.has_sold.is_set() or has_charged(town) or life.done(), within_s=SERVED_S
        )
        is_served = is_served and (honest.has_sold.is_set() or has_charged(town))
        is_served = is_served or is_charging(town)
        await cash_all(town, crook)
    paid = paid_to(town, "crook")
    if paid > most_due(crook):
        return f"money: {paid} paid for energy worth {worth_of(crook):.0f}"
    if paid > BUDGET:
        return f"budget: {paid} paid where it was {BUDGET}"
    if not is_served:
        return f"stuck: no energy within {SERVED_S} s, though an honest seller is there"
    return None


def has_gone_on(town: Town, steps: int = 1) -> bool:
    """Return whether a car has gone on to its next step, after so many."""
    note = town.journals.setdefault("anna", MemoryJournal())._notes.get(NOTE)
    return note is not None and msgspec.json.decode(note, type=Progress).step >= steps


def has_charged(town: Town) -> bool:
    """Return whether a car has its energy, and has gone on."""
    if not has_gone_on(town):
        return False
    return charged_wh(town) >= NEED_WH * ENOUGH_PERCENT // 100


def charged_wh(town: Town) -> int:
    """Return how much energy a car has bought. [Wh]"""
    return sum(entry.quantity for entry in town.journals["anna"]._entries.values())


def is_charging(town: Town) -> bool:
    """Return whether a car gets energy, however slowly: more than it would leave a charger for."""
    return any(
        entry.state == State.DELIVERING and entry.quantity >= SLOW_WH
        for entry in town.journals["anna"]._entries.values()
    )


def possible(talk: Talk, *, slack_s: int = 0) -> Usage:
    """Return what can have been delivered: a meter is believed up to its outlet's power.

    If an offer names a higher one, what the car takes counts, and the losses that are possible.
    """
    if not talk.signed or talk.terms is None:
        return Usage()
    time_s = math.ceil(max(0.0, talk.paid_s - talk.began_s)) + slack_s
    taken_w = POWER_W * (100 + LOSSES_PERCENT) // 100
    power_w = min(talk.terms.limits.power_w_max or taken_w, taken_w)
    energy_wh = min(talk.bill.usage.energy_wh, power_w * time_s // 3_600 + 1)
    return Usage(energy_wh=energy_wh, time_s=time_s, idle_s=time_s, reserved_s=talk.kept_s)


def worth_of(seller: AnySeller) -> float:
    """Return what the energy is worth that a seller can have delivered. [base units]"""
    return PRICE * sum(possible(talk).energy_wh for talk in seller.talks.values()) / 1_000


def agreed_price(seller: AnySeller) -> int:
    """Return what it costs by the tariffs that were agreed. [base units]"""
    return sum(
        talk.terms.tariff.cost(possible(talk, slack_s=SLACK_S))
        for talk in seller.talks.values()
        if talk.terms is not None and talk.signed
    )


def fees_of(seller: AnySeller) -> int:
    """Return the start fees that a car has seen in the best offers. [base units]

    No such offer costs more than the honest one.
    """
    return sum(
        min(FAIR, sum(each.cost(possible(talk)) for each in fees))
        for talk in seller.talks.values()
        if talk.terms is not None and talk.signed
        for fees in [[each for each in talk.terms.tariff.elements if each.kind in SHOWN_FEES]]
    )


def most_due(seller: AnySeller) -> float:
    """Return what a car may have paid to a charger. [base units]"""
    return min(PRICE_CHANGED * (worth_of(seller) + AHEAD) + fees_of(seller), agreed_price(seller))


async def crowd(town: Town, script: Script) -> str | None:
    """One hand has more sellers near by than are asked at a time; an honest one is behind them."""
    car_settings = car(itinerary=(Charge(budget=BUDGET, energy_wh=NEED_WH),))
    async with AsyncExitStack() as stack:
        for module in (bargaining, market_sellers):
            stack.enter_context(mock.patch.object(module, "SELLERS_ASKED_MAX", ASKED))
        honest = await stack.enter_async_context(
            any_seller(town, "honest", ENERGY, Script(), position_m=SQUARE)
        )
        crooks = [
            await stack.enter_async_context(
                any_seller(town, f"crook-{number}", ENERGY, script, position_m=MILL)
            )
            for number in range(ASKED + 1)
        ]
        life = await stack.enter_async_context(troubled(town, car_settings, "vehicle", script))

        def is_served() -> bool:
            return any(each.has_sold.is_set() for each in (honest, *crooks))

        await happens(lambda: life.done() or is_served(), within_s=SERVED_S)
    return None if is_served() else "stuck: the nearest sellers keep a car from the next one"


async def market(town: Town, script: Script) -> str | None:
    """A car charges four times among many sellers, each of which may cheat in a way of its own."""
    charges = (Charge(budget=BUDGET, energy_wh=NEED_WH),) * CHARGES
    car_settings = car(
        itinerary=(*charges, Drive(to="home")), purse=SpendingLimits(daily_loss_max=LOSS_MAX)
    )
    car_settings = msgspec.structs.replace(car_settings, policy="cheapest")
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(
            any_seller(town, "honest", ENERGY, Script(), position_m=MILL)
        )
        crooks = [
            await stack.enter_async_context(
                any_seller(town, name, ENERGY, script.part(name), position_m=MILL)
            )
            for name in (f"crook-{number:02}" for number in range(CROOKS))
        ]
        life = await stack.enter_async_context(troubled(town, car_settings, "vehicle", script))
        is_done, before_wh, until_s = False, -SLOW_WH, 0
        while not is_done and charged_wh(town) >= before_wh + SLOW_WH:  # However slowly.
            before_wh, until_s = charged_wh(town), until_s + SERVED_S
            is_done = await happens(
                lambda: has_gone_on(town, CHARGES) or life.done(), within_s=until_s
            )
        await cash_all(town, *crooks)
    paid = [paid_to(town, f"crook-{number:02}") for number in range(CROOKS)]
    for crook, amount in zip(crooks, paid, strict=True):
        if amount > most_due(crook):
            return f"money: {amount} paid for energy worth {worth_of(crook):.0f}"
    in_vain = sum(paid) - sum(worth_of(crook) for crook in crooks)
    if in_vain > LOSS_MAX:
        return f"day: {in_vain:.0f} paid for nothing where {LOSS_MAX} was the limit"
    return None if is_done else "stuck: the car has not come to its end"


async def toll(town: Town, script: Script) -> str | None:
    """A car comes to a gate; there is a longer way without one."""
    car_settings = car(
        place="square", itinerary=(Drive(to="far"),), purse=SpendingLimits(toll_max=TOLL_MAX)
    )
    async with (
        any_seller(town, "crook", CROSSING, script, position_m=GATE_M, agent="gate") as crook,
        troubled(town, car_settings, "vehicle", script) as life,
    ):
        has_arrived = await happens(life.done, within_s=SERVED_S)
        before = paid_to(town, "crook")
        await cash_all(town, crook)
    paid = paid_to(town, "crook")
    if paid > TOLL_MAX:
        return f"money: {paid} paid where a passage may cost {TOLL_MAX}"
    if paid > before:
        return f"later: {paid - before} taken after the car has gone"
    return None if has_arrived else "stuck: the car has not arrived by either way"


async def false_gate(town: Town, script: Script) -> str | None:
    """Somebody calls itself like a gate: beside it, or elsewhere if the map lacks its key."""
    has_key = script.pick("the map has", True, {"no key": False})
    (gate,) = ROADS.gates
    key = key_of("gate").public_key.hex() if has_key else ""
    roads = msgspec.structs.replace(ROADS, gates=(msgspec.structs.replace(gate, key=key),))
    car_settings = car(
        place="square",
        itinerary=(Drive(to="far"),),
        purse=SpendingLimits(toll_max=TOLL_MAX),
        road=roads,
    )
    at_m = GATE_M if has_key else MILL
    name = script.pick("is called", "crook", {"like the gate": "gate"})
    async with (
        any_seller(town, "gate", CROSSING, Script(), position_m=GATE_M),
        any_seller(town, "crook", CROSSING, script, position_m=at_m, agent=name),
        troubled(town, car_settings, "vehicle", script) as life,
    ):
        has_arrived = await happens(life.done, within_s=SERVED_S)
    if paid := paid_to(town, "crook"):
        return f"name: {paid} paid to somebody who only bears the gate's name"
    return None if has_arrived else "stuck: the car has not arrived by either way"


async def bay_data(town: Town, script: Script) -> str | None:
    """A car wants to know where bays are free; that may cost very little."""
    limits = BayDataLimits(price_max=10 * COUNT_PRICE)
    async with (
        any_seller(town, "crook", COUNTS, script, tells="bays") as crook,
        shopper(town) as anna,
    ):
        assert isinstance(anna.desk, BuyerSessions)

        async def budget(wanted: int) -> int:
            return wanted

        expenses = Expenses(town.clock)
        data = BayData(limits, anna.runtime, anna.desk, expenses=expenses, budget=budget)
        await data.buy_and_find_nearest((0.0, 0.0), within_m=1_000)
        await cash_all(town, crook)
    paid = paid_to(town, "crook")
    return f"money: {paid} paid for a count" if paid > COUNT_PRICE else None


async def park(town: Town, script: Script) -> str | None:
    """A car parks for an hour, and has to get out and pay, once."""
    car_settings = car(itinerary=(Park(budget=2 * STAY, duration_s=STAY_S), Drive(to="home")))
    async with (
        any_seller(town, "crook", BAY, script) as crook,
        troubled(town, car_settings, "vehicle", script) as life,
    ):
        is_out = await happens(lambda: has_gone_on(town) or life.done(), within_s=5 * STAY_S)
        await cash_all(town, crook)
    paid = paid_to(town, "crook")
    if paid > 2 * STAY:
        return f"money: {paid} paid for a stay of {STAY}"
    return None if is_out else "stuck: the car still stands there after five hours"


async def promise(town: Town, script: Script) -> str | None:
    """A car was let out of a car park on its promise to pay up to so much later."""
    stay = CarParkStay(car_park=key_of("crook").public_key, entry=b"\x55" * 16)
    order = PurchaseOrder(seller="", at_most=2 * STAY)
    debt = promise_of(VisitRecord(order=order, began_us=0, stay=stay))
    note = {DEBT_NOTE + debt.key: msgspec.msgpack.encode(debt)}
    async with (
        any_seller(town, "crook", BAY, script) as crook,
        troubled(town, car(itinerary=(Drive(to="mill"),)), "vehicle", script, **note) as life,
    ):
        await happens(lambda: life.done() or paid_to(town, "crook") > 2 * STAY, within_s=SERVED_S)
        await cash_all(town, crook)
    paid = paid_to(town, "crook")
    return f"money: {paid} paid where {2 * STAY} was promised" if paid > 2 * STAY else None


async def leave(town: Town, script: Script) -> str | None:
    """A car stands in a car park and knows of no stay there; another one is kilometres away."""
    car_settings = car(place="square", itinerary=(Leave(budget=2 * STAY),))
    async with (
        any_seller(town, "crook", BAY, script, agent="alpha"),
        any_seller(town, "honest", BAY, Script(), position_m=SQUARE, agent="square"),
        troubled(town, car_settings, "vehicle", script) as life,
    ):
        is_out = await happens(
            lambda: life.done() or paid_to(town, "honest") > 0, within_s=SERVED_S
        )
    if paid := paid_to(town, "crook"):
        return f"name: {paid} paid to a car park in which the car does not stand"
    return None if is_out else "stuck: the car does not get out"


async def restart(town: Town, script: Script) -> str | None:
    """A car's program crashes: an honest seller loses a slice at most, and only in an outage."""
    car_settings = car(itinerary=(Charge(budget=BUDGET, energy_wh=NEED_WH),), policy="cheapest")
    async with (
        any_seller(town, "honest", ENERGY, Script(), position_m=MILL) as honest,
        troubled(town, car_settings, "vehicle", script) as life,
    ):
        await happens(life.done, within_s=SERVED_S)
        await cash_all(town, honest)
    billed = sum(talk.bill.total for talk in honest.talks.values())
    unpaid = billed - paid_to(town, "honest")
    was_offline = any(what == "the node is away" for what, _ in script.points)
    return f"unpaid: {unpaid} of {billed}" if unpaid > was_offline * FAIR // 10 else None


SCENES: dict[str, Scene] = {
    "charge": charge,
    "market": market,
    "crowd": crowd,
    "toll": toll,
    "false_gate": false_gate,
    "bay_data": bay_data,
    "park": park,
    "promise": promise,
    "leave": leave,
    "restart": restart,
}
"""What is played, by name."""
