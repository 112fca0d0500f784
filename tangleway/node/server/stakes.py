"""Meters what records occupy after they are accepted: memory and disk space.

New accounts, open holds and payloads cost their owners nothing. Each of the three has a *free
amount* for all clients together, which honest networks rarely use up. Until then, nothing is
checked.

Beyond it, such a record needs a *stake*. Time is divided into *periods*, and in each an account may
submit one such record for every `STAKE.most` base units that it had when the period began. Nothing
is paid or locked. Keys are free and money can be passed on, but at that moment it was in a single
account. So a thousand keys get no more than one key, and no flood uses up the share of an account
that has money. A hold of `SMALL_HOLD` or more is its own stake, since its money is locked for as
long as it takes memory.

A submission without enough stake gets `BUSY`, so clients repeat it. This is a rule of the node, not
of the ledger: validators and replays accept these records.
"""

from collections.abc import Callable

import numpy as np

from ledger_core import (
    RECORD_SIZE,
    SIGNED_SIZE,
    Kind,
    Ledger,
    parse_records,
    verify_signature,
)
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.limits import STAKE
from tangleway.node.server.submission import COST_UNIT, PendingSubmission
from tangleway.node.settings import LimitSettings

PERIOD_US = 300 * US_PER_S
"""Length of a period. Money that has just arrived counts as a stake after this time at most.
[µs]"""

SMALL_HOLD = 10_000
"""Smallest hold that needs no further stake: a gigabyte of such holds locks 40,000 tokens. [base
units]"""

UNMETERED_BALANCE = 10_000 * STAKE.most
"""Balance from which an account is not metered, so that a treasury or a large till does not wait
for a second check of each signature. [base units]"""

RECOUNT_RECORDS = 4_096
"""Maximum number of accepted records after which the open holds are counted again."""

MEASURE_EVERY_US = US_PER_S
"""How long a measurement of the disk is used. [µs]"""

COPIES = 2
"""How often a new payload may be on the disk: in the write-ahead log and in the database."""

BUDGET_SHARE = 4
"""Divisor for the part of the size limit that free payloads may fill in a day."""


