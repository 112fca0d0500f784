"""The steps of a purchase at a terminal: offer, questions, progress, Ctrl+C, and the result."""

import asyncio
import shutil
import signal
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from msgspec.structs import replace

from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.basics.platforms import HANGUP_SIGNALS
from tangleway.basics.python_versions import time_limit
from tangleway.basics.terminal_lines import remark
from tangleway.buying import (
    CardBuyer,
    Ending,
    OfferRefusedError,
    PricedOffer,
    PurchaseOrder,
    PurchaseResult,
    RunningPurchase,
    Visit,
)
from tangleway.cli.buy.left import left_question, report_left
from tangleway.cli.buy.lines import duration, offer_lines, progress_line
from tangleway.cli.terminal.elapsed_notice import elapsed_notice
from tangleway.cli.terminal.typed_lines import TypedLines
from tangleway.negotiation import CarDetails, Service
from tangleway.negotiation.messages import only_asked
from tangleway.scripting.checkout import PurchaseLoop

PROOF_S = 60.0
"""How long a charge continues without confirmation that the right car is charging, if the cable was
plugged in before the purchase. This limits the cost of charging a wrong car. [s]"""

LINE_EVERY_S = 60.0
"""Interval between progress lines if the terminal cannot overwrite them. [s]"""

LINE_WIDTH = 60
"""Minimum width of a progress line, so that it covers the previous one. [characters]"""

STOPPING = (signal.SIGINT, signal.SIGTERM, *HANGUP_SIGNALS)
"""Signals that end a purchase; the delivered part is paid even if the terminal is closed."""

COMPLETED_LATER = (
    "you pay only for what was delivered, and your next `buy` with this card completes this"
    " purchase"
)
STILL_PARKED = "if the exit is still shut, run this command again, and press Ctrl+C there"

KEYBOARD = TypedLines()


class Checkout(PurchaseLoop):
    """Guides a person through one purchase.

    Args:
        is_sure: Whether the plugged-in car is known to be the buyer's, so that no question is
            needed.
    """

    def __init__(self, buyer: CardBuyer, order: PurchaseOrder, *, is_sure: bool) -> None:
        if order.ready_by_us and sys.stdin.isatty() and not is_sure:
            order = replace(order, car=CarDetails(proves_cable=True))
        super().__init__(buyer, order)
        self._is_sure = is_sure
        self._needs_proof = False
        """Whether to ask if the right car charges. Another car may be plugged in before the
        buyer's, or after the buyer has given up."""

    def _emit(self, news: str) -> None:
        remark(news)

    async def _begin(self, visit: Visit) -> RunningPurchase:
        """Get an offer, show it, and accept it."""
        self._needs_proof = sys.stdin.isatty() and not self._is_sure
        with elapsed_notice(f"asking {self._order.seller}"):
            offer = await self._buyer.ask_for(visit)
        if offer.may_have_left_us is not None and not self._is_sure:
            if await self._has_left(offer, visit):
                raise OfferRefusedError("nothing was bought: run the command again to park")
            offer = await self._buyer.ask_for(visit)

        if offer.has_unknown_car and not self._is_sure:
            offer = await self._confirm_car(offer, visit)
        else:
            remark(*offer_lines(offer))
        return await self._buyer.buy(offer, visit=visit)

    async def _buy_rest(self, visit: Visit) -> RunningPurchase | None:
        """Make a visit's next agreement; None if it needs none.

        A car park ends an agreement if the car may have left. Then the driver is asked.
        """
        is_cut_off = visit.stay is not None and visit.ending is Ending.AT_DEVICE
        if not (is_cut_off and sys.stdin.isatty()):
            with elapsed_notice(f"asking {self._order.seller} for the rest"):
                return await self._buyer.buy_rest(visit)

        with suppress(RefusedError, UnavailableError):  # The same command asks again later.
            offer = await self._buyer.ask_for(visit)
            if offer.may_have_left_us is None:
                await self._buyer.decline(
                    offer, only_asked("the buyer asks only whether the car has left")
                )
            elif not await self._has_left(offer, visit):
                return await self._buyer.buy(await self._buyer.ask_for(visit), visit=visit)
        return None

    async def _has_left(self, offer: PricedOffer, visit: Visit) -> bool:
        """Decline the offer for a car that may have left, and ask its driver; report a yes."""
        assert offer.may_have_left_us is not None, "the car park is in doubt"
        await self._buyer.decline(offer, only_asked("the buyer reads first"))
        question = left_question(offer.may_have_left_us)
        if not sys.stdin.isatty():
            raise InputError(f"{question} Add --left if so, or --yes if your car is still inside")
        if not await ask_yes_or_no(f"{question} [y/N] ", usual=False):
            return False

        remark(await report_left(self._buyer, self._order.seller, visit))
        return True

    async def _follow_to_end(self, purchase: RunningPurchase, visit: Visit) -> PurchaseResult:
        """Show the progress of a visit's latest agreement, and return the result of the visit."""
        assert visit.latest is not None, "a purchase is an agreement of its visit"
        service = visit.latest.service
        # Only Ctrl+C means that the parked car is at the exit.
        signals = (signal.SIGINT,) if service is Service.PARK else STOPPING
        advice = STILL_PARKED if service is Service.PARK else COMPLETED_LATER
        async with stopped_by_signals(purchase, signals, advice=advice):
            if self._needs_proof and service is Service.CHARGE:
                await self._confirm_or_stop_charging(purchase)
            purchase.prove_cable()
            await show(purchase, service)
            result = await purchase.result()
        self._needs_proof = self._needs_proof and not visit.energy_wh
        if service is Service.PARK and len(visit.agreements) > 1:
            # The payment covers the whole stay: each agreement's fee is for the time before it.
            parked_s = int(visit.span_us * self._buyer.runtime.clock.speed / US_PER_S)
            result = replace(result, time_s=max(result.time_s, parked_s))
        return result

    async def _confirm_car(self, offer: PricedOffer, visit: Visit) -> PricedOffer:
        """Ask the buyer whether the car at the outlet or bay is theirs, then return a new offer.

        An offer expires while the buyer reads. If price or car have changed in the new one, ask
        again.
        """
        while True:
            # An offer only binds for ten seconds.
            await self._buyer.decline(offer, only_asked("the buyer reads first"))
            since = duration(offer.plugged_in_s or 0)
            place = offer.terms.place
            car = f"A cable has been in outlet {place} for {since}"
            if offer.terms.service is Service.PARK:
                car = f"A car has been on {place} for {since}"
            if not sys.stdin.isatty():
                raise InputError(f"{car}: add --yes if that car is yours")
            remark(*offer_lines(offer))
            if not await ask_yes_or_no(f"{car}. Is it yours? [y/N] ", usual=False):
                raise OfferRefusedError("nothing was bought: name the outlet where your car is")

            seen, offer = offer, await self._buyer.ask_for(visit)
            is_same_car = offer.terms.place == seen.terms.place and (
                (offer.plugged_in_s or 0) >= (seen.plugged_in_s or 0)
            )
            if is_same_car and _has_same_prices(offer, seen):
                return offer
            remark("The price has changed." if is_same_car else "Another car has arrived.")

    async def _confirm_or_stop_charging(self, purchase: RunningPurchase) -> None:
        """Ask the buyer whether the right car is charging. If not, stop charging."""
        async for progress in purchase.progress():
            if progress.energy_wh:
                break
        else:
            return

        question = f"Power flows. Is your car charging? [Y/n, within {PROOF_S:.0f} s] "
        try:
            async with time_limit(PROOF_S):
                is_right = await ask_yes_or_no(question, usual=True)
        except TimeoutError:
            remark("")
            is_right = False
        if not is_right:
            await purchase.stop("nobody confirmed that the right car is charging")


