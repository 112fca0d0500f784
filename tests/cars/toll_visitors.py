"""Visitors who pay the toll of a `Road` at a real kiosk, and do what its page says."""

from ledger_core import TOKEN
from tangleway.kiosk.sales.saved_sales import SaleStage
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.visits.virtual_time import now, wait, wait_until

CARD = 10 * TOKEN

MOVES_UP_S, PASSES_S = 3, 3

TAPS_AFTER_S = 8
"""How long a visitor waits at a shut barrier before each look at the phone."""

STAFF_COME_S = 120
"""After so long at a shut barrier, staff let a car through."""


async def open_kiosk(road):
    await road.town.grant("kiosk", 200 * TOKEN)
    return await road.stack.enter_async_context(town_kiosk(road.town, "bridge", up_to=CARD))


class TollVisitor:
    """A driver with a prepaid card. The camera may read another plate than the typed one."""

    def __init__(self, road, at, plate, *, read_as=None):
        self.lane, self._at, self.plate = road.lanes["bridge"], at, plate
        self._read_as = plate if read_as is None else read_as
        self._card, self._sales, self._has_paid = None, [], False
        self.wait_s = None
        """How long it has waited as the first car; None until it has passed."""

    async def pay(self, *, types_plate=True):
        kiosk, cards = self._at.kiosk, self._at.cards
        self._card = self._card or await cards.find(await cards.issue(CARD))
        quote = await kiosk.quote("bridge", "")
        if types_plate and quote.has_camera:
            quote = kiosk.with_plate(quote, self.plate)
        self._sales.append(number := f"{self.plate}/{len(self._sales)}")
        await kiosk.begin(number, self._card, quote)
        while (await kiosk.sale(number)).stage is not SaleStage.ENDED:
            await wait(0.1)
        self._has_paid = True

    async def sees_button(self):
        kiosk = self._at.kiosk
        return await kiosk.has_toll_pass(await kiosk.sale(self._sales[-1]))

    async def tap(self):
        kiosk = self._at.kiosk
        return await kiosk.use_toll_pass(await kiosk.sale(self._sales[-1]))

    async def spent(self):
        return (CARD - await self._at.cards.balance(self._card)) / TOKEN

    def come(self):
        self.lane.show(self._read_as)

    async def passes(self, *, within_s):
        """Drive through if the barrier opens in time; it closes behind the car."""
        if not await wait_until(lambda: now() < self.lane.open_until_s, within_s=within_s):
            return False
        await self._drive_off()
        return True

    async def _drive_off(self):
        await wait(PASSES_S)
        self.lane.show(None)
        self.lane.open_until_s = 0

    async def move_through_queue(self):
        """Wait in the lane's queue. At a shut barrier, tap the page's button, or else pay again."""
        while self.lane.queue[0] is not self:
            await wait(1)
        await wait(MOVES_UP_S)
        self.come()
        came_s = now()
        while not await self.passes(within_s=TAPS_AFTER_S):
            if now() >= came_s + STAFF_COME_S:
                await self._drive_off()
                break
            if self._has_paid:
                await (self.tap() if await self.sees_button() else self.pay())
        self.wait_s = round(now() - came_s - PASSES_S)
        self.lane.queue.remove(self)
