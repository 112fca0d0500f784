"""What one client gets from a ledger in memory, by the rule and the answers of a private node."""

from types import SimpleNamespace

import msgspec

from tangleway.node import Account
from tangleway.node.protocol import AskAccount, AskHistory, AskHold, AskReceipt, AskTransaction
from tangleway.node.server.answers import Answers
from tangleway.node.server.reading_rule import LedgerReader, ReadAccess, ReadingRule


class _Lookups:
    def __init__(self, ledger):
        self._ledger = ledger

    @property
    def first(self):
        pruned = (self._ledger.records[each].position for each in self._ledger.pruned)
        return max(max(pruned, default=-1) + 1, self._ledger.first)

    def stored(self, position):
        return self._stored([*self._ledger.records.values()][position])

    def history(self, key, *, after, limit):
        found = (self._ledger.records[each] for each in self._ledger._ids_by_party.get(key, ()))
        return [self._stored(each) for each in found if each.position > after][:limit]

    def _stored(self, transaction):
        return SimpleNamespace(record=transaction.record.tobytes(), position=transaction.position)


class PrivateView:
    """A connection with one key to a `MemoryLedger`."""

    is_private = True

    def __init__(self, ledger, key_pair):
        self._ledger, self._lookups = ledger, _Lookups(ledger)
        self._reader = LedgerReader((key_pair.public_key,), set())

    @property
    def trouble(self):
        return getattr(self._ledger, "trouble", "")

    def prove(self, key_pair):
        self._reader.further.add(key_pair.public_key)

    async def tips(self):
        return await self._ledger.tips()

    async def submit(self, records):
        return await self._ledger.submit(records)

    async def account(self, public_key):
        return await self.partner_account(public_key)

    async def partner_account(self, public_key, *, permit=b"", payment=b""):
        whole = await self._ledger.account(public_key)
        question = AskAccount(request=0, public_key=public_key, permit=permit, payment=payment)
        if self._view(question) is ReadAccess.FULL:
            return whole
        state = SimpleNamespace(ledger=self._ledger.ledger, lookups=self._lookups, log=None)
        reduced = Answers(state, None, random=None, clock=None)._payer_state(question)
        return msgspec.convert(reduced, Account, from_attributes=True)

    async def position(self, transaction_id):
        found = await self._ledger.transaction(transaction_id)
        return found and found.position

    async def transaction(self, transaction_id, **more):
        found = await self._ledger.transaction(transaction_id, **more)
        self._view(AskTransaction(request=0, id=transaction_id))
        return found

    async def hold(self, hold_id):
        found = await self._ledger.hold(hold_id)
        self._view(AskHold(request=0, id=hold_id))
        return found

    async def receipt(self, transaction_id):
        found = await self._ledger.receipt(transaction_id)
        self._view(AskReceipt(request=0, id=transaction_id))
        return found

    async def history(self, public_key, **page):
        # Only a hash can be a successor's channel, and the product's client says which.
        is_account = self._ledger.ledger.has_account(public_key)
        if is_account:
            self._view(AskHistory(request=0, public_key=public_key))
        return await self._ledger.history(public_key, **page)

    async def last_history(self, public_key, **page):
        self._view(AskHistory(request=0, public_key=public_key))
        return await self._ledger.last_history(public_key, **page)

    async def own_log(self, first, *, batch=()):
        keys = {each.public_key for each in batch}
        reader = LedgerReader(self._reader.own, keys) if batch else self._reader
        await self._ledger.tips()
        records = [*self._ledger.records.values()]
        parties = lambda each: (each.record[field].tobytes() for field in ("issuer", "target"))  # noqa: E731
        own = [each for each in records[first:] if any(map(reader.owns, parties(each)))]
        return own, len(records)

    def _view(self, question):
        clock = self._ledger.clock.now_us
        rule = ReadingRule(self._ledger.ledger, self._lookups, operators=(), clock=clock)
        return rule.view(question, self._reader)