class StakeMeter:
    """Decides whether there is memory and disk space for a submission.

    Args:
        clock: Returns the current time. [µs]
        spare_bytes: Returns how much more the disk may store. [bytes]
        budget_bytes: The size limit of the data directory, if it has one. [bytes]
    """

    def __init__(
        self,
        ledger: Ledger,
        limits: LimitSettings,
        *,
        clock: Callable[[], int],
        spare_bytes: Callable[[], int],
        budget_bytes: int | None = None,
    ) -> None:
        self._ledger = ledger
        self._limits = limits
        self._spare_bytes = spare_bytes
        self._free_payload_bytes = limits.payload_bytes_per_day
        if budget_bytes is not None:
            self._free_payload_bytes = min(self._free_payload_bytes, budget_bytes // BUDGET_SHARE)

        self._begin_day(clock())
        self._check_room_for_holds()
        self._measured_us: int | None = None
        self._room_bytes = 0

        self._period_us: int | None = None
        self._balance_at_start: Callable[[bytes], int] = ledger.balance
        self._staked: dict[bytes, set[int]] = {}
        """By account: the sequence numbers for which it has used a stake in this period."""

    def admits(self, submission: PendingSubmission, *, waiting_cost: int) -> bool:
        """Return whether a submission may be queued, and use up the stakes that it needs.

        Args:
            waiting_cost: The cost of all queued records, which may be payloads. [records]
        """
        now_us = submission.received_us
        if not 0 <= now_us - self._day_us < US_PER_DAY:
            self._begin_day(now_us)
        if self._ledger.size >= self._recount_at:
            self._check_room_for_holds()

        lacks_room = submission.payloads and not self._has_room(waiting_cost * COST_UNIT, now_us)
        if lacks_room and not self._are_decided(submission):
            return False
        rows = self._rows_that_need_stakes(submission)
        return not rows or self._use_stakes(submission, rows, now_us)

    def add_payloads(self, size: int) -> None:
        """Count payloads that were written. [bytes]"""
        self._payload_bytes_today += size
        self._room_bytes -= size

    def _begin_day(self, now_us: int) -> None:
        self._day_us = now_us
        self._accounts_max = self._ledger.account_count + self._limits.accounts_per_day
        self._payload_bytes_today = 0

    def _check_room_for_holds(self) -> None:
        """Count the open holds; that takes too long to do it for each submission."""
        free_holds = self._limits.open_holds - self._ledger.open_hold_count
        self._are_holds_free = free_holds > 0
        self._recount_at = self._ledger.size + min(max(abs(free_holds), 1), RECOUNT_RECORDS)

    def _has_room(self, waiting_bytes: int, now_us: int) -> bool:
        """Return whether the disk has room for more payloads than those that are waiting."""
        if self._measured_us is None or not 0 <= now_us - self._measured_us < MEASURE_EVERY_US:
            self._measured_us = now_us
            self._room_bytes = self._spare_bytes() // COPIES
        return self._room_bytes >= waiting_bytes

    def _are_decided(self, submission: PendingSubmission) -> bool:
        """Return whether all records with payloads have used sequence numbers, so none is stored.

        A client that has missed its verdict must get it, even if the disk is full now.
        """
        records = parse_records(submission.records)[list(submission.payloads)]
        return all(
            int(record["sequence"]) < self._ledger.next_sequence(record["issuer"].tobytes())
            for record in records
        )

    def _rows_that_need_stakes(self, submission: PendingSubmission) -> list[int]:
        """Return the indexes of the records that need something whose free amount is used up."""
        are_accounts_free = self._ledger.account_count < self._accounts_max
        are_payloads_free = self._payload_bytes_today < self._free_payload_bytes
        rows = [] if are_payloads_free else list(submission.payloads)
        if are_accounts_free and self._are_holds_free:
            return rows

        records = parse_records(submission.records)
        is_hold = records["kind"] == Kind.HOLD
        needs_stake = np.zeros(len(records), np.bool_)
        needs_stake[rows] = True
        if not self._are_holds_free:
            needs_stake |= is_hold & (records["amount"] < SMALL_HOLD)
        if not are_accounts_free:
            is_payment = is_hold | (records["kind"] == Kind.TRANSFER)
            needs_stake |= is_payment & ~self._ledger.have_accounts(records["target"])
        return [int(row) for row in np.flatnonzero(needs_stake)]

    def _use_stakes(self, submission: PendingSubmission, rows: list[int], now_us: int) -> bool:
        """Use a stake for each of these records; return False at the first that gets none."""
        if self._period_us is None or not 0 <= now_us - self._period_us < PERIOD_US:
            self._period_us = now_us
            self._balance_at_start = self._ledger.remember_balances()
            self._staked.clear()

        return all(
            self._use_stake(submission.records[row * RECORD_SIZE : (row + 1) * RECORD_SIZE])
            for row in rows
        )

    def _use_stake(self, encoded: bytes) -> bool:
        """Use a stake of a record's issuer, and return whether the record may pass.

        Only the issuer itself can use up its stakes: forged and repeated records use none.
        """
        record = parse_records(encoded)[0]
        issuer, sequence = record["issuer"].tobytes(), int(record["sequence"])
        balance = self._balance_at_start(issuer)
        staked = self._staked.get(issuer, set())
        if balance >= UNMETERED_BALANCE or sequence in staked:
            return True
        if sequence < self._ledger.next_sequence(issuer):
            return True  # The ledger cannot accept it again.

        if len(staked) >= balance // STAKE.most:
            return False
        if not verify_signature(issuer, encoded[:SIGNED_SIZE], encoded[SIGNED_SIZE:]):
            return False
        self._staked.setdefault(issuer, staked).add(sequence)
        return True
