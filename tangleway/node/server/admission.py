"""Admission control: each issuer has a queue (a lane), and the lanes take turns.

**Lanes.** A submission waits in a lane for the issuer of its first record and the connection it
came from. So nobody can fill another issuer's lane by naming that issuer on their own connection.
Records of unknown issuers share one lane per connection, so inventing issuers brings no additional
turns. The same holds for all records of a connection that has sent invalid signatures.

**Cost.** Turns and limits are measured in cost, whose unit is one record without a payload. A
payload adds to its record's cost, see `COST_UNIT`.

**Order.** Records of one submission always keep their order, even when they are spread over several
batches. So later ones may depend on earlier ones (spend money they brought, name them as parents,
close their holds), whoever issued them. Submissions of one lane keep their order, too. Between
lanes there is no fixed order: a client that sends dependent records of several issuers puts them
into one submission, or waits for the first answer. A submission with many issuers counts only for
the first of them.

**Turns.** The lanes take turns by deficit round robin. A batch is one round, in which every lane
may send as many records as its turn allows, plus what it could not use while it waited. An issuer's
turn is a fixed number of records (the quantum), shared by its lanes on all connections. While other
issuers are active, it is limited to `TURN_S` of judging for each other waiting issuer. So a
newcomer during a flood waits for one short batch and is in the next one, and with many issuers
batches are only as long as necessary. Accounts cost almost nothing, so if very many issuers wait,
their turns shrink until a round fits into `ROUND_BATCHES`.

**Quick batches.** A few single payments that wait beside many records get a batch of their own
first, so they do not wait for those to be checked. The next batch is a usual round again.

**Limits on waiting records.** Each lane has a limit, and so have all lanes together. The last
quarter of the total is reserved for empty lanes, and half of that for connections on which only a
few records wait. What is queued never loses its place. Payloads are checked only when there is room
for them.

**Limits on memory.** Some records are refused although the ledger's rules allow them, since
accounts and holds need memory. Each account is kept forever, and each open hold with its record
until it ends, but both cost their owner almost nothing. So an operator may set a smallest payment
that opens an account, and a longest duration of holds. Validators and replays have no such limits.
The number of accounts and holds is metered in `stakes`.
"""

from collections import deque
from struct import Struct

import msgspec
import numpy as np

from ledger_core import (
    BATCH_MAX,
    RECORD_SIZE,
    SMALL_BATCH_MAX,
    Kind,
    Ledger,
    Records,
    Verdict,
    parse_records,
    record_ids,
)
from ledger_core.units import S_PER_DAY
from tangleway.basics.limits import FEW_RECORDS
from tangleway.node.errors import RequestRefusedError
from tangleway.node.log import VALID_FOR
from tangleway.node.protocol import PAYLOAD_SIZE_MAX, RequestRefusal
from tangleway.node.server.submission import (
    COST_UNIT,
    LaneKey,
    PendingSubmission,
    SubmissionPiece,
)
from tangleway.node.settings import LANE_COST_MAX, QUANTUM, ROOM_COST_MAX, LimitSettings

TURN_S = 0.0006
"""Longest time for judging the records of one issuer's turn while other issuers are active. A
newcomer waits for at most two batches, each of this length plus a fixed cost of 0.8 ms. [s]"""

BATCH_S = 0.04
"""Maximum time for checking one batch. Longer batches would hardly be more efficient. [s]"""


REST_SHARE = 0.5
"""The turn of an issuer may always take this share of a batch's fixed cost, even if that is longer
than TURN_S. With a slow disk, shorter turns would help no issuer, and delay all of them."""


RATE_START = 10_000.0
"""Number of records per second that the node is assumed to process, until this is measured.
[records/s]"""

NEWEST = 0.1
"""The weight of the newest batch in moving averages: they adapt within about ten batches."""

_FIXED_S = 0.0004
"""The measured time for judging a batch of one record, which is almost all fixed cost. [s]"""

_RECORD_MIN_S = 1e-7
"""The time that the node needs to check one record is never estimated lower than this. It is also
the estimate before the first measurement. [s]"""

QUICK_COST_MAX = SMALL_BATCH_MAX
"""Size of a quick batch: the ledger checks up to this many records without arrays. [records]"""

MEASURED_COST_MIN = QUICK_COST_MAX + 1
"""Size of the smallest batch that is used to measure the time per record. Smaller ones are checked
in another way, so their time is no guide for large ones. [records]"""


