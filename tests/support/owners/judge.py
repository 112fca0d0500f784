"""Checks whether a procedure has harmed a customer of a `busy_site`, or its books.

Each check returns its findings as sentences. Bills are computed from the devices' meters and the
test's clock, with none of the product's code. `site.expected` names what was changed on purpose.
"""

import asyncio
import re
import time

from tests.support.owners.busy_site import CARD, CONNECTORS, KWH, PARKED_SECOND, TOLL
from tests.support.owners.terminal import COMMAND_POLL_S

ROUNDING = 0.04
"""How far a bill may be from the meter: both are rounded, and a watt-hour costs a cent. [euros]"""

FALSE_REASONS = re.compile("cable was pulled|You have stopped|unplugged|car is full", re.IGNORECASE)
"""What no page may say to a driver who has touched nothing."""

EXIT_BUTTONS = re.compile("I am at the exit|[Oo]pen the exit (?!without|by)|Show my parking")


async def harms_so_far(site):
    """Return the harm that shows while the customers stay: power, pages, stickers and alerts."""
    checks = (_check_charges, _check_closed_outlet, _check_alerts)
    found = await asyncio.gather(*(check(site) for check in checks))
    return [harm for each in found for harm in each] + await _check_stickers(site)


async def harms(site):
    """Let the customers leave and another one buy, and return all harm. This ends their sales."""
    found = await harms_so_far(site)
    due = {}
    for who, connector in CONNECTORS.items():
        await site.at("CP1", f"unplug {connector}")
        cost = (site.meter_wh("CP1", connector) - site.first_wh[who]) / 1000 * KWH
        due[who] = (cost, cost)
        if who in site.expected.ended:  # Its last reading may be before the last energy.
            due[who] = (0, 0) if site.expected.are_ended_free else (2 * ROUNDING, cost)
    leaving, buying = await asyncio.gather(_leave_car_park(site, due), _buy_later(site, due))
    if site.expected.is_restored:
        due |= {who: (0, due[who][1]) for who in (*CONNECTORS, "parker")}
    return [*found, *leaving, *buying, *await _check_books(site, due)]


async def _check_charges(site):
    found = []
    charging = [who for who in CONNECTORS if who not in site.expected.ended]

    async def are_shown():
        outlets = (await site.ask("site show")).get("outlets", ())
        return sum(each["state"] == "charging" for each in outlets) >= len(charging)

    if not await site.until(are_shown, every_s=COMMAND_POLL_S):
        found.append("staff do not see the charges")
    draws = await asyncio.gather(*(site.draws("CP1", CONNECTORS[who]) for who in charging))
    for who, has_power in zip(charging, draws, strict=True):
        if not has_power:
            found.append(f"the {who}'s car gets no power")

    wanted = "Stop" if "visitor" in charging else site.expected.reason
    if not await site.shows(site.visitor, wanted) or FALSE_REASONS.search(site.visitor.text):
        found.append(f"the visitor's page is wrong: {site.visitor}")
    return found


async def _check_closed_outlet(site):
    async def is_closed():
        outlets = (await site.ask("site show")).get("outlets", ())
        return {each["name"]: each["state"] for each in outlets}.get(site.closed_outlet) == "closed"

    if site.meter_wh("CP2", 2) != site.closed_wh:
        return ["the closed outlet has given power"]
    if "4" in site.expected.unavailable or await site.until(is_closed, every_s=COMMAND_POLL_S):
        return []
    return ["the closed outlet is open"]


async def _check_alerts(site):
    others = {}

    async def are_expected():
        others.clear()
        others.update(await site.alerts())
        for kind in site.expected.alerts:
            others.pop(kind, None)
        return not others

    await site.until(are_expected, every_s=COMMAND_POLL_S)
    return [f"there is an alert {kind}: {texts}" for kind, texts in others.items()]


async def _check_stickers(site):
    pages = {"3": "Charge for up to", "entry": "per hour|Park for up to", "toll": "toll"}
    found = []
    for sticker, text in pages.items():
        if sticker in site.expected.unavailable:
            continue
        if not await site.shows(site.later, text, sticker) or site.later.status != 200:
            found.append(f"the sticker {sticker} does not work: {site.later}")
    return found