def _has_same_prices(offer: PricedOffer, seen: PricedOffer) -> bool:
    """Return whether an offer has the prices that the buyer has seen for the coming day."""
    now_us = offer.asked_at_us
    until_us = seen.asked_at_us + US_PER_DAY
    new, old = (
        (tariff.at(now_us), [price for _, price in tariff.kwh_prices(now_us, until_us)])
        for tariff in (offer.terms.tariff, seen.terms.tariff)
    )
    return new == old


async def show(purchase: RunningPurchase, service: Service) -> None:
    """Print the progress of a purchase until its delivery has ended."""
    is_terminal = sys.stderr.isatty()
    next_s = 0.0
    width = LINE_WIDTH
    was_waiting = False
    async for progress in purchase.progress():
        now_s = asyncio.get_running_loop().time()
        if not progress.has_begun or not service.on_hold:
            continue

        line = progress_line(progress, service)
        is_waiting = bool(progress.obstacle or progress.waits_until_us)
        if is_terminal:
            line = line[: shutil.get_terminal_size().columns - 1]  # A wrapped line would scroll.
            remark(f"{line:{width}}", end="\r")
            width = max(LINE_WIDTH, len(line))
        elif now_s >= next_s or is_waiting != was_waiting:
            next_s = now_s + LINE_EVERY_S
            was_waiting = is_waiting
            remark(line)
    if is_terminal:
        remark("")


async def ask_yes_or_no(question: str, *, usual: bool) -> bool:
    """Ask a yes-or-no question on the terminal, and return the answer.

    Args:
        usual: The answer if the line is empty.
    """
    KEYBOARD.expect()
    remark(question, end="")
    answer = (await KEYBOARD.line()).strip().lower()
    return answer.startswith("y") if answer else usual


@asynccontextmanager
async def stopped_by_signals(
    purchase: RunningPurchase, signals: tuple[signal.Signals, ...], *, advice: str
) -> AsyncIterator[None]:
    """Let a signal end a purchase during a `with` block; a second one ends the program.

    Args:
        advice: What to do if the purchase cannot be completed.

    Raises:
        UnavailableError: The seller or the ledger does not complete the stopped purchase.
    """
    loop = asyncio.get_running_loop()
    task = asyncio.current_task()
    stopping: list[asyncio.Task[None]] = []

    obstacle = ""

    async def stop_or_give_up() -> None:
        nonlocal obstacle
        await purchase.stop("stopped by the buyer")
        obstacle = await purchase.until_stuck()
        stop()

    def stop() -> None:
        if stopping and task is not None:
            task.cancel()
            return
        remark("", "Stopping, and paying for what was delivered …")
        stopping.append(asyncio.create_task(stop_or_give_up()))

    # Event loops on Windows have no `add_signal_handler`.
    before = {
        number: signal.signal(number, lambda *_: loop.call_soon_threadsafe(stop))
        for number in signals
    }
    try:
        yield
    except asyncio.CancelledError:
        if not obstacle or task is None:
            raise
        task.uncancel()
        raise UnavailableError(f"{obstacle}: {advice}") from None
    finally:
        for each in stopping:
            each.cancel()
        for number, handler in before.items():
            signal.signal(number, handler)
