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
their turns shrink until a round fits into `ROUND_BATCHES`. And if a round takes several batches, a
connection with only a few records gets its first turn in the next one. The last of these *head
starts* are for accounts with money.

**Proof.** Strangers can name an issuer on many connections, with repeated or forged records, to
make its lanes' shares tiny. But they cannot send a new record of it. So in a crowd of lanes, those
that have done so share the issuer's turn only with each other.

**Quick batches.** A few single payments that wait beside many records get a batch of their own
first, so they do not wait for those to be checked. The next batch is a usual round again.

**Weight.** Records that need look-ups on disk take longer than their cost says. A lane's weight is
the measured factor, normally 1, and its turn is divided by it. It decays when the look-ups stop.

**Limits on waiting records.** Each lane has a limit, and so have all lanes together. The last
quarter of the total is reserved for empty lanes, and half of that for connections on which only a
few records wait. More than a thousand connections can fill that, too. So such records also get into
a full queue if they have a proof. What is queued never loses its place. Payloads are checked only
when there is room for them. Refusing takes time, too: so if very many lanes have filled the queue,
or hold seconds of work, further submissions of busy connections are dropped without an answer.
Clients repeat them.

**Limits on memory.** Some records are refused although the ledger's rules allow them, since
accounts and holds need memory. Each account is kept forever, and each open hold with its record
until it ends, but both cost their owner almost nothing. So an operator may set a smallest payment
that opens an account, and a longest duration of holds. Validators and replays have no such limits.
The number of accounts and holds is metered in `stakes`.
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from struct import Struct

import numpy as np

from ledger_core import (
    BATCH_MAX,
    RECORD_SIZE,
    SIGNED_SIZE,
    SMALL_BATCH_MAX,
    TOKEN,
    Kind,
    Ledger,
    Records,
    Verdict,
    parse_records,
    record_ids,
    verify_signature,
)
from ledger_core.units import S_PER_DAY
from tangleway.limits import CROWD_BACKLOG, FEW_RECORDS, STAKED_HEAD_STARTS
from tangleway.node.errors import RequestRefusedError
from tangleway.node.log import ISSUER, TARGET, VALID_FOR
from tangleway.node.protocol import PAYLOAD_SIZE_MAX, RequestRefusal
from tangleway.node.server.submission import (
    COST_UNIT,
    LaneKey,
    LookedUp,
    PendingSubmission,
    SubmissionPiece,
)
from tangleway.node.settings import LANE_COST_MAX, QUANTUM, ROOM_COST_MAX, LimitSettings

TURN_S = 0.0006
"""Longest time for judging the records of one issuer's turn while other issuers are active. A
newcomer waits for at most two batches, each of this length plus a fixed cost of 0.8 ms. [s]"""

BATCH_S = 0.04
"""Maximum time for checking one batch. Longer batches would hardly be more efficient. [s]"""

CROWD_BATCH_S = 0.012
"""The elapsed time for checking a batch while many issuers wait, unless its writing takes longer.
A purchase asks the node about twenty times, and waits for a batch each time. [s]"""

REST_SHARE = 0.5
"""The turn of an issuer may always take this share of a batch's fixed cost, even if that is longer
than TURN_S. With a slow disk, shorter turns would help no issuer, and delay all of them."""

