"""Searches a private ledger for refunds to the accounts of a kiosk's older parking sessions.

A connection reads only the accounts whose keys it has proved, and its keyring has no room for all
sessions that a large car park keeps. So a *pass* goes through the older accounts in batches, each
with a keyring of its own. All batches search the log from the same position, which moves on only
when the pass is complete. An interrupted pass therefore misses nothing.

A slower pass goes through the accounts whose sales are deleted, because a car park can refund those
for years. Their refunds become debts.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence

from ledger_core import ZERO, KeyPair
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.kiosk.sales.stay_accounts import StayAccounts
from tangleway.runtime import JournalNotes, Runtime, TransactionLike
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.ledger import own_since

SEARCHED_NOTE = NoteKind("kiosk older accounts/", int)
"""Prefix of a journal key; the number of a network follows. The entry contains the last position
on its ledger that was searched for all older accounts."""

DELETED_SEARCHED_NOTE = NoteKind("kiosk deleted accounts/", int)
"""The same for all accounts without a sale."""

BATCH_SIZE = 1_024
"""How many accounts are searched at once. Each costs a signature, which the node verifies."""

PASS_INTERVAL_US = 3_600 * US_PER_S
"""The shortest time between the beginnings of two passes. [µs]"""

DELETED_INTERVAL_US = US_PER_DAY
"""The same for the accounts without a sale, whose number only grows. [µs]"""


class OlderAccounts:
    """The search on one ledger.

    Args:
        runtime: The kiosk's connection to that ledger, its journal and its clock.
    """

    _note = SEARCHED_NOTE

    def __init__(self, runtime: Runtime, accounts: StayAccounts) -> None:
        self._runtime = runtime
        self._accounts = accounts
        self._positions = JournalNotes(runtime.journal, self._note)
        self._network = str(runtime.network_number)
        self._began_us: int | None = None
        self._remaining: Sequence[int] = ()
        """The numbers of the accounts that this pass has not searched yet."""
        self._after = -1
        """The position after which this pass searches."""
        self._done: list[int] = []
        """For each searched batch: the last position up to which all its refunds are entered."""

    async def search_batch(
        self, enter: Callable[[list[TransactionLike], int], Awaitable[int]], *, searched: int
    ) -> None:
        """Search the next batch of accounts, if one is due.

        Args:
            enter: Gets the transactions to them and the last position that was read, and returns
                the last position that need not be read again.
            searched: The last position that was searched for the recent accounts.

        Raises:
            UnavailableError: The ledger is offline; the next call repeats the batch.
        """
        if not self._remaining:
            await self._begin_if_due(searched)
        if not self._remaining:
            return

        batch = await self._accounts.keys_of(self._remaining[:BATCH_SIZE])
        keys = {each.public_key: each for each in batch}
        found, latest = await own_since(self._runtime.ledger, after=self._after, batch=batch)
        received = [each for each in found if each.record["target"].tobytes() in keys]
        self._done.append(await enter(await self._unseen(received, keys), latest))
        self._remaining = self._remaining[BATCH_SIZE:]
        if not self._remaining:
            await self._positions.set(self._network, min(self._done))

    async def _begin_if_due(self, searched: int) -> None:
        now_us = self._runtime.clock.now_us()
        if self._began_us is not None and 0 <= now_us - self._began_us < self._interval_us:
            return
        if not (older := await self._candidates()):
            return

        saved = await self._positions.get(self._network)
        self._after = searched if saved is None else min(saved, searched)
        await self._positions.set(self._network, self._after)
        self._remaining = await self._chosen(older)
        if not self._remaining:
            await self._positions.set(self._network, searched)
        self._done = []
        self._began_us = now_us

    @property
    def _interval_us(self) -> int:
        return PASS_INTERVAL_US

    async def _candidates(self) -> range:
        return await self._accounts.older_numbers()

    async def _chosen(self, candidates: range) -> Sequence[int]:
        return await self._accounts.kept_numbers(candidates)

    async def _unseen(
        self, received: list[TransactionLike], _keys: Mapping[bytes, KeyPair]
    ) -> list[TransactionLike]:
        """Return the transactions that may be new. A kept sale knows which refunds it has had."""
        return received


class DeletedAccounts(OlderAccounts):
    """The search on one ledger for the accounts whose sales the kiosk no longer has."""

    _note = DELETED_SEARCHED_NOTE

    @property
    def _interval_us(self) -> int:
        return DELETED_INTERVAL_US

    async def _candidates(self) -> range:
        return await self._accounts.used_numbers()

    async def _chosen(self, candidates: range) -> Sequence[int]:
        kept = set(await self._accounts.kept_numbers(candidates))
        return [each for each in candidates if each not in kept]

    async def _unseen(
        self, received: list[TransactionLike], keys: Mapping[bytes, KeyPair]
    ) -> list[TransactionLike]:
        """Return the refunds whose money is still there; the others came while a sale was kept."""
        balances: dict[bytes, int] = {}
        unseen: list[TransactionLike] = []
        for each in reversed(received):
            if each.record["digest"].tobytes() == ZERO:  # It names no refunded payment.
                continue
            account = each.record["target"].tobytes()
            if account not in balances:
                balances[account] = await self._runtime.wallet.of(keys[account]).balance()
            balances[account] -= int(each.record["amount"])
            if balances[account] >= 0:
                unseen.insert(0, each)
        return unseen
