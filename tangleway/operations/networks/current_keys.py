"""Finds the key that a named account uses now, even if the node has pruned its replacement.

A successor is saved when it is first seen. Its announcement uses one of the old key's sequence
numbers, so the numbers show whether the node has pruned a transaction that was never checked.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from ledger_core import InputError, Policy, log_key, rules
from tangleway.node import LedgerClient
from tangleway.node.client import successions
from tangleway.operations.networks.account_names import AccountKind, AccountNames, KeyCheck
from tangleway.runtime.ledger import latest_first


class CurrentKey(NamedTuple):
    key: bytes
    is_certain: bool
    """False if a pruned transaction may have replaced the key."""
    is_assumed_card: bool = False
    """Whether it is an empty account that was named before 0.5.0, and is probably a card."""


class CurrentKeys:
    """Follows the keys of the accounts in a treasurer's folder."""

    def __init__(self, client: LedgerClient, names: AccountNames) -> None:
        self._client = client
        self._names = names
        self._accounts = names.all()
        self._checks = names.key_checks()

    async def of(self, key: bytes) -> CurrentKey:
        """Return a key's latest known successor, or the key itself."""
        seen = {key}
        while True:
            check = self._checks.setdefault(key, KeyCheck(key=key))
            if check.successor is None and not await self._update(check):
                return await self._after_pruning(check)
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

    async def save_replaced(self, current_key: Callable[[bytes], bytes]) -> None:
        """Save the successors of all named keys that a statement has found to be replaced."""
        for key in self._accounts:
            if current_key(key) != key and not (await self.of(key)).is_certain:
                self._checks[key].is_card = False
                with suppress(InputError):
                    self._names.save_check(self._checks[key])

    async def _update(self, check: KeyCheck) -> bool:
        """Look for a key's successor, and save the result; return False if it is uncertain."""
        account = await self._client.account(check.key)
        later = await successions(self._client, check.key)
        info = await self._client.info()  # Last, in case the node has just pruned.
        checked = check.checked_sequence if check.genesis_id == info.genesis_id else 0

        if info.first and account.next_sequence > checked:
            is_complete = await self._has_transaction(check.key, sequence=checked)
            if not is_complete and not await self._is_after_pruning(check.confirmed_us):
                return False

        check.successor = later[0].key if later else None
        check.genesis_id = info.genesis_id
        check.checked_sequence = account.next_sequence
        with suppress(InputError):  # In a read-only folder, the next command checks again.
            self._names.save_check(check)
        return True

    async def _after_pruning(self, check: KeyCheck) -> CurrentKey:
        """Accept a key with unchecked transactions if it is a card: no command replaces those."""
        key = check.key
        if not self._may_be_card(check) or await successions(self._client, key):
            return CurrentKey(key, is_certain=False)
        # Replacing a key empties its account, but so does spending a card's balance.
        is_card = check.is_card or (await self._client.account(key)).balance > 0
        return CurrentKey(key, is_certain=is_card, is_assumed_card=not is_card)

    def _may_be_card(self, check: KeyCheck) -> bool:
        if check.is_card is not None:
            return check.is_card
        # Releases before 0.5.0 did not record what is a card.
        named = self._accounts.get(check.key)
        return named is not None and named.kind == AccountKind.HOLDER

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
        client = self._client
        info = await self._client.info()
        if (oldest := await client.log(info.first)) and oldest[0].at_us < at_us:
            return True
        policy = client.policy or Policy(log_key(info.network, client.node_key))
        signed = await client.snapshot(policy)
        return signed is not None and signed[0].at_us < at_us