LOOKUP_WEIGHT = 8.0
"""Cost of a record that must be looked up on disk, as a multiple of a usual record's cost. It is
assumed until the real cost has been measured."""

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
        self._elapsed_record_s = _RECORD_MIN_S  # including look-ups and other processes
        self._latest_record_s = _RECORD_MIN_S  # the same, in the latest batch alone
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

    @property
    def crowd_batch_records(self) -> int:
        """The size of a batch while many issuers wait. [records]"""
        record_s = max(self._elapsed_record_s, self._latest_record_s)  # A flood begins suddenly.
        return int(max(CROWD_BATCH_S, self._overhead_s) / record_s)

    def checking_s(self, cost: int) -> float:
        """Return how long it would take to check records, with the machine as busy as now. [s]"""
        return cost * self._elapsed_record_s

    def record_duration(
        self,
        cost: int,
        seconds: float,
        *,
        judging_s: float,
        worked_s: float | None = None,
        lookups: int = 0,
    ) -> float:
        """Record how long a batch took.

        Args:
            cost: The batch's cost. [records]
            seconds: The time between taking the batch and answering it. [s]
            judging_s: The part of `seconds` for signatures and rules. [s]
            worked_s: The processor time of that part. While other processes are busy, it is shorter
                than `judging_s`, and gives the true cost of a record. If the cost were estimated
                too high, batches would be too small, and all clients would wait longer. [s]
            lookups: The number of its records that were looked up on disk. If there are any, the
                batch does not change the estimate for usual records.

        Returns:
            The cost of a record that was looked up, as a multiple of a usual record's cost.
        """
        if seconds <= 0:
            return LOOKUP_WEIGHT
        self.rate = max(self.rate + NEWEST * (cost / seconds - self.rate), 1.0)
        self._overhead_s += NEWEST * (seconds - judging_s - self._overhead_s)
        if cost < MEASURED_COST_MIN:
            return LOOKUP_WEIGHT

        elapsed_s = self._latest_record_s = max((judging_s - _FIXED_S) / cost, _RECORD_MIN_S)
        self._elapsed_record_s += NEWEST * (elapsed_s - self._elapsed_record_s)

        own_s = judging_s if worked_s is None else min(judging_s, worked_s)
        record_s = max((own_s - _FIXED_S) / cost, _RECORD_MIN_S)
        if lookups:
            # All time beyond the usual is attributed to the records that were looked up.
            return 1.0 + max(record_s / self._record_s - 1.0, 0.0) * cost / lookups
        if judging_s > 0:
            self._record_s += NEWEST * (record_s - self._record_s)
        return 1.0


@dataclass(slots=True)
class Share:
    """An issuer's lanes on all connections."""

    lanes: int = 0
    """Number of the issuer's queues (lanes) that contain waiting records."""
    proven: int = 0
    """How many of them are proven, see `Lane.is_proven`."""

    @property
    def needs_proofs(self) -> bool:
        """Whether the lanes are a crowd with few proofs. A payee could repeat one on any number."""
        return self.proven < CROWD_LANES < self.lanes


@dataclass(slots=True, eq=False)
class Lane:
    """The waiting records of one issuer on one connection."""

    key: LaneKey
    """The connection and the issuer."""
    share: Share
    """All lanes of the same issuer."""
    queue: deque[PendingSubmission] = field(default_factory=deque)
    """The submissions, in the order of their arrival."""
    cost: int = 0
    """The total cost of the submissions. [records]"""
    deficit: float = 0.0
    """How many records may still be taken from this queue in this round. [records]"""
    in_round: bool = False
    """Whether the lane has begun its turn, and continues it in the next batch."""
    last_piece: SubmissionPiece | None = None
    """The lane's latest records in a batch; None once they are checked for a proof."""
    is_proven: bool = False
    """Whether it has sent a new record of the issuer; checked only in a crowd or a full queue."""

    def mark_as_proven(self) -> None:
        if not self.is_proven:
            self.is_proven = True
            self.share.proven += 1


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

HEAD_START_BALANCE = TOKEN
"""The balance for `STAKED_HEAD_STARTS`: less than a usual purchase. [base units]"""

SubmissionCheck = Callable[[PendingSubmission], bool]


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

    def has_proof(self, submission: PendingSubmission) -> bool:
        """Return whether the first record is new, and signed by an issuer with an account."""
        if self.lane(submission)[1] == COMMON_LANE:
            return False

        encoded = submission.records[:RECORD_SIZE]
        record = parse_records(encoded)[0]
        if record["kind"] in (Kind.SETTLE, Kind.RELEASE, Kind.RECLAIM):
            is_new = self._ledger.hold(encoded[TARGET]) is not None
        else:
            is_new = int(record["sequence"]) >= self._ledger.next_sequence(submission.issuer)
        if not is_new:
            return False

        is_signed = verify_signature(
            submission.issuer, encoded[:SIGNED_SIZE], encoded[SIGNED_SIZE:]
        )
        if not is_signed:
            self.distrust(submission.peer)
        return is_signed

    def has_stake(self, submission: PendingSubmission) -> bool:
        """Return whether the first record has a proof, and its issuer has money."""
        has_money = self._ledger.balance(submission.issuer) >= HEAD_START_BALANCE
        return has_money and self.has_proof(submission)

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

