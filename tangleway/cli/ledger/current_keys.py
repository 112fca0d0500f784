"""Finds the key that a named account uses now, even if the node has pruned its replacement.

A successor is saved when it is first seen. Its announcement uses one of the old key's sequence
numbers, so the numbers show whether the node has pruned a transaction that was never checked.
"""

from contextlib import suppress
from typing import NamedTuple

from ledger_core import InputError, Policy, log_key, rules
from tangleway.cli.ledger.account_names import AccountKind, AccountNames, KeyCheck
from tangleway.node import LedgerClient
from tangleway.node.client import successions
from tangleway.runtime.ledger import latest_first


class CurrentKey(NamedTuple):
    key: bytes
    is_certain: bool
    """False if a pruned transaction may have replaced the key."""


class CurrentKeys:
    """Follows the keys of the accounts in a treasurer's folder."""

    def __init__(self, client: LedgerClient, names: AccountNames) -> None:
        self._client, self._names = client, names
        self._accounts, self._checks = names.all(), names.key_checks()

    async def of(self, key: bytes) -> CurrentKey:
        """Return a key's latest known successor, or the key itself."""
        seen = {key}
        while True:
            check = self._checks.setdefault(key, KeyCheck(key=key))
            if check.successor is None and not await self._update(check):
                return CurrentKey(key, is_certain=False)
            if check.successor is None or check.successor in seen:
                return CurrentKey(key, is_certain=True)
            seen.add(key := check.successor)

    async def successors(self) -> dict[bytes, bytes]:
        """Check all named keys but those of cards; return each replaced key's successor."""
        for key, account in self._accounts.items():
            is_named_by_address = key in self._checks and self._checks[key].is_card is False
            if is_named_by_address or account.kind == AccountKind.SELLER:
                await self.of(key)
        return {key: each.successor for key, each in self._checks.items() if each.successor}

    async def _update(self, check: KeyCheck) -> bool:
        """Look for a key's successor, and save the result; return False if it is uncertain."""
        account = await self._client.account(check.key)
        later = await successions(self._client, check.key)
        info = await self._client.info()  # Last, in case the node has just pruned.
        checked = check.checked_sequence if check.genesis_id == info.genesis_id else 0

        if info.first and account.next_sequence > checked:
            is_complete = await self._has_transaction(check.key, sequence=checked)
            if not is_complete and not await self._is_after_pruning(check.confirmed_us):
                return not later and self._is_card(check, balance=account.balance)

        check.successor = later[0].key if later else None
        check.genesis_id, check.checked_sequence = info.genesis_id, account.next_sequence
        with suppress(InputError):  # In a read-only folder, the next command checks again.
            self._names.save_check(check)
        return True

    def _is_card(self, check: KeyCheck, *, balance: int) -> bool:
        """Return whether a key belongs to a card: no command replaces those."""
        if check.is_card is not None:
            return check.is_card
        # Earlier releases did not record this. But replacing a key empties its account.
        named = self._accounts.get(check.key)
        return named is not None and named.kind == AccountKind.HOLDER and balance > 0

    async def _has_transaction(self, key: bytes, *, sequence: int) -> bool:
        async for transaction in latest_first(self._client, key):
            record = transaction.record
            is_own = record["kind"] in rules.SEQUENCED and record["issuer"].tobytes() == key
            if is_own and int(record["sequence"]) <= sequence:
                return True
        return False

    async def _is_after_pruning(self, at_us: int) -> bool:
        """Return whether all pruned transactions are older than a time. [µs since 1970]"""
        if not at_us:
            return False
        client, info = self._client, await self._client.info()
        if (oldest := await client.log(info.first)) and oldest[0].at_us < at_us:
            return True
        policy = client.policy or Policy(log_key(info.network, client.node_key))
        signed = await client.snapshot(policy)
        return signed is not None and signed[0].at_us < at_us
