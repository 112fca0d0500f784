"""Checks that the sum of the book of cards holds, and that the kiosk's money covers the cards."""

from contextlib import suppress

import msgspec

from ledger_core import TanglewayError, format_sum
from tangleway.kiosk.cards.book import CardTotals
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.sales.sale_store import OPEN_SALES
from tangleway.runtime import Runtime

CHECK_INTERVAL_S = 3_600.0
"""Interval between two checks. [real s]"""


class CardCover(msgspec.Struct, frozen=True, kw_only=True):
    """What a kiosk owes to the owners of cards, and the money that it has for that."""

    totals: CardTotals
    account: int | None
    """The balance of the kiosk's account; None while the ledger is offline. [base units]"""
    in_purchases: int
    """The held money of running purchases, which has left that account already. [base units]"""
    is_upgraded: bool = False
    """Whether an earlier release has made some of the cards."""

    @property
    def spare(self) -> int | None:
        """How much more the kiosk has than it owes; None if unknown. [base units]"""
        if self.account is None:
            return None
        return self.account + self.in_purchases - self.totals.owed

    @property
    def new_card_max(self) -> int | None:
        """The most money that a new card may have; None if unknown. [base units]

        Earlier releases told owners to keep only enough for the next purchases in the account. Such
        a kiosk must go on selling cards, so there only the new card itself has to be covered.
        """
        if self.account is None or not self.is_upgraded:
            return self.spare
        return self.account + self.in_purchases


async def cover_of(cards: PrepaidCards, kiosk: Kiosk) -> CardCover:
    """Return what the kiosk owes and has now."""
    account = await kiosk.account_balance()
    book = await cards.summary([each.number for each in OPEN_SALES.read(kiosk.journal)])
    in_purchases = sum(
        held.amount
        for number, held in book.held.items()
        if (live := kiosk.live(number)) is not None and live.sale.dialogue
    )
    return CardCover(
        totals=book.totals,
        account=account,
        in_purchases=in_purchases,
        is_upgraded=book.has_carried_over,
    )


async def watch_cover(cards: PrepaidCards, kiosk: Kiosk, runtime: Runtime) -> None:
    """Log a warning each hour while the sum is wrong or not covered, until this is cancelled."""
    while True:
        with suppress(TanglewayError):  # Sales report a journal that cannot be used.
            cover = await cover_of(cards, kiosk)
            if difference := cover.totals.difference:
                runtime.log.warning(
                    "the prepaid cards and their bookings differ: see tangleway kiosk cards",
                    difference=format_sum(abs(difference)),
                )
            if cover.spare is not None and cover.spare < 0:
                runtime.log.warning(
                    "the kiosk's account does not cover the money on its cards: fill it with"
                    " tangleway ledger credit FOLDER ADDRESS AMOUNT",
                    missing=format_sum(-cover.spare),
                )
        await runtime.clock.sleep(CHECK_INTERVAL_S)
