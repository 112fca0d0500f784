"""The commands that decide what an outlet sells: `stop`, `start`, `close` and `resume`.

`dismiss` only ends the alerts about an outlet's shortfalls.
"""

import contextlib
from collections.abc import Callable

from msgspec.structs import replace

from charger_agent.drivers import cable_of
from charger_agent.staff.messages import SiteCommand, SiteReply
from charger_agent.staff.outlet_states import cost_so_far, delivered_wh, outlet_views
from charger_agent.staff.running_site import RunningSite
from charger_agent.staff.wording import kwh_text
from ledger_core import RefusedError, TanglewayError, UnavailableError, format_sum
from tangleway.alerts.staff_link import (
    DismissShortfalls,
    KioskPurchase,
    StartFreeCharge,
    StopPurchases,
)
from tangleway.negotiation import DialogueState, unearned
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime import DriverRefusedError, PlaceState

OUTCOME_TIMEOUT_S = 20.0
"""How long a command waits to report its real outcome: the limit of a call to a device. [real s]"""

PAYMENT_TIMEOUT_S = 5.0
"""How long `stop` then waits for the payment, which a buyer that is offline delays. [real s]"""

KIOSK_TIMEOUT_S = 15.0
"""How long the kiosk may take to start a purchase: it first asks for the price. [real s]"""

STATUS_TIMEOUT_S = 5.0
"""How long `resume` waits for a station to report that its connector works again. [real s]"""

POLL_INTERVAL_S = 0.1
"""Interval at which a command looks for its outcome. [real s]"""


async def stop(site: RunningSite, command: SiteCommand) -> SiteReply:
    """End the sale at an outlet, or else the purchases that wait for it."""
    outlet = site.outlet(command.target)
    stopped = tuple[KioskPurchase, ...]()
    sale = site.sale_at(outlet)
    # The kiosk is told first, so that it does not buy the rest of the charge.
    if sale is None or site.is_kiosks(sale):
        with contextlib.suppress(TanglewayError):
            request = StopPurchases(seller=site.settings.name, outlet=outlet.name)
            stopped = (await site.kiosk.ask(request)).purchases

    if sale is None or site.sessions is None:
        if not stopped and await _stop_unpaid(site, outlet.name):
            return SiteReply(text=f"outlet {outlet.name}: the station ends its unpaid transaction")
        if not stopped:
            raise RefusedError(f"outlet {outlet.name} has no sale: there is nothing to stop")
        await site.kiosk.refresh()
        payers = ", ".join(each.who for each in stopped)
        return SiteReply(text=f"outlet {outlet.name}: ended the waiting purchase of {payers}")

    if (running := site.sessions.running.get(sale.dialogue)) is not None:
        running.stop_by_staff()
    await _wait_until(site, lambda: sale.final or sale.ended)
    await _wait_until(site, lambda: sale.ended, timeout_s=PAYMENT_TIMEOUT_S)
    await site.kiosk.refresh()
    reply = _stopped_reply(site, outlet.name, sale)
    try:
        await _stop_unpaid(site, outlet.name)
    except TanglewayError as error:
        return replace(reply, text=f"{reply.text}, but {error}", exit_code=error.exit_code)
    return reply


async def _stop_unpaid(site: RunningSite, name: str) -> bool:
    """Ask a station again to end a transaction that has no sale; return whether it has agreed."""
    station = site.stations.get(name)
    try:
        return station is not None and station.is_online and await station.stop_unpaid()
    except DriverRefusedError as error:
        raise RefusedError(
            "the station refuses to end its transaction: unplug the car, or reset the station"
        ) from error


def _stopped_reply(site: RunningSite, name: str, sale: DialogueState) -> SiteReply:
    energy_wh = delivered_wh(sale)
    receipt = sale.dialogue.hex()[:RECEIPT_NUMBER_DIGITS]
    cost = sale.paid - unearned(sale) if sale.ended else cost_so_far(sale)
    text = f"outlet {name}: stopped after {kwh_text(energy_wh)} kWh, {format_sum(cost)}"
    if not sale.ended and not sale.final:
        text = f"outlet {name}: the sale is ending, but its device has not confirmed that yet"
    elif not sale.ended:
        text += "; the payment is still open"
    elif cost or energy_wh:
        text += f", receipt {receipt}"
    station = site.stations.get(name)
    if site.seller.overview.is_offline(name) or (station and not station.is_online):
        text += "; the device is offline, so power may flow until its limit expires"
    facts = {"outlet": name, "energy_wh": energy_wh, "cost": cost, "receipt": receipt}
    return SiteReply(text=text, facts=facts)


