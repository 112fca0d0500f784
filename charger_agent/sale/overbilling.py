"""Refunds energy that a sale has billed, if its station's late stop message shows less."""

import asyncio
import contextlib

from charger_agent.drivers import SharedParts, session_token
from charger_agent.station_outlet import OVERBILLED, OverbilledEnergy
from ledger_core import TanglewayError, UnavailableError
from ledger_core.units import WH_PER_KWH, ceil_div
from tangleway.negotiation import DialogueState, ElementKind, unearned
from tangleway.runtime import Entry, LedgerUnavailableError, Refunds, Runtime

SALES_SEARCHED = 500
"""Among how many of the latest sales the one of a late message is looked for."""

# The interval and number of attempts, since the sale's payment may still be open. [real s]
PAYMENT_POLL_S = 15.0
PAYMENT_POLLS = 40

LEDGER_TIMEOUT_S = 10.0
"""How long to wait for the ledger; after that, a refund is paid in the background. [real s]"""


async def refund_overbilled(shared: SharedParts, runtime: Runtime) -> None:
    """Refund what the drivers report as overbilled, until cancelled."""
    reports = shared.part(OVERBILLED, asyncio.Queue[OverbilledEnergy])
    async with contextlib.AsyncExitStack() as stack:
        refunds = Refunds(runtime)
        stack.push_async_callback(refunds.close)
        tasks = await stack.enter_async_context(asyncio.TaskGroup())
        while True:  # A sale that is never paid must not delay the refunds of others.
            tasks.create_task(_refund_when_paid(await reports.get(), refunds))


async def _refund_when_paid(excess: OverbilledEnergy, refunds: Refunds) -> None:
    """Refund one excess as soon as its sale's payment allows that."""
    runtime = refunds.runtime
    reason = "its sale was not paid"
    log = runtime.log.bind(energy_wh=excess.energy_wh)
    for _ in range(PAYMENT_POLLS):
        try:
            if (sale := await _find_sale(runtime, excess.token)) is not None:
                log = log.bind(dialogue=sale.dialogue[:8])
                if amount := _price_of(sale, excess.energy_wh):
                    await refunds.give_back(sale, amount, within_s=LEDGER_TIMEOUT_S)
                    log.info("refunded energy that did not flow")
                return
        except LedgerUnavailableError:
            log.info("overbilled energy will be refunded when the node answers")
            return
        except UnavailableError as error:
            reason = str(error)
        except TanglewayError as error:
            reason = str(error)
            break
        await runtime.clock.sleep(PAYMENT_POLL_S)
    log.warning("overbilled energy is not refunded", reason=reason)


async def _find_sale(runtime: Runtime, token: str) -> Entry | None:
    sales = await runtime.journal.latest_sales(SALES_SEARCHED)
    return next(
        (each for each in sales if session_token(bytes.fromhex(each.dialogue)) == token), None
    )


def _price_of(sale: Entry, energy_wh: int) -> int:
    """Return what the last energy of a sale has cost. [Wh, base units]"""
    memory = DialogueState.decode(sale.snapshot)
    if memory.terms is None or memory.latest is None:
        return 0
    price = memory.terms.tariff.at(memory.latest.at_us).price(ElementKind.ENERGY)
    billed_wh = min(energy_wh, memory.bill.usage.energy_wh)
    return min(ceil_div(price * billed_wh, WH_PER_KWH), sale.paid - unearned(memory))
