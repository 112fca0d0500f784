"""A site with a car park or a toll gate, and the visits of its drivers."""

import asyncio
import os
import re
import signal

from tests.integration.support.whole_site import wait_for
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port

HOUR_PRICE = 36
"""A second of parking costs a cent. [euros]"""

OPTIONS = {
    "charge": ["--station", "CP1:2", "--price", "9"],
    "park": ["--bays", "3", "--parking-price", str(HOUR_PRICE)],
    "toll": ["--toll", "2.50"],
}
PARTS = {"charge": "charger", "park": "car_park", "toll": "toll_gate"}
NAMES = {"charge": "mill", "park": "mill-parking", "toll": "mill-toll"}


def create(owner, services, *more):
    options = [word for service in services for word in OPTIONS[service]]
    page = f"http://127.0.0.1:{free_port()}"
    options += ["--emulated", "--yes", "--time-zone", "UTC", "--address", page, *more]
    done = run_here("site", "new", owner.folder, *options)
    assert done.returncode == 0, done.stderr
    if "charge" in services:
        station = f'ws://127.0.0.1:{free_port()}/ocpp"\nsample_s = 1'
        owner.edit(r"ws://127.0.0.1:\d+/ocpp\"", station)


def passes(owner, barrier):
    return owner.said.count(f"a car has passed {barrier}")


async def drive_through(owner, barrier, pay):
    """Drive up to a barrier, pay, and wait until the car has passed."""
    before = passes(owner, barrier)
    await asyncio.to_thread(owner.do, f"site drive {barrier}")
    await pay()
    await asyncio.to_thread(wait_for, lambda: passes(owner, barrier) > before, f"open {barrier}")


async def receipt_on(phone):
    await phone.until("/receipt")
    await phone.load(re.search(r'href="([^"]+/receipt)"', phone.text)[1])
    return await phone.until("Total")


def pay_toll(owner):
    """Pay a toll by phone, and return the receipt's page."""

    async def visit(phone):
        async def pay():
            await phone.load("/at/mill-toll")
            await phone.until("Pay the toll of")
            await phone.tap(code=owner.card)

        await drive_through(owner, "gate", pay)
        await phone.until("The toll is paid")
        return await receipt_on(phone)

    return owner.on_phone(visit)


def park(owner, meanwhile=lambda: None, *, button="I am at the exit"):
    """Park and leave by phone, and return the receipt's page."""

    async def visit(phone):
        async def enter():
            await phone.load("/at/mill-parking")
            await phone.until("Park for up to")
            await phone.tap(code=owner.card)

        async def leave():
            await phone.until(button)
            await phone.tap()

        await drive_through(owner, "entry", enter)
        await asyncio.to_thread(meanwhile)
        await drive_through(owner, "exit", leave)
        return await receipt_on(phone)

    return owner.on_phone(visit)


def kill(owner, part):
    """Kill a seller's process, and wait until the site has started it again."""
    before = re.findall(rf"{part} runs.*process (\d+)", owner.said)
    os.kill(int(before[-1]), signal.SIGKILL)
    started = re.compile(rf"{part} runs.*process (\d+)")
    wait_for(lambda: len(started.findall(owner.said)) > len(before), f"a new {part}")
