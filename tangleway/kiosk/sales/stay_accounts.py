"""The accounts with which a kiosk pays for the stays of its visitors' cars.

Car parks recognize a car by the account that pays. So each stay has an account of its own. It gets
its money from the kiosk's account when an offer is accepted, and returns the rest at the end.
"""

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial

from sqlalchemy import bindparam, select

from ledger_core import KeyPair, TanglewayError, UnavailableError
from tangleway.buying import CardBuyer, PricedOffer, TripAccounts
from tangleway.kiosk.errors import KioskEmptyError
from tangleway.kiosk.offers.seller_offers import OFFERS_MAX
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.sale_store import IS_ENDED, SaleStatement
from tangleway.kiosk.sales.sale_tables import PARKINGS, PAYMENTS, SALES
from tangleway.runtime import LedgerPort, Wallet
from tangleway.runtime.ledger import prove_key
from tangleway.runtime.tasks import keep_running

FUND_S = 30.0
"""How long a visitor at the entry waits for the ledger, as long as a node needs to restart. [real
s]"""

TAKE_BACK_S = 10.0
"""How long the end of a sale waits until its account has returned the rest: the visitor's card gets
its money back only then. So purchases that are stopped at once never move more of the kiosk's money
than their cards hold. If the ledger is slower, `collect_leftovers` takes it back. [real s]"""

CLEAR_S = 300.0
"""Longest interval between two attempts to take back the money that ended stays have left. [real
s]"""

RECENT_ACCOUNTS = 8_192
"""How many of the latest accounts the kiosk's connection to a private ledger can always read: a
quarter of a keyring. It proves twice as many, so that an account that becomes older is searched
both ways for a while."""

_KEPT_NUMBERS = SaleStatement(
    select(PARKINGS.c.account)
    .where(PARKINGS.c.account >= bindparam("start"), PARKINGS.c.account < bindparam("stop"))
    .distinct()
    .order_by(PARKINGS.c.account)
)

_UNNUMBERED = SaleStatement(
    select(PARKINGS.c.sale, PAYMENTS.c.account)
    .join(SALES, SALES.c.number == PARKINGS.c.sale)
    .outerjoin(PAYMENTS, PAYMENTS.c.sale == PARKINGS.c.sale)
    .where(PARKINGS.c.account.is_(None), IS_ENDED)
)

_SAVE_NUMBER = SaleStatement(
    PARKINGS.update().where(PARKINGS.c.sale == bindparam("of")).values(account=bindparam("number"))
)


class StayAccounts:
    """The accounts of all stays of a kiosk.

    Args:
        buyer: Buys with the kiosk's account.
    """

    def __init__(self, buyer: CardBuyer) -> None:
        self._buyer = buyer
        self._accounts = TripAccounts(buyer.runtime)
        self._has_money_to_collect = asyncio.Event()
        self._proved: set[int] = set()
        """The ids of the connections for which `prove_kept` has done its work."""

    async def load(self) -> Mapping[bytes, Wallet]:
        """Return the accounts that earlier stays have used, by public key."""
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

    def number_of(self, buyer: CardBuyer) -> int:
        """Return the number of the account of a running purchase; 0 for the kiosk's own."""
        return self._accounts.tracked_number(buyer.runtime.wallet.public_key)

    async def prove_kept(self, ledger: LedgerPort) -> None:
        """Let a connection to a private ledger read the accounts of the latest kept sales.

        Later accounts are proved when they are used. `OlderAccounts` searches the earlier ones.
        """
        if id(ledger) not in self._proved:
            await self._accounts.track_lost()  # A restored journal lacks the latest ones.
            latest = (await self._accounts.used_numbers())[-2 * RECENT_ACCOUNTS :]
            await self._accounts.prove(ledger, await self.kept_numbers(latest))
            self._proved.add(id(ledger))
        # A full keyring drops its oldest keys, and running purchases must keep theirs.
        for wallet in self._accounts.wallets.values():
            prove_key(ledger, wallet.key_pair)

    async def used_numbers(self) -> range:
        """Return the numbers of all accounts so far."""
        return await self._accounts.used_numbers()

    async def older_numbers(self) -> range:
        """Return the numbers of all accounts before the `RECENT_ACCOUNTS`."""
        return (await self._accounts.used_numbers())[:-RECENT_ACCOUNTS]

    async def keys_of(self, numbers: Sequence[int]) -> tuple[KeyPair, ...]:
        """Return the keys of the accounts with these numbers."""
        return await self._accounts.keys_of(numbers)

    async def kept_numbers(self, among: range) -> Sequence[int]:
        """Return the numbers whose sales are kept. First find and save those of converted sales."""
        journal = self._buyer.runtime.journal
        used = await self._accounts.used_numbers()
        keys: dict[str, bytes | None] = dict(_UNNUMBERED.read(journal))
        if known := {sale: key for sale, key in keys.items() if key is not None}:
            numbers = await self._accounts.numbers_of(set(known.values()), before=used.stop)

            def save(file: sqlite3.Connection) -> None:
                for sale, key in known.items():
                    _SAVE_NUMBER.run(file, of=sale, number=numbers.get(key, 0))

            await journal.write_tables(save)
        if len(known) < len(keys):  # A dialogue was deleted before the conversion: any may be its.
            return among
        rows = _KEPT_NUMBERS.read(journal, start=among.start, stop=among.stop)
        return [number for (number,) in rows]

    def collect_soon(self) -> None:
        """Let `collect_leftovers` look for money that ended stays have left."""
        self._has_money_to_collect.set()

    async def collect(self, account: bytes) -> None:
        """Let `collect_leftovers` take the money that was refunded to an ended stay's account."""
        await self._accounts.track_again(account)
        self._has_money_to_collect.set()

    async def collect_leftovers(self) -> None:
        """Take back the money that ended stays have left, until this is cancelled.

        Visitors do not wait for that: with many parked cars and a slow node, it takes minutes.
        """
        runtime = self._buyer.runtime
        event = "cannot collect money of ended stays now"
        collect = partial(self._collect_when_due, event)
        await keep_running(
            collect, "leftovers", clock=runtime.clock, log=runtime.log, event=event, pause_s=CLEAR_S
        )

    async def _collect_when_due(self, event: str) -> None:
        runtime = self._buyer.runtime
        while True:
            self._has_money_to_collect.clear()
            try:
                await self._accounts.clear()
            except TanglewayError as error:
                runtime.log.warning(event, reason=str(error))
                await runtime.clock.sleep(CLEAR_S)

            with suppress(TimeoutError):
                async with runtime.clock.timeout(CLEAR_S):
                    await self._has_money_to_collect.wait()
