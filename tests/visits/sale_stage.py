"""Sites with hours, fees and bands, and what happens around the page of a visitor's sale."""

import datetime as dt

import msgspec

from ledger_core import TOKEN
from tangleway.kiosk import desk_socket
from tangleway.kiosk.desk import DeskAnswer, JoinCards
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.runtime.links import ask_agent_async
from tests.support.kiosk.refunded_stays import refund
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.visits.virtual_time import HOUR, MINUTE, rest, wait

START_FEE = '\n[[pricing.tariff.elements]]\nkind = "flat"\nprice = "0.50"\n'

BANDS = Tariff(
    elements=(
        Element(kind=ElementKind.FLAT, price=1_400_000, until_s=HOUR),
        Element(kind=ElementKind.FLAT, price=2_800_000, from_s=HOUR, until_s=2 * HOUR),
        Element(kind=ElementKind.FLAT, price=5_600_000, from_s=2 * HOUR),
    )
)


async def open_at(site, time, *, night=(22, 6), **more):
    """Open a site at a time in Berlin. A kWh costs 0.40, and 0.20 at night."""
    site.clock.offset_us += round(seconds_until(site, time) * 1e6)
    hours = f"hours = [{{ from_hour = {night[0]}, until_hour = {night[1]}, percent = 50 }}]"
    await site.charger(more=f'follows_clock = true\ntime_zone = "Europe/Berlin"\n{hours}', **more)


def seconds_until(site, time):
    time = time if "T" in time else f"2027-01-16T{time}+01:00"
    return dt.datetime.fromisoformat(time).timestamp() - site.clock.now_us() / 1e6


async def parked_at(site, *, minutes, euros=100, **pricing):
    """Open a car park with some changes of its pricing; return a driver who has parked there."""
    await site.car_park(pricing=pricing)
    parker = await site.parker(euros=euros)
    await parker.enter()
    await rest(minutes * MINUTE)
    return parker


async def until_state(phone, state, *, within_s=MINUTE):
    """Reload a page until it has a state."""
    for _ in range(within_s // 2):
        await phone.open()
        if phone.state == state:
            return
        await wait(2)
    raise AssertionError(f"not {state}, but {phone.state}: {phone.text}")


async def add_to_card(site, code, *, euros):
    """Have staff move a new card's money onto a card."""
    request = JoinCards(card=await new_card(site.kiosk, euros * TOKEN), into=code)
    question = msgspec.json.encode(request)
    answer = await ask_agent_async(desk_socket(site.kiosk), question, within_s=10)
    assert not msgspec.json.decode(answer, type=DeskAnswer).error


async def refund_sale(site, *, euros):
    """Have staff refund a part of the site's only sale."""
    await refund(site.town, site.runtime, round(euros * TOKEN), seller=site.name)
    await wait(2 * MINUTE)
