"""Plays a drawn case, and returns where the product differs from its sign."""

import asyncio
import datetime as dt
import random
import re
from unittest.mock import patch

from babel import Locale
from msgspec.structs import asdict

from ledger_core import Currency
from parking_agent.car_parks.stay_prices import visitor_price
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.stay_sign import sign_of
from tangleway.negotiation.stay_totals import ROWS_MAX
from tests.ordinary.tariffs.counter import Counter, cents, pricing_of
from tests.ordinary.tariffs.judge import cents_in, due, page_faults
from tests.ordinary.tariffs.signs import DAY, HOUR, MINUTE, typed_in
from tests.visits import stage
from tests.visits.phone import Phone
from tests.visits.virtual_time import SkippingLoop, rarer, wait

ENGLISH = Wording(Locale("en"), Currency(code="EUR"))

BARRIERS_S = 90
"""A whole visit ends at least this far from a change of its price: barriers take some seconds."""

CARD_EUROS = 1_500


async def counter_faults(case):
    """Compare the sign with the phone, two kinds of bills, `gate prices` and a lost ticket."""
    sign, arrival = case.sign, case.arrival
    pricing = pricing_of(typed_in(sign))
    counter = Counter(pricing, arrival)
    terms = counter.offer(HOUR, is_open_ended=True)
    shown = sign_of(terms.tariff, ENGLISH, is_whole=not pricing.is_recurring)
    rows = [*shown.rows, *shown.all_rows] if shown else []
    words = (word for row in rows for word in f"{row.length} {row.total}".split())
    faults = page_faults(sign, arrival, " ".join(words))
    if shown and len(shown.rows) > ROWS_MAX:
        faults.append("the page is too long")

    right = due(sign, arrival, case.stay_s)
    part_s = random.Random(case.stay_s).choice((min(case.stay_s, 12 * DAY) // 4 + MINUTE, 5 * DAY))
    booked_s = min(case.stay_s, 12 * DAY)
    booked = await Counter(pricing, arrival).book(booked_s, part_s=min(part_s, 5 * DAY))
    results = {
        "a visitor's bill": (await counter.visit(terms, case.stay_s), right),
        "a car's bills": (booked, due(sign, arrival, booked_s)),
        "gate prices": (cents(visitor_price(pricing, arrival, stay_s=case.stay_s)), right),
        "a lost ticket": (_lost_ticket(pricing, arrival), _lost_ticket_due(sign, arrival)),
    }
    return faults + _differences(results)


def _lost_ticket(pricing, arrival):
    return cents(Counter(pricing, arrival).fee(stay=b"no ticket at all", has_no_ticket=True))


def _lost_ticket_due(sign, now):
    day_before = dt.datetime.fromtimestamp(now.timestamp() - DAY, now.tzinfo)
    return sign.lost_ticket or due(sign, day_before, DAY)


def _differences(results):
    return [
        f"{name} is {seen / 100}, the sign says {right / 100}"
        for name, (seen, right) in results.items()
        if seen != right
    ]


def at_car_park(text, arrival, scenario):
    """Run `scenario(site)` at a car park with a kiosk, from a local time on; return its result."""
    pricing = pricing_of(text)
    results = []

    async def play(site):
        site.stack.enter_context(rarer(POLL_MAX_S=5.0))
        await site.car_park(has_sensors=False, pricing=asdict(pricing), settings={"slice_s": 300})
        await wait(arrival.timestamp() - site.clock.now_us() / 1e6)
        results.append(await scenario(site))

    begins_us = round(arrival.timestamp() - 2 * MINUTE) * 10**6
    with (
        patch.object(stage, "FRIDAY_18_US", begins_us),
        asyncio.Runner(loop_factory=SkippingLoop) as runner,
    ):
        runner.run(stage._play(play, "ocpp16"))
    return results[0]


def visit_faults(case):
    """Compare the sign with a visitor's page, card and receipt."""
    sign, arrival = case.sign, case.arrival
    stay_s = case.stay_s + BARRIERS_S
    while due(sign, arrival, stay_s - BARRIERS_S) != due(sign, arrival, stay_s + BARRIERS_S):
        stay_s += MINUTE
    right = due(sign, arrival, stay_s)

    async def visit(site):
        driver = await site.parker(euros=CARD_EUROS)
        driver.drive_up("entry")
        await driver.scan()
        faults = page_faults(sign, arrival, driver.phone.text)
        await driver.pay("park")
        driver.entered_s = await driver.get_through()
        await wait(stay_s - 25)
        driver.drive_up("exit")
        await driver.pay_for_exit()
        await driver.get_through()
        await wait(2 * MINUTE)

        card = await Phone(site).open(f"/card/{driver.code}")
        paid = CARD_EUROS * 100 - cents_in(re.search(r"holds \D?([\d,.]*\d)", card)[1])
        receipt = await _receipt_total(driver.phone) if paid else 0
        return faults + _differences({"the bill": (paid, right), "the receipt": (receipt, right)})

    return at_car_park(typed_in(sign), arrival, visit)


async def _receipt_total(phone):
    await phone.open()
    page = await phone.open(phone.link("Receipt"))
    return cents_in(re.search(r"Total ([\d,.]*\d)", page)[1])