class BatchPace:
    """Measures batches, and calculates how many records can be judged in a given time."""

    def __init__(self) -> None:
        self.rate = RATE_START
        """How many records the node processes in a second, including all work for their batches.
        [1/s]"""
        self._record_s = _RECORD_MIN_S
        self._overhead_s = 0.0

    @property
    def turn_records(self) -> int:
        """Base size of an issuer's turn.

        If n others are waiting, an issuer may have up to n times this number of records in a batch.
        [records]
        """
        return int(max(TURN_S, REST_SHARE * self._overhead_s) / self._record_s)

    @property
    def batch_records(self) -> int:
        """The size of a batch. [records]"""
        return min(int(BATCH_S / self._record_s), BATCH_MAX)

    def record_duration(
        self, cost: int, seconds: float, *, judging_s: float, worked_s: float | None = None
    ) -> None:
        """Record how long a batch took.

        Args:
            cost: The batch's cost. [records]
            seconds: The time between taking the batch and answering it. [s]
            judging_s: The part of `seconds` for signatures and rules. [s]
            worked_s: The processor time of that part. While other processes are busy, it is shorter
                than `judging_s`, and gives the true cost of a record. If the cost were estimated
                too high, batches would be too small, and all clients would wait longer. [s]
        """
        if seconds <= 0:
            return
        self.rate = max(self.rate + NEWEST * (cost / seconds - self.rate), 1.0)
        self._overhead_s += NEWEST * (seconds - judging_s - self._overhead_s)
        if cost >= MEASURED_COST_MIN and judging_s > 0:
            own_s = judging_s if worked_s is None else min(judging_s, worked_s)
            record_s = max((own_s - _FIXED_S) / cost, _RECORD_MIN_S)
            self._record_s += NEWEST * (record_s - self._record_s)


class Lane(msgspec.Struct, eq=False, gc=False):
    """The waiting records of one issuer on one connection."""

    key: LaneKey
    """The connection and the issuer."""
    queue: deque[PendingSubmission] = msgspec.field(default_factory=deque)
    """The submissions, in the order of their arrival."""
    cost: int = 0
    """The total cost of the submissions. [records]"""
    deficit: float = 0.0
    """How many records may still be taken from this queue in this round. [records]"""
    in_round: bool = False
    """Whether the lane has begun its turn, and continues it in the next batch."""


DISTRUSTED_MAX = 4_096
"""Maximum number of connections that are remembered because they sent invalid signatures; the
oldest is forgotten first."""

KNOWN_MAX = 65_536
"""Maximum number of account keys that are remembered in a set (6 MB); a full set is emptied. The
set finds a single key ten times as fast as the ledger's arrays, which are made for many keys at
once."""

COMMON_LANE = b""
"""Value that replaces the issuer in the key of a connection's shared queue. This queue gets all
records whose issuers are unknown, and all records of connections that have sent invalid
signatures."""


