"""The sales that the payers of an id make for one cable, one after the other.

An *id* names an RFID card, or a car that identifies itself. Its *payers* are the prepaid cards to
which it is linked, and any of them may be a stranger's. So no payer can keep the others from
paying: the next one takes over when a payer gives up, and each can *join* a charge that the station
has not confirmed, to confirm it with their own money.
"""

import asyncio
import secrets
from collections.abc import Collection
from contextlib import suppress

import msgspec

from ledger_core import RefusedError, TanglewayError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.linked_ids import LinkedIds
from tangleway.kiosk.live_sales import LiveSale
from tangleway.kiosk.quotes import ShownPrice
from tangleway.kiosk.sales import PLUG_SLACK_US, VisitorSale

NUMBER_SIZE = 16
"""The length of a sale's number, so that nobody can guess it. [random bytes]"""


class IdSales:
    """Begins sales for the payers of ids.

    Args:
        kiosk: The kiosk that buys.
        ids: The ids of cards and cars, with their payers.
    """

    def __init__(self, kiosk: Kiosk, ids: LinkedIds) -> None:
        self._kiosk = kiosk
        self._ids = ids
        self._one_purchase_at_a_time = asyncio.Lock()  # So copies of an id share its limit.

    async def begin(
        self,
        id_hash: str,
        price: ShownPrice,
        *,
        window_us: tuple[int, int] | None,
        is_confirmed: bool,
        skipped: Collection[str] = (),
    ) -> LiveSale | None:
        """Begin a sale for the first payer of an id who can pay, within that link's daily limit.

        Args:
            window_us: If the sale follows another one: the first and the last time at which the
                cable was plugged in. The tariff in `price` is then that of another payer's group.
            is_confirmed: Whether a station has shown that the car belongs to the id.
            skipped: The payers to leave out.

        Raises:
            RefusedError: No payer can pay now.
        """
        async with self._one_purchase_at_a_time:
            refusal = RefusedError("this id has reached its daily limit")
            for payer, remaining in (await self._ids.allowances(id_hash)).items():
                if not remaining or payer in skipped:
                    continue
                quote = msgspec.structs.replace(
                    price,
                    at_most=min(self._kiosk.up_to, remaining),
                    shown_us=self._kiosk.now_us(),
                    by_cable=window_us is not None,
                    is_binding=window_us is None,
                )
                number = secrets.token_urlsafe(NUMBER_SIZE)
                try:
                    return await self._kiosk.begin(
                        number,
                        payer,
                        quote,
                        cable_window_us=window_us,
                        id_hash=id_hash,
                        is_confirmed_by_id=is_confirmed,
                    )
                except RefusedError as error:
                    refusal = error
            raise refusal

    async def hand_over(self, ended: VisitorSale) -> None:
        """Let the next payer of an id continue a charge that its payer has given up."""
        await self._follow(ended)

    async def join(self, payer: str, *, seller: str, place: str) -> VisitorSale | None:
        """Begin a payer's own sale behind another payer's, which the station has not confirmed.

        The other payer may never confirm it, or stop later. A confirmation of that sale itself
        would let a stranger charge on the money of the id's owner.

        Returns:
            The new sale; None if no id of this payer has such a sale at the outlet.
        """
        for sale in self._kiosk.sales_at(seller, place):
            if not sale.id_hash or sale.is_confirmed_by_id:
                continue
            others = set(await self._ids.allowances(sale.id_hash)) - {payer}
            if (live := await self._follow(sale, skipped=others)) is not None:
                return live.sale
        return None

    async def _follow(self, sale: VisitorSale, *, skipped: Collection[str] = ()) -> LiveSale | None:
        """Begin a sale for the same cable, if a payer can pay who has not had a turn yet."""
        from_us = sale.cable_from_us or (sale.quote.plugged_us or sale.began_us) - PLUG_SLACK_US
        earlier = self._kiosk.sales.begun_by(sale.id_hash, sale.quote, since_us=from_us)
        with suppress(TanglewayError):  # Usually there is no other payer.
            return await self.begin(
                sale.id_hash,
                sale.quote,
                window_us=(from_us, sale.cable_by_us),
                # A confirmation on the page does not count: a stranger may have given it.
                is_confirmed=sale.is_confirmed_by_id,
                skipped={sale.payer, *skipped, *(each.payer for each in earlier)},
            )
        return None
