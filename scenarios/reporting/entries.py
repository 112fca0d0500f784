"""The ledger's records as a page shows them: with names, and with their parents."""

from collections.abc import Iterable, Mapping
from itertools import islice

import msgspec

from ledger_core import Kind
from scenarios.checks.evidence import LedgerRecord

ENTRIES_MAX = 8_000
"""Enough for the funds of the largest scenario's agents, and for all purchases that are
animated."""

KEY_DIGITS = 8
"""How much of an account's key stands for an unknown owner."""


class TangleEntry(msgspec.Struct, frozen=True, kw_only=True):
    """One accepted record."""

    id: str
    at_us: int
    kind: str
    payer: str
    payee: str
    amount: int
    parents: tuple[int, ...]
    """The indexes of the earlier entries that it refers to."""


def tangle_entries(
    records: Iterable[LedgerRecord], names: Mapping[str, str]
) -> tuple[TangleEntry, ...]:
    """Return the first records of a ledger; `names` has the owners of accounts by key."""
    names = dict(names)
    entries = list[TangleEntry]()
    indexes = dict[str, int]()

    def name_of(key: str) -> str:
        if key in indexes:  # It is the id of a hold.
            return entries[indexes[key]].payee
        return names.get(key, f"{key[:KEY_DIGITS]}…")

    for record in islice(records, ENTRIES_MAX):
        if record.kind is Kind.GENESIS:
            names[record.target] = "treasury"
        entry = TangleEntry(
            id=record.id,
            at_us=record.at_us,
            kind=record.kind.name.lower(),
            payer=name_of(record.issuer),
            payee=name_of(record.target),
            amount=record.amount,
            parents=tuple(sorted({indexes[each] for each in record.parents if each in indexes})),
        )
        indexes[record.id] = len(entries)
        entries.append(entry)
    return tuple(entries)