class LaneClassifier:
    """Assigns each submission to a queue (lane), normally the queue of its account."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger
        self._distrusted: dict[bytes, None] = {}
        self._cached_accounts: set[bytes] = set()

    def lane(self, submission: PendingSubmission) -> LaneKey:
        issuer = submission.issuer
        is_known = issuer in self._cached_accounts or self._look_up_and_cache(issuer)
        if not is_known or submission.peer in self._distrusted:
            issuer = COMMON_LANE
        return submission.peer, issuer

    def distrust(self, peer: bytes) -> None:
        """Remember that a connection has sent an invalid signature."""
        self._distrusted[peer] = None
        while len(self._distrusted) > DISTRUSTED_MAX:
            del self._distrusted[next(iter(self._distrusted))]

    def distrusts(self, peer: bytes) -> bool:
        """Return whether a connection has sent an invalid signature."""
        return peer in self._distrusted

    def _look_up_and_cache(self, issuer: bytes) -> bool:
        """Return whether a key has an account, and cache it if so: accounts are never removed."""
        if not self._ledger.has_account(issuer):
            return False
        if len(self._cached_accounts) >= KNOWN_MAX:
            self._cached_accounts.clear()
        self._cached_accounts.add(issuer)
        return True


NEWCOMERS_SHARE = 0.25
"""Share of the queue that is reserved for clients that have no waiting records yet."""

SMALL_NEWCOMERS_SHARE = NEWCOMERS_SHARE / 2
"""The share for connections with few waiting records: one connection can open many lanes."""


RETRY_AFTER_MIN_S = 0.02
"""The shortest wait before trying again: one or two batches. [s]"""

RETRY_AFTER_MAX_S = 5.0
"""A busy node asks clients to try again after some time. This is the longest time that it names,
because clients would not wait longer. [s]"""

TURN_MIN = 16
"""Smallest number of records that an issuer may add to a batch in its turn, even on a slow machine:
with less, the fixed cost of batches would dominate. [records]"""

ROUND_BATCHES = 2
"""Number of full batches that a round may take. A newcomer waits for one round."""

BATCH_LANES_MAX = 512
"""Number of turns after which a batch ends: each takes about 20 µs, even without a record."""


BATCH_COST_MIN = 1 + PAYLOAD_SIZE_MAX // COST_UNIT
"""The smallest size of a batch: room for a record with the largest payload. [records]"""

QUICK_LANES_MAX = 32
"""With more lanes there are no quick batches: a round takes long then, and so does the search."""

ABOUT_BATCHES = 1_024
"""The number of batches for which an issuer still counts as active after its last record. With
short batches this is one or two seconds, so a client that sends one record after another stays
active between them."""


class AdmissionQueue:
    """Queues submissions fairly, and divides them into batches.

    A lane is the queue of one issuer on one connection.

    Args:
        lane_max: The limit for one lane. [records]
        room_max: The limit for all lanes together. [records]
        quantum: The records that an issuer may send in a round. [records]
    """

    def __init__(
        self,
        *,
        lane_max: int = LANE_COST_MAX,
        room_max: int = ROOM_COST_MAX,
        quantum: int = QUANTUM,
    ) -> None:
        self._lane_max = lane_max
        self._room_max = room_max
        self._open_room = int(room_max * (1 - NEWCOMERS_SHARE))  # the part without reserves
        self._quantum = quantum
        self._lanes: dict[LaneKey, Lane] = {}
        self._shares: dict[bytes, int] = {}  # by issuer: the number of lanes that share its turn
        self._turns: deque[Lane] = deque()
        self._pace = BatchPace()
        self._batches = 0
        self._last_contended_batch = -ABOUT_BATCHES  # the last one with several issuers waiting
        self._was_quick = False
        self._ballast = 0  # of all waiting submissions
        self._size_by_peer: dict[bytes, int] = {}  # cost and ballast of each connection's lanes
        self.cost = 0
        """The total cost of all waiting records. [records]"""

    @property
    def lanes(self) -> int:
        """The number of lanes in which records wait."""
        return len(self._lanes)

    @property
    def issuers(self) -> int:
        """The number of issuers with waiting records; all unknown ones count as one."""
        return len(self._shares)

    def admit(self, submission: PendingSubmission, key: LaneKey) -> bool:
        """Queue a submission, or refuse it if there is no room or nothing to judge.

        Args:
            submission: The submission; if it is not queued, all its records have verdicts.
            key: The connection and issuer of its lane.

        Returns:
            Whether the submission is queued.
        """
        lane = self._lanes.get(key)
        waiting = 0 if lane is None else lane.cost
        if waiting and waiting + submission.cost > self._lane_max:
            submission.turn_away(Verdict.RATE_LIMITED, self._retry_after_s(waiting * self.lanes))
            return False

        peer, issuer = key
        size = self.cost + self._ballast + submission.cost + submission.ballast
        if size > self._open_room and not self._has_reserve(submission, peer, is_new=not waiting):
            submission.turn_away(Verdict.BUSY, self._retry_after_s(self.cost))
            return False

        if submission.payloads:
            submission.check_payloads()
        if not submission.unanswered:
            return False

        if lane is None:
            lane = Lane(key)
            self._lanes[key] = lane
            self._shares[issuer] = self._shares.get(issuer, 0) + 1
            self._turns.append(lane)
        lane.queue.append(submission)
        lane.cost += submission.cost
        self.cost += submission.cost
        self._ballast += submission.ballast
        self._add_size(peer, submission.cost + submission.ballast)
        return True

    def take(self) -> list[SubmissionPiece]:
        """Take the next batch: one round through all queues (lanes), up to the size limit.

        If no lane's turn is large enough for its next record, turns are doubled in the next round,
        until one is. A quick batch may come between two rounds.
        """
        self._batches += 1
        if len(self._shares) > 1:
            self._last_contended_batch = self._batches

        pieces = [] if self._was_quick else self._take_quick_batch()
        self._was_quick = bool(pieces)

        if not pieces and self._does_everything_fit():
            return self._take_everything()

        turn_factor = 1
        while self._turns and not pieces:
            self._take_round(pieces, turn_factor)
            turn_factor *= 2
        return pieces

    def record_duration(
        self, cost: int, seconds: float, *, judging_s: float = 0.0, worked_s: float | None = None
    ) -> None:
        """Record how long a batch took, see `BatchPace`. Turns and waits are calculated from it."""
        self._pace.record_duration(cost, seconds, judging_s=judging_s, worked_s=worked_s)

    def clear(self) -> list[PendingSubmission]:
        """Refuse all waiting submissions, since the node is stopping."""
        waiting = [submission for lane in self._turns for submission in lane.queue]
        for submission in waiting:
            submission.turn_away(Verdict.BUSY, RETRY_AFTER_MAX_S)
        self._forget_all_lanes()
        return waiting

    def _has_reserve(self, submission: PendingSubmission, peer: bytes, *, is_new: bool) -> bool:
        """Return whether a submission may use the reserves, and they have room for it.

        Args:
            is_new: Whether its lane is empty.
        """
        size = submission.cost + submission.ballast
        if not self.cost or self._size_by_peer.get(peer, 0) + size <= FEW_RECORDS.most:
            usable_share = 1.0
        else:
            usable_share = 1.0 - (SMALL_NEWCOMERS_SHARE if is_new else NEWCOMERS_SHARE)
        return self.cost + self._ballast + size <= self._room_max * usable_share

    def _add_size(self, peer: bytes, change: int) -> None:
        if size := self._size_by_peer.pop(peer, 0) + change:
            self._size_by_peer[peer] = size

    def _does_everything_fit(self) -> bool:
        """Return whether one round would empty all lanes, as it does unless the node is behind."""
        if self.cost > self._batch_size() or len(self._turns) > BATCH_LANES_MAX:
            return False
        turn = self._turn_size()
        shares = self._shares
        return not any(
            lane.in_round or lane.cost * shares[lane.key[1]] > turn for lane in self._turns
        )

    def _take_everything(self) -> list[SubmissionPiece]:
        """Take the same as such a round, without counting each lane's turn."""
        pieces = []
        for lane in self._turns:
            for submission in lane.queue:
                while submission.cost and (piece := submission.take(submission.cost)):
                    pieces.append(piece)
        self._forget_all_lanes()
        return pieces

    def _forget_all_lanes(self) -> None:
        self._lanes.clear()
        self._shares.clear()
        self._turns.clear()
        self._size_by_peer.clear()
        self.cost = 0
        self._ballast = 0

    def _take_quick_batch(self) -> list[SubmissionPiece]:
        """Empty the short lanes, if their records fit into a quick batch and the others don't."""
        pieces: list[SubmissionPiece] = []
        if self.cost <= QUICK_COST_MAX or self.lanes > QUICK_LANES_MAX:
            return pieces

        short = [lane for lane in self._turns if self._fits_quick_batch(lane)]
        short_cost = sum(lane.cost for lane in short)
        if short_cost <= QUICK_COST_MAX < self.cost - short_cost:
            for lane in short:
                lane.deficit = lane.cost
                self._take_from(lane, pieces, lane.cost)
                self._turns.remove(lane)
                self._forget_lane(lane)
        return pieces

    def _fits_quick_batch(self, lane: Lane) -> bool:
        """Return whether a lane has all that its issuer has sent, and that is quickly checked."""
        return lane.cost <= QUICK_COST_MAX and self._shares[lane.key[1]] == 1

    def _take_round(self, pieces: list[SubmissionPiece], turn_factor: int) -> None:
        """Take records from each lane, as many as its turn allows and the batch has room for."""
        room = self._batch_size()
        turn = self._turn_size() * turn_factor
        for turns in range(1, len(self._turns) + 1):
            lane = self._turns[0]
            if not lane.in_round:
                lane.deficit += turn / self._shares[lane.key[1]]
                lane.in_round = True
            if lane.deficit >= 1:  # In a crowd, most lanes must save up for a record.
                room -= self._take_from(lane, pieces, room)
            if lane.queue and lane.deficit > room:
                break  # the lane continues with the rest of its turn, first in the next batch
            lane.in_round = False
            if lane.queue:
                self._turns.rotate(-1)
            else:
                self._forget_lane(self._turns.popleft())
            # An enlarged turn is only meant to get one costly record into the batch.
            if room == 0 or (pieces and (turn_factor > 1 or turns >= BATCH_LANES_MAX)):
                break

    def _batch_size(self) -> int:
        """Return the highest cost of the next batch. [records]"""
        return max(self._pace.batch_records, self._quantum, BATCH_COST_MIN)

    def _turn_size(self) -> int:
        """Return how many records an issuer may send in a round. [records]"""
        if self._batches - self._last_contended_batch >= ABOUT_BATCHES:  # no other issuer is active
            return self._quantum
        others = max(len(self._shares) - 1, 1)
        fair_turn = max(self._pace.turn_records, TURN_MIN) * others
        round_records = ROUND_BATCHES * max(self._pace.batch_records, self._quantum)
        return min(fair_turn, self._quantum, max(round_records // others, 1))

    def _take_from(self, lane: Lane, pieces: list[SubmissionPiece], room: int) -> int:
        """Move records from a lane into the batch, as many as its turn allows; return their cost.

        Args:
            pieces: The batch, to which the records are added.
            room: The highest cost that still fits into the batch. [records]

        Returns:
            The cost of these records. [records]
        """
        taken = 0
        ballast = 0
        while lane.queue:
            submission = lane.queue[0]
            piece = submission.take(max(min(int(lane.deficit), room - taken), 0))
            if piece is not None:
                pieces.append(piece)
                taken += piece.cost
                lane.deficit -= piece.cost
            # A piece also ends before a record that has its verdict already, so a submission may
            # give several. Only a missing piece shows that the allowance is used up.
            if not submission.cost:
                ballast += lane.queue.popleft().ballast
            elif piece is None:
                break
        lane.cost -= taken
        self.cost -= taken
        self._ballast -= ballast
        self._add_size(lane.key[0], -taken - ballast)
        return taken

    def _forget_lane(self, lane: Lane) -> None:
        assert lane.cost == 0, "an empty lane has no cost"
        del self._lanes[lane.key]
        if others := self._shares.pop(lane.key[1]) - 1:
            self._shares[lane.key[1]] = others

    def _retry_after_s(self, cost: int) -> float:
        """Return how long a client should wait before it sends its records again. [s]"""
        wait_s = cost / self._pace.rate
        return min(max(wait_s, RETRY_AFTER_MIN_S), RETRY_AFTER_MAX_S)


QUICK_CHECK_MAX = 64
"""Up to this size, a submission is checked faster without arrays. [records]"""

_VALID_FOR = Struct(f"<{VALID_FOR.start}xI{RECORD_SIZE - VALID_FOR.stop}x")
"""Reads only the field `valid_for` of a record."""


class AdmissionLimits:
    """Refuses submissions with records that need too much memory.

    Args:
        ledger: The ledger, with its accounts and records.
        limits: The operator's limits.
    """

    def __init__(self, ledger: Ledger, limits: LimitSettings) -> None:
        self._ledger = ledger
        self._hold_s_max = limits.hold_days * S_PER_DAY
        self._first_payment = limits.first_payment

    def check(self, content: bytes) -> None:
        """Check submitted records against the operator's limits.

        Args:
            content: The records, one after another.

        Raises:
            RequestRefusedError: The limits forbid a record that is not on the ledger yet.
        """
        if len(content) <= QUICK_CHECK_MAX * RECORD_SIZE and not self._first_payment:
            is_single = len(content) == RECORD_SIZE
            (longest_s,) = (
                _VALID_FOR.unpack(content) if is_single else max(_VALID_FOR.iter_unpack(content))
            )
            if longest_s <= self._hold_s_max:
                return  # most submissions are of this kind, and arrays take ten times as long

        records = parse_records(content)
        is_too_long = records["valid_for"] > self._hold_s_max
        if is_too_long.any():
            is_too_long &= records["kind"] == Kind.HOLD
            self._refuse_unless_accepted(
                records[is_too_long],
                "This node accepts no hold that lasts longer than"
                f" {self._hold_s_max // S_PER_DAY} days: agree on an earlier end.",
            )

        if self._first_payment:
            small = records["amount"] < self._first_payment
            small &= np.isin(records["kind"], (Kind.TRANSFER, Kind.HOLD))
            opening = [
                row
                for row in np.flatnonzero(small).tolist()
                if not self._ledger.has_account(records["target"][row].tobytes())
            ]
            self._refuse_unless_accepted(
                records[opening],
                "This node opens an account only for a first payment of at least"
                f" {self._first_payment} base units: pay that much.",
            )

    def _refuse_unless_accepted(self, records: Records, reason: str) -> None:
        """Refuse records, unless all of them were accepted before."""
        if len(records) and (self._ledger.positions(record_ids(records)) < 0).any():
            raise RequestRefusedError(RequestRefusal.NOT_ADMITTED, reason)