async def _leave_car_park(site, due):
    """Scan the exit's sticker, pay and leave."""
    phone = site.parker
    due["parker"] = (0, 0)
    if site.entered_s is None:
        return []
    earliest_s, latest_s = site.entered_s
    if "parker" in site.expected.ended:
        due["parker"] = (0, (time.monotonic() - earliest_s) * PARKED_SECOND)
        is_told = await site.shows(phone, site.expected.parking_reason)
        return [] if is_told else [f"the parked driver's page is wrong: {phone}"]

    came_s = site.paid_exit_s or time.monotonic()
    before = site.passes("exit")
    site.lanes["exit"].drive_up("")
    await phone.load(site.stickers["exit"])

    async def is_out():
        if site.passes("exit") > before:
            return True
        await (phone.tap() if EXIT_BUTTONS.search(phone.text) else phone.load())
        return False

    has_left = await site.until(is_out)
    site.lanes["exit"].turn_back()
    parked_s = (came_s - latest_s - 1, time.monotonic() - earliest_s + 1)
    flat = site.expected.parking_bill
    due["parker"] = [each * PARKED_SECOND if flat is None else flat for each in parked_s]
    return [] if has_left else [f"the exit stays shut: {phone}"]


async def _buy_later(site, due):
    """Pay a toll and a charge with an old card, at the old stickers."""
    expected = site.expected
    found = []
    cost = site.tolls * TOLL - expected.refunded
    if "toll" not in expected.unavailable:
        if await site.drive(site.later, "gate"):
            cost += expected.toll
        else:
            found.append(f"the toll gate stays shut: {site.later}")
    if "3" not in expected.unavailable:
        before_wh = site.meter_wh("CP2", 1)
        await site.at("CP2", "plug 1")
        if not (await site.buy(site.later, "3") and await site.draws("CP2", 1)):
            found.append(f"a later car gets no power: {site.later}")
        await site.at("CP2", "unplug 1")
        cost += (site.meter_wh("CP2", 1) - before_wh) / 1000 * expected.kwh
    due["later"] = (cost, cost)
    return found


async def _check_books(site, due):
    found = []

    async def are_right():
        found[:] = await _wrong_books(site, due)
        return not found

    await site.until(are_right, every_s=COMMAND_POLL_S)
    return found


async def _wrong_books(site, due):
    """Return how cards, accounts and export differ from what the devices have delivered."""
    book = await site.ask("kiosk cards")
    cards = {each["number"]: each for each in book.get("cards", ())}
    found = [] if book.get("sum_holds") else ["the kiosk's sum does not hold"]
    paid = {"member": sum(float(each["to bill"]) for each in await site.export("--by member"))}
    for who in ("visitor", "parker", "later"):
        if (card := cards.get(getattr(site, who).number)) is None:
            return [f"the {who}'s card is unknown"]
        paid[who] = CARD - (card["balance"] + card["held"]) / 1e6
        if card["held"]:
            found.append(f"{card['held'] / 1e6:.2f} of the {who}'s money stay reserved")
    for who, amount in paid.items():
        least, most = due[who]
        if not least - ROUNDING <= amount <= most + ROUNDING:
            found.append(f"the {who} has paid {amount:.2f} for {least:.2f} to {most:.2f}")

    rows = await site.export()
    exported = sum(float(each["EUR"]) - float(each["given back"]) for each in rows)
    paid["others"] = site.expected.paid_by_others
    if abs(exported - sum(paid.values())) > ROUNDING:
        found.append(f"the export has {exported:.2f}, but customers paid {sum(paid.values()):.2f}")
    kept = () if site.expected.past_sales_change else site.past_sales
    # A new tax adds a column.
    changed = (each for each in kept if not any(each.items() <= row.items() for row in rows))
    return [*found, *(f"a past sale has changed: {each}" for each in changed)]
