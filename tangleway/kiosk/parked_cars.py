"""The cars that visitors have parked: an account for each stay, and which are still inside.

Car parks recognize a car by the account that pays. So each stay has an account of its own. It gets
its money from the kiosk's account when an offer is accepted, and returns the rest at the end.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress

import msgspec

from ledger_core import TanglewayError, UnavailableError
from tangleway.buying import CardBuyer, PricedOffer, TripAccounts
from tangleway.kiosk.errors import KioskEmptyError
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales import SALE_NOTE, VisitorSale
from tangleway.kiosk.seller_offers import OFFERS_MAX
from tangleway.runtime import JournalNotes, Wallet

FUND_S = 30.0
"""How long a visitor at the entry waits for the ledger, as long as a node needs to restart. [real
s]"""

TAKE_BACK_S = 10.0
"""How long the end of a sale waits until its account has returned the rest: the visitor's card gets
its money back only then. So purchases that are stopped at once never move more of the kiosk's money
than their cards hold. If the ledger is slower, `tend` collects it. [real s]"""

CLEAR_S = 300.0
"""Longest interval between two attempts to take back the money that ended stays have left. [real
s]"""


class ParkedCars:
    """All parked cars of a kiosk.

    Args:
        buyer: Buys with the kiosk's account.
    """

    def __init__(self, buyer: CardBuyer) -> None:
        self._buyer = buyer
        self._journal = buyer.runtime.journal
        self._sales = JournalNotes(self._journal, SALE_NOTE, VisitorSale)
        self._accounts = TripAccounts(buyer.runtime)
        self._inside: dict[str, dict[str, VisitorSale]] = {}
        """The sales with `is_inside`, by stay and number, the latest first."""
        self._has_money_to_collect = asyncio.Event()

    async def load(self, sales: Iterable[VisitorSale]) -> Mapping[bytes, Wallet]:
        """Find the cars inside, and return the accounts that earlier stays have used.

        Args:
            sales: All sales, the oldest first.

        Returns:
            The accounts by public key.
        """
        for sale in sales:
            if sale.is_inside:
                self._add(sale)
        await self._accounts.load()
        return self._accounts.wallets

    @asynccontextmanager
    async def buyer(self) -> AsyncIterator[CardBuyer]:
        """Yield a buyer with an account for one stay, for the length of the purchase.

        The account gets money from `fund`, and returns what is left at the end of the block.
        """
        main = self._buyer.runtime.wallet
        refusal: TanglewayError | None = None
        async with AsyncExitStack() as stack:
            async with self._ledger_timeout(FUND_S):
                wallet = await stack.enter_async_context(self._accounts.another(0))

            try:
                yield self._buyer.paying_from(wallet, filled_from=main)
            except TanglewayError as error:
                refusal = error

            # Not in a `finally` clause, because a kiosk that ends does not wait for the ledger.
            with suppress(TanglewayError):
                async with self._ledger_timeout(TAKE_BACK_S):
                    await self._accounts.take_back(wallet)
            if refusal is not None:
                raise refusal

    async def fund(self, buyer: CardBuyer, amount: int) -> bool:
        """Move the price of a stay to its account, unless it is there already.

        Args:
            buyer: The buyer for this stay.
            amount: The price. [base units]

        Returns:
            Whether the kiosk's account had enough.

        Raises:
            UnavailableError: The ledger is offline.
        """
        async with self._ledger_timeout(FUND_S):
            return await self._accounts.top_up(buyer.runtime.wallet, amount) >= amount

    async def funded_offer(
        self, buyer: CardBuyer, request_offer: Callable[[], Awaitable[PricedOffer]]
    ) -> PricedOffer:
        """Return an offer whose price is on the account of its stay.

        No money moves for an offer that is refused. If the ledger was so slow that the offer has
        expired, the seller is asked again.

        Args:
            buyer: The buyer for this stay.
            request_offer: Asks the seller.

        Raises:
            OfferRefusedError: The seller sells nothing now, or the kiosk's account cannot pay.
        """
        for _ in range(OFFERS_MAX):
            offer = await request_offer()
            if not await self.fund(buyer, offer.terms.limits.amount_max):
                await buyer.decline(offer, Reason.NO_MONEY)
                raise KioskEmptyError(Reason.NO_MONEY)
            if offer.is_open:
                return offer
        raise UnavailableError("the ledger is too slow now: try again later")

    @asynccontextmanager
    async def _ledger_timeout(self, seconds: float) -> AsyncIterator[None]:
        """Limit how long the ledger may take for the requests in an `async with` block.

        Raises:
            UnavailableError: It took longer.
        """
        try:
            async with self._buyer.runtime.clock.timeout(seconds):
                yield
        except TimeoutError as error:
            raise UnavailableError(
                "the ledger does not answer: nothing was bought, try again later"
            ) from error

    async def buyer_of(self, account: bytes) -> CardBuyer:
        """Return a buyer with the account of an earlier stay."""
        if account == self._buyer.runtime.wallet.public_key:
            return self._buyer
        wallet = await self._accounts.wallet_of(account)
        return self._buyer if wallet is None else self._buyer.paying_from(wallet)

    async def save_ended(self, sale: VisitorSale) -> VisitorSale:
        """Save an ended sale together with what it says about its car, and return it.

        Each card that has paid or promised for the stay can find it, but not one that was refused.
        `tend` collects the remaining money later.
        """
        # A way out that has neither paid nor promised was refused.
        is_inside = bool(sale.stay and (sale.cost or sale.may_owe or not sale.quote.stay))
        sale = msgspec.structs.replace(sale, is_inside=is_inside or sale.is_inside)
        changes = {} if sale.stay else await self._changes_after_exit(sale.quote.stay)
        await self._journal.note_all(changes | self._sales.change(sale.number, sale))

        if sale.is_inside:
            self._add(sale)
        self._has_money_to_collect.set()
        return sale

    def _add(self, sale: VisitorSale) -> None:
        stay = sale.stay or sale.quote.stay
        self._inside[stay] = {sale.number: sale} | self._inside.get(stay, {})

    @property
    def kept_for_exits(self) -> int:
        """Money kept for the cars inside: for each, the price of its dearest sale. [base units]"""
        return sum(
            max(sale.quote.at_most for sale in sales.values()) for sales in self._inside.values()
        )

    async def collect(self, account: bytes) -> None:
        """Let `tend` collect the money that was refunded to the account of an ended stay."""
        await self._accounts.track_again(account)
        self._has_money_to_collect.set()

    async def tend(self) -> None:
        """Take back the money that ended stays have left, until this is cancelled.

        Visitors do not wait for that: with many parked cars and a slow node, it takes minutes.
        """
        runtime = self._buyer.runtime
        while True:
            self._has_money_to_collect.clear()
            try:
                await self._accounts.clear()
            except TanglewayError as error:
                runtime.log.warning("cannot collect money of ended stays now", reason=str(error))
                await runtime.clock.sleep(CLEAR_S)
            except Exception:
                runtime.log.exception("cannot collect money of ended stays now")
                await runtime.clock.sleep(CLEAR_S)

            with suppress(TimeoutError):
                async with runtime.clock.timeout(CLEAR_S):
                    await self._has_money_to_collect.wait()

    def is_inside(self, sale: VisitorSale) -> bool:
        """Return whether the car of an ended sale still has to pay for its way out."""
        return sale.stay in self._inside

    async def save_inside_again(self, sale: VisitorSale) -> None:
        """Save that the car of an ended sale has not left after all."""
        sale = msgspec.structs.replace(sale, is_inside=True, is_said_left=False)
        await self._journal.note_all(self._sales.change(sale.number, sale))
        self._add(sale)

    async def forget(self, stay: str) -> None:
        """Save that a car has left."""
        if changes := await self._changes_after_exit(stay):
            await self._journal.note_all(changes)

    async def _changes_after_exit(self, stay: str) -> dict[str, bytes | None]:
        """Forget a car, and return the journal entries that say that it has left."""
        changes: dict[str, bytes | None] = {}
        for number in self._inside.pop(stay, {}):
            if (sale := await self._sales.get(number)) is not None:
                outside = msgspec.structs.replace(sale, is_inside=False)
                changes |= self._sales.change(number, outside)
        return changes

    def sale_numbers(self, payer: str | None = None) -> list[str]:
        """Return the numbers (ids) of the sales of cars that still have to pay.

        Args:
            payer: Only the sales of this payer; None for all.
        """
        return [
            number
            for sales in self._inside.values()
            for number, sale in sales.items()
            if payer in {None, sale.payer}
        ]