async def start(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Start a free charge for the cable that is in; the kiosk buys it like any other."""
    outlet = site.outlet(command.target)
    name = command.target
    site.connected()
    if outlet.is_closed:
        raise RefusedError(f"outlet {name} is closed: resume it first")
    if outlet.state is PlaceState.FAULTED:
        raise RefusedError(f"outlet {name} is out of service: {outlet.fault}")
    if outlet.state is not PlaceState.FREE:
        raise RefusedError(f"outlet {name} has a sale: stop that first")
    is_simulated = cable_of(site.seller.drivers[name]) is not None  # Its sale connects its car.
    if not is_simulated and not site.seller.overview.has_cable(name):
        raise RefusedError(f"no cable is in at outlet {name}: plug the car in first")

    request = StartFreeCharge(seller=site.settings.name, outlet=name)
    await site.kiosk.ask(request, within_s=KIOSK_TIMEOUT_S)
    await _wait_until(site, lambda: site.seller.power.powers_w[name] > 0)
    await site.kiosk.refresh()

    view = next(each for each in outlet_views(site) if each.name == name)
    facts = {"outlet": name, "state": view.state, "receipt": view.receipt}
    if view.power_w:
        return SiteReply(
            text=f"outlet {name} charges for free, receipt {view.receipt}", facts=facts
        )
    if view.who:
        return SiteReply(text=f"outlet {name}: the free charge waits: {view.why}", facts=facts)
    ended = [each.why for each in site.kiosk.report.purchases if each.outlet == name]
    raise UnavailableError(f"outlet {name} did not start: {ended[-1] if ended else view.why}")


async def close(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Take an outlet out of service; a running sale goes on until its end."""
    outlet = site.outlet(command.target)
    note = f"{command.by}: {command.reason}"
    answer = await site.closures.close(outlet.name, note)
    when = "closes when its sale has ended" if outlet.dialogue else "is closed"
    return _availability_reply(outlet.name, when, answer)


async def resume(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Put an outlet back into service. Its station is asked even if the outlet is not closed."""
    outlet = site.outlet(command.target)
    state = "is no longer closed" if outlet.is_closed else "is not closed"
    answer = await site.closures.resume(outlet.name)
    if answer and answer.startswith("Accepted"):
        await _wait_until(site, lambda: not outlet.fault, timeout_s=STATUS_TIMEOUT_S)
    if outlet.fault and not _is_refusal(answer):
        state += f", but out of service: {outlet.fault}"
    reply = _availability_reply(outlet.name, state, answer)
    if await _dismiss_shortfalls(site, outlet.name):
        return replace(reply, text=f"{reply.text}; its shortfalls are dismissed")
    return reply


async def dismiss(site: RunningSite, command: SiteCommand) -> SiteReply:
    """End the alerts about an outlet's shortfalls, and change nothing else."""
    name = site.outlet(command.target).name
    request = DismissShortfalls(seller=site.settings.name, outlet=name)
    if not (await site.kiosk.ask(request)).purchases:
        raise RefusedError(f"outlet {name} has no shortfall: there is nothing to dismiss")
    await site.kiosk.refresh()
    return SiteReply(text=f"outlet {name}: its shortfalls are dismissed", facts={"outlet": name})


async def _dismiss_shortfalls(site: RunningSite, name: str) -> bool:
    """End the kiosk's alerts about an outlet's shortfalls; return whether there were any."""
    if site.kiosk.report.open_alerts:
        with contextlib.suppress(TanglewayError):
            request = DismissShortfalls(seller=site.settings.name, outlet=name)
            return bool((await site.kiosk.ask(request)).purchases)
    return False


def _is_refusal(answer: str | None) -> bool:
    return bool(answer and not answer.startswith(("Accepted", "Scheduled")))


def _availability_reply(name: str, state: str, answer: str | None) -> SiteReply:
    shown = "no answer; the site will ask again" if answer is None else answer
    text = f"outlet {name} {state}"
    facts = {"outlet": name, "answer": shown}
    if _is_refusal(answer):
        text += f" at the site, but its station refuses that ({answer}): try again, or reset it"
        return SiteReply(text=text, exit_code=RefusedError.exit_code, facts=facts)
    return SiteReply(text=text + (f" (station: {shown})" if shown else ""), facts=facts)


async def _wait_until(
    site: RunningSite, is_done: Callable[[], bool], *, timeout_s: float = OUTCOME_TIMEOUT_S
) -> None:
    """Wait for a command's outcome, but not longer than a time limit."""
    with contextlib.suppress(TimeoutError):
        async with site.ports.clock.timeout(timeout_s):
            while not is_done():
                await site.ports.clock.sleep(POLL_INTERVAL_S)
