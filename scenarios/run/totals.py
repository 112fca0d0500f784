"""Keeps the totals of a run for its dashboards, from the same journals as its summary."""

import time
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from ledger_core import TanglewayError, currency_in_use
from scenarios.checks.gathering import UNPAID_MAX
from scenarios.checks.result import SessionRow
from scenarios.run.cast import Cast
from scenarios.schema.roster import Agent
from tangleway.buying import trip_account_group
from tangleway.dashboard import RunTotals
from tangleway.dashboard.observed import RunSale
from tangleway.negotiation import DialogueState, Role, Service, unearned
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime import Entry
from tangleway.runtime.discovery.telemetry import public_id
from tangleway.runtime.journal.journal import is_sale

COMMIT_NS = 3_000_000_000
"""How long a journal is still read after its files have changed. [ns]"""


class _Sale(NamedTuple):
    buyer: str
    seller: str
    paid: int
    earned: int
    """What the buyer has earned by selling energy meanwhile. [base units]"""


class RunTally:
    """The payments of a run, by session."""

    def __init__(self, cast: Cast) -> None:
        self._cast = cast
        self._names = dict(cast.beginning.names)
        self._trips: Counter[str] = Counter()
        """By car: for how many of its trips the accounts are known."""
        self._sales: dict[str, _Sale] = {}
        self._ended: deque[RunSale] = deque()
        self._changed_us: dict[str, int] = {}
        self._reported = RunTotals(at_us=0, purchases=0, amount=0)
        self._versions: dict[Path, list[int]] = {}

    def read_journals(self) -> None:
        """Add the sales that have changed in the sellers' journals. This blocks."""
        from tangleway.runtime import JournalReader  # It loads a database's libraries.

        for agent in (each for each in self._cast.agents if not each.kind.ends_by_itself):
            path = self._cast.journal_path(agent)
            files = (path, path.with_name(f"{path.name}-wal"))
            # A journal that is being created or recovered is read again later.
            with suppress(OSError, TanglewayError):
                version = [each.stat().st_mtime_ns for each in files if each.exists()]
                if version != self._versions.get(path, []):
                    with JournalReader(path) as journal:
                        self.add(agent, journal.changed_sales(self._changed_us))
                    # A commit becomes visible some time after its last write.
                    if time.time_ns() - max(version) > COMMIT_NS:
                        self._versions[path] = version

    def add(self, seller: Agent, entries: Iterable[Entry]) -> None:
        """Add or replace the sales among the entries of a seller's journal."""
        for entry in (each for each in entries if each.role == Role.SELLER):
            state = DialogueState.decode(entry.snapshot)
            earned = state.fed_amount if entry.service == Service.CHARGE else 0
            if entry.paid or earned:
                buyer = self._buyer(entry.partner)
                self._sales[entry.dialogue] = _Sale(buyer, seller.name, entry.paid, earned)
            is_new = self._changed_us.get(entry.dialogue) != entry.changed_at_us
            if is_new and entry.ended and is_sale(entry):
                self._ended.append(self._listed(seller, entry, state, earned=earned))
            self._changed_us[entry.dialogue] = entry.changed_at_us

    def add_account(self, key: bytes, name: str) -> None:
        """Name the account of an agent that may have joined the run later."""
        self._names.setdefault(key.hex(), name)

    def ended_sales(self, now_us: int) -> Iterator[RunSale]:
        """Yield the sales that have ended since the last call."""
        while self._ended:
            yield replace(self._ended.popleft(), at_us=now_us)

    def add_result(self, sessions: Iterable[SessionRow]) -> None:
        """Add the sales in a run's result."""
        for each in sessions:
            self._sales[each.dialogue] = _Sale(each.buyer, each.seller, each.paid, each.earned)

    def totals(self, now_us: int) -> RunTotals:
        """Return the totals, with those of every agent."""
        paid = Counter[str]()
        earned = Counter[str]()
        purchases = 0
        currency = currency_in_use()
        for buyer, seller, bought, sold in self._sales.values():
            for payer, payee, amount in ((buyer, seller, bought), (seller, buyer, sold)):
                if amount:
                    purchases += amount > 0
                    rounded = currency.round(amount)
                    paid[payer] += rounded
                    earned[payee] += rounded

        agents = {it.name: (paid[it.name], earned[it.name]) for it in self._cast.agents}
        return RunTotals(at_us=now_us, purchases=purchases, amount=earned.total(), agents=agents)

    def changes(self, now_us: int) -> RunTotals | None:
        """Return the totals with the agents that have changed since the last call, if any have."""
        totals = self.totals(now_us)
        before = self._reported
        self._reported = totals
        changed = {
            name: sums
            for name, sums in totals.agents.items()
            if sums != before.agents.get(name, (0, 0))
        }
        has_changed = changed or totals.purchases != before.purchases
        return replace(totals, agents=changed) if has_changed else None

    def _listed(self, seller: Agent, entry: Entry, state: DialogueState, *, earned: int) -> RunSale:
        copied = ("service", "state", "reason", "unit", "quantity", "billed", "paid")
        return RunSale(
            **{name: getattr(entry, name) for name in copied},
            at_us=0,
            dialogue=public_id(entry.dialogue),
            receipt=entry.dialogue[:RECEIPT_NUMBER_DIGITS],
            buyer=self._buyer(entry.partner),
            seller=seller.name,
            place=state.terms.place if state.terms else "",
            unearned=unearned(state),
            sold_wh=state.fed_wh,
            earned=earned,
            opened_us=entry.opened_at_us,
            ended_us=entry.changed_at_us,
        )

    def _buyer(self, key: str) -> str:
        """Return the name of an account's owner, also for the account of a private trip."""
        if key not in self._names:
            for agent in self._cast.account_holders:
                group = trip_account_group(self._cast.key(agent))
                known = self._trips[agent.name]
                for number in range(known + 1, known + 1 + UNPAID_MAX):
                    self._names[group.fresh_account(number).public_key.hex()] = agent.name
                self._trips[agent.name] += UNPAID_MAX
        return self._names.setdefault(key, key)