PROVEN_FACTOR = 1.25
"""How full records with a proof may make the queue, as a multiple of its limit."""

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

CROWD_ISSUERS = 32
"""With more waiting issuers, batches are shorter: see `CROWD_BATCH_S`."""

BATCH_COST_MIN = 2 * (1 + PAYLOAD_SIZE_MAX // COST_UNIT)
"""The smallest size of a batch. Head starts may take one half, and the other must have room for a
record with the largest payload. [records]"""

CROWD_LANES = 8
"""With more lanes of one issuer, they form a crowd, in which proven lanes get a larger share."""

ANSWERED_LANES_MAX = 200
"""With more lanes, a refusal for each of them would noticeably delay all other requests."""

QUICK_LANES_MAX = 32
"""With more lanes there are no quick batches: a round takes long then, and so does the search."""

ABOUT_BATCHES = 1_024
"""The number of batches for which an issuer still counts as active after its last record. With
short batches this is one or two seconds, so a client that sends one record after another stays
active between them."""

HEAVY_LANES_MAX = 4_096
"""Maximum number of lanes whose weights are remembered; the oldest is forgotten first."""

LIGHT = 1.1
"""A lane's weight is forgotten when it has fallen to this value; then the lane has full turns."""

FORGETTING = 0.98
"""Factor by which a lane's weight decays with each turn; new look-ups raise it again."""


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
        self._quantum = quantum
        self._lanes: dict[LaneKey, Lane] = {}
        self._shares: dict[bytes, Share] = {}
        self._turns: deque[Lane] = deque()
        self._weights: dict[LaneKey, float] = {}
        self._pace = BatchPace()
        self._batches = 0
        self._last_contended_batch = -ABOUT_BATCHES  # the last one with several issuers waiting
        self._was_quick = False
        self._head_starts = 0  # records that went to the front since the last round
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

    @property
    def has_crowd(self) -> bool:
        """Whether records wait in very many lanes."""
        return len(self._lanes) > ANSWERED_LANES_MAX

    def is_crowded_out(self, peer: bytes, records: bytes) -> bool:
        """Return whether a submission is a part of a crowd's flood, and finds no room or time.

        The issuer is not looked up, so a connection's common lane counts for each of them.
        """
        if not self.has_crowd:
            return False
        if self._size_by_peer.get(peer, 0) <= FEW_RECORDS.most:
            return False
        if len(records) > RECORD_SIZE and self._pace.checking_s(self.cost) > CROWD_BACKLOG.most:
            return True

        has_lane = (peer, records[ISSUER]) in self._lanes or (peer, COMMON_LANE) in self._lanes
        reserve = NEWCOMERS_SHARE if has_lane else SMALL_NEWCOMERS_SHARE
        return not self._has_room(len(records) // RECORD_SIZE, 1.0 - reserve)

    def admit(
        self,
        submission: PendingSubmission,
        key: LaneKey,
        has_proof: SubmissionCheck = lambda _: False,
        *,
        has_stake: SubmissionCheck = lambda _: False,
    ) -> bool:
        """Queue a submission, or refuse it if there is no room or nothing to judge.

        Args:
            submission: The submission; if it is not queued, all its records have verdicts.
            key: The connection and issuer of its lane.
            has_proof: See `LaneClassifier.has_proof`; called only in a crowd or a full queue.
            has_stake: See `LaneClassifier.has_stake`; called only if head starts are scarce.

        Returns:
            Whether the submission is queued.
        """
        lane = self._lanes.get(key)
        waiting = 0 if lane is None else lane.cost
        if waiting and waiting + submission.cost > self._lane_max:
            submission.turn_away(Verdict.RATE_LIMITED, self._retry_after_s(waiting * self.lanes))
            return False

        size = submission.cost + submission.ballast
        are_few = self._size_by_peer.get(key[0], 0) + size <= min(FEW_RECORDS.most, self._room_max)
        reserve = NEWCOMERS_SHARE if waiting else SMALL_NEWCOMERS_SHARE
        is_full = not self._has_room(size, 1.0 if are_few or not self.cost else 1.0 - reserve)
        if is_full and not (are_few and self._has_extra_room(size, key) and has_proof(submission)):
            submission.turn_away(Verdict.BUSY, self._retry_after_s(self.cost))
            return False

        submission.check_payloads()
        if not submission.unanswered:
            return False

        is_proven = is_full
        if lane is None:
            lane = self._open_lane(key)
            is_proven = is_full or (lane.share.needs_proofs and has_proof(submission))
            if are_few:
                self._give_head_start(lane, submission, has_stake)
        if is_proven:
            lane.mark_as_proven()
        submission.lane = key
        lane.queue.append(submission)
        lane.cost += submission.cost
        self.cost += submission.cost
        self._ballast += submission.ballast
        self._add_size(key[0], submission.cost + submission.ballast)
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
        if not pieces:  # A quick batch may leave head starts at the front.
            self._head_starts = 0

        turn_factor = 1
        while self._turns and not pieces:
            self._take_round(pieces, turn_factor)
            turn_factor *= 2
        return pieces

    def record_duration(
        self,
        cost: int,
        seconds: float,
        *,
        judging_s: float = 0.0,
        worked_s: float | None = None,
        looked_up: Sequence[LookedUp] = (),
    ) -> None:
        """Record how long a batch took.

        The issuers' shares and waiting times are calculated from this.

        Args:
            cost: The batch's cost. [records]
            seconds: The time between taking the batch and answering it. [s]
            judging_s: The part of `seconds` for signatures and rules. [s]
            worked_s: The processor time of that part, see `BatchPace.record_duration`. [s]
            looked_up: The submissions whose records were looked up on disk.
        """
        lookups = sum(entry.lookups for entry in looked_up)
        weight = self._pace.record_duration(
            cost, seconds, judging_s=judging_s, worked_s=worked_s, lookups=lookups
        )
        for entry in looked_up:
            self._raise_weight(entry.lane, 1.0 + (weight - 1.0) * entry.lookups / entry.count)

    def clear(self) -> list[PendingSubmission]:
        """Refuse all waiting submissions, since the node is stopping."""
        waiting = [submission for lane in self._turns for submission in lane.queue]
        for submission in waiting:
            submission.turn_away(Verdict.BUSY, RETRY_AFTER_MAX_S)
        self._lanes.clear()
        self._shares.clear()
        self._turns.clear()
        self._size_by_peer.clear()
        self.cost = self._ballast = 0
        return waiting

    def _has_room(self, size: int, usable_part: float) -> bool:
        """Return whether more records fit into a part of the limit for all lanes. [records]"""
        return self.cost + self._ballast + size <= self._room_max * usable_part

    def _has_extra_room(self, size: int, key: LaneKey) -> bool:
        """Return whether a full queue would take more records of an issuer, given a proof."""
        share = self._shares.get(key[1])
        has_few_lanes = share is None or share.proven < CROWD_LANES
        return has_few_lanes and self._has_room(size, PROVEN_FACTOR)

    def _add_size(self, peer: bytes, change: int) -> None:
        if size := self._size_by_peer.pop(peer, 0) + change:
            self._size_by_peer[peer] = size

    def _give_head_start(
        self, lane: Lane, submission: PendingSubmission, has_stake: SubmissionCheck
    ) -> None:
        """Let the first records of the newest lane pass, if a round takes several batches.

        Such records get at most half of a batch, so that the other lanes keep moving.
        """
        if self.cost <= BATCH_COST_MIN:  # The usual case needs no calculation.
            return
        batch_records = self._batch_size()
        if self.cost <= batch_records and self.lanes <= BATCH_LANES_MAX:
            return

        size = submission.cost + submission.ballast
        left = min(batch_records, BATCH_LANES_MAX) // 2 - self._head_starts - size
        if left < STAKED_HEAD_STARTS.most:
            if left < 0 or size > 1 or lane.share.proven or not has_stake(submission):
                return
            lane.mark_as_proven()  # So the issuer's other connections get none of this reserve.

        self._head_starts += size
        lane.deficit, lane.in_round = size, True  # This is its whole turn.
        self._turns.rotate()

    def _open_lane(self, key: LaneKey) -> Lane:
        share = self._shares.setdefault(key[1], Share())
        share.lanes += 1
        lane = self._lanes[key] = Lane(key, share)
        self._turns.append(lane)
        return lane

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
        return (
            lane.cost <= QUICK_COST_MAX and lane.share.lanes == 1 and lane.key not in self._weights
        )

    def _take_round(self, pieces: list[SubmissionPiece], turn_factor: int) -> None:
        """Take records from each lane, as many as its turn allows and the batch has room for."""
        room = self._batch_size()
        turn = self._turn_size() * turn_factor
        for turns in range(1, len(self._turns) + 1):
            lane = self._turns[0]
            if not lane.in_round:
                lane.deficit += self._begin_lane_turn(lane, turn)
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
        usual = max(self._pace.batch_records, self._quantum, BATCH_COST_MIN)
        if len(self._shares) <= CROWD_ISSUERS:
            return usual
        return min(max(self._pace.crowd_batch_records, BATCH_COST_MIN), usual)

    def _turn_size(self) -> int:
        """Return how many records an issuer may send in a round. [records]"""
        if self._batches - self._last_contended_batch >= ABOUT_BATCHES:  # no other issuer is active
            return self._quantum
        others = max(len(self._shares) - 1, 1)
        fair_turn = max(self._pace.turn_records, TURN_MIN) * others
        round_records = ROUND_BATCHES * max(self._pace.batch_records, self._quantum)
        return min(fair_turn, self._quantum, max(round_records // others, 1))

    def _begin_lane_turn(self, lane: Lane, turn: int) -> float:
        """Return a lane's share of its issuer's turn, and let the lane's weight decay. [records]

        The weight is the cost of the lane's records relative to usual ones, and shortens its turn.
        """
        sharers = lane.share.lanes
        if sharers > CROWD_LANES:
            if lane.last_piece is not None:
                self._mark_if_proven(lane, lane.last_piece)
            if lane.is_proven:
                sharers = max(lane.share.proven, CROWD_LANES)

        weight = self._weights.pop(lane.key, 1.0) if self._weights else 1.0
        if weight > LIGHT:
            self._weights[lane.key] = weight * FORGETTING
        return turn / sharers / weight

    def _mark_if_proven(self, lane: Lane, piece: SubmissionPiece) -> None:
        """Mark a lane as proven if its last piece shows that. Each piece is checked only once."""
        lane.last_piece = None
        if not lane.is_proven and piece.begins_with_new_record(lane.key[1]):
            lane.mark_as_proven()

    def _take_from(self, lane: Lane, pieces: list[SubmissionPiece], room: int) -> int:
        """Move records from a lane into the batch, as many as its turn allows; return their cost.

        Args:
            pieces: The batch, to which the records are added.
            room: The highest cost that still fits into the batch. [records]

        Returns:
            The cost of these records. [records]
        """
        taken = ballast = 0
        while lane.queue:
            submission = lane.queue[0]
            piece = submission.take(max(min(int(lane.deficit), room - taken), 0))
            if piece is not None:
                pieces.append(piece)
                lane.last_piece = piece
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
        lane.share.lanes -= 1
        lane.share.proven -= lane.is_proven
        if not lane.share.lanes:
            del self._shares[lane.key[1]]

    def _raise_weight(self, key: LaneKey, weight: float) -> None:
        """Raise a lane's weight to a measured value, unless it is higher already."""
        self._weights[key] = max(weight, self._weights.pop(key, 1.0))
        while len(self._weights) > HEAVY_LANES_MAX:
            del self._weights[next(iter(self._weights))]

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
        has_quick_check = len(content) <= QUICK_CHECK_MAX * RECORD_SIZE and not self._first_payment
        if has_quick_check and max(_VALID_FOR.iter_unpack(content))[0] <= self._hold_s_max:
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
