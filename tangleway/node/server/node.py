"""The node's core: it processes messages and one batch at a time, without sockets or threads.

::

    receive(message) ──► queue ─► judge_batch(): rules → log → replies
           └► questions           finish_batch(): indexes, tips, events
                └► answer()

The caller (`tangleway.node.server` or a simulation) passes in received messages, sends the returned
ones, and calls `judge_batch` while records are waiting. After each batch it calls `finish_batch`,
then `answer`; it also calls `answer` when nothing is waiting. It passes in no new messages before
both are done, so no question is answered with data that is not saved yet. Messages that arrive in
the meantime form the next batch.

After a start or an outage, submissions first wait at the *gate* (`ServiceGate`), which also sets
the ledger's time for each batch.

Replies and events are sent only after a batch is saved: if the log cannot be written, `judge_batch`
raises an error, and no client gets a verdict for the batch.
"""

from collections.abc import Callable
from random import Random

import msgspec
import numpy as np

from ledger_core import Records, Verdict
from tangleway.node.cosigning import LogEvidence, Notary
from tangleway.node.errors import RequestRefusedError
from tangleway.node.index import Indexer
from tangleway.node.log import LogEntry
from tangleway.node.process import Counts
from tangleway.node.protocol import (
    AskAccount,
    AskHistory,
    AskHold,
    AskOwnLog,
    AskReceipt,
    AskTips,
    AskTransaction,
    Message,
    SubmitRecords,
    Verdicts,
    encode,
    receive_request,
    refuse,
)
from tangleway.node.server.admission import (
    MEASURED_COST_MIN,
    RETRY_AFTER_MAX_S,
    AdmissionLimits,
    AdmissionQueue,
    LaneClassifier,
)
from tangleway.node.server.announcer import Announcer
from tangleway.node.server.answers import Answers
from tangleway.node.server.final_tips import FinalTips
from tangleway.node.server.payees import Payees
from tangleway.node.server.queries import QueryQueue
from tangleway.node.server.reading_rule import ReadingRule
from tangleway.node.server.service_gate import ServiceGate, UnsureClock
from tangleway.node.server.stakes import StakeMeter
from tangleway.node.server.submission import (
    Codes,
    Mask,
    PendingSubmission,
    SubmissionBatch,
    receive_submission,
)
from tangleway.node.snapshots import SnapshotAnswers
from tangleway.node.store import OpenedLedger

__all__ = ["Message", "Node"]


OF_THE_LATEST = (AskAccount, AskHistory, AskHold, AskOwnLog, AskReceipt, AskTips, AskTransaction)
"""Questions that only the latest copy of the ledger can answer. An old one would, for example,
return a used sequence number or omit a recent payment."""


class _BatchTimes(msgspec.Struct, frozen=True, kw_only=True):
    """How long a batch took. [µs]"""

    ended_us: int
    """When its verdicts were ready to be sent."""
    spent_us: int
    """The time from taking the batch until then."""
    judging_us: int
    """The part of that time for signatures and rules."""
    worked_us: int
    """The processor time for them; for a small batch, the elapsed time."""


class _Judged(msgspec.Struct, frozen=True, kw_only=True):
    """A judged batch whose indexes, events and measurements are not updated yet."""

    batch: SubmissionBatch
    cost: int
    """The batch's cost. [records]"""
    records: Records
    """The records, shape (n,)."""
    codes: Codes
    """The records' verdicts."""
    accepted: Records
    """The accepted records."""
    entry: LogEntry | None
    """The log entry with the accepted records."""
    answered: list[PendingSubmission]
    """The submissions that have all their verdicts now."""
    times: _BatchTimes

    @property
    def has_refusals(self) -> bool:
        return len(self.accepted) < len(self.codes)


class Node:
    """Judges submissions, and answers questions.

    Args:
        admission: The queue of submissions.
        notary: Signs checkpoints of the ledger's tree.
        clock: Returns the time. The ledger's time never runs backwards, even if this clock does.
            [µs]
        random: The random generator for the choice of tips.
        payees: Refuses a SETTLE that does not come from the payee; None accepts it from anybody.
        limits: The operator's limits; None admits all records that the rules allow.
        stakes: Meters memory and disk space; None does not limit them.
        unsure: Limits the ledger's time while the clock is not confirmed; None if the clock is
            right.
        may_serve: Returns whether this is known to be the latest copy of the ledger, on a machine
            whose clock is right. Until then submissions wait, and questions about the ledger get no
            answer, so that clients ask again.
        check_clock: Called once a second; raises an error if the machine's clock is wrong.
        worked_us: Returns the processor time of this process, which on a busy machine is less than
            the elapsed time; None uses the clock. [µs]
        is_public: Whether everybody reads everything; see `ReadingRule`.
    """

    def __init__(
        self,
        state: OpenedLedger,
        *,
        admission: AdmissionQueue,
        notary: Notary,
        clock: Callable[[], int],
        random: Random,
        payees: Payees | None = None,
        limits: AdmissionLimits | None = None,
        stakes: StakeMeter | None = None,
        unsure: UnsureClock | None = None,
        may_serve: Callable[[], bool] = lambda: True,
        check_clock: Callable[[], None] = lambda: None,
        worked_us: Callable[[], int] | None = None,
        is_public: bool = True,
    ) -> None:
        self._ledger = state.ledger
        self._log = state.log
        self._admission = admission
        self._payees = payees
        self._limits = limits
        self._stakes = stakes
        self._clock = clock
        self._worked_us = worked_us or clock

        self._judged: _Judged | None = None
        self._unanswered_requests: set[tuple[bytes, int]] = set()  # by connection and number
        self._late_replies: list[Message] = []  # to submissions refused when the gate opened
        self._classifier = LaneClassifier(state.ledger)
        self.gate = ServiceGate(
            state,
            clock=clock,
            peers=self._classifier,
            only_payees=payees is not None,
            may_serve=may_serve,
            check_clock=check_clock,
            unsure=unsure,
        )
        """Decides whether the node may serve, and with which ledger time."""

        self._spent_us = 0
        self._announcer = Announcer(clock())
        self._indexer = Indexer(state)
        self.counts = Counts()

        self._events: list[Message] = []
        self._evidence = LogEvidence(
            state, notary, self._announcer, clock=clock, events=self._events
        )
        tips = FinalTips(state, notary) if notary.policy.validators else state.tips
        self.answers = Answers(state, tips, random=random, clock=clock)
        self.answers.is_sure = self.gate.may_serve
        self.answers.is_private = not is_public
        signers = (notary.policy.log, *notary.policy.validators)
        operators = None if is_public else [each.public_key for each in signers]
        self.rule = ReadingRule(state.ledger, state.lookups, operators=operators, clock=clock)
        self.queries = self._create_query_queue(state)

    def _create_query_queue(self, state: OpenedLedger) -> QueryQueue:
        return QueryQueue(
            self.answers,
            self._evidence,
            SnapshotAnswers(state),
            rule=self.rule,
            balance_of=state.ledger.balance,
            counts=self.counts,
            clock=self._clock,
        )

    @property
    def has_records(self) -> bool:
        """Whether records are waiting to be judged.

        If the queue is empty, reading this also opens the gate if it may open, and queues the
        submissions that have waited there.
        """
        if self._admission.cost:
            return True
        if not self.gate.try_open():
            return self.gate.has_due_vouchers()
        for submission, sender in self.gate.take_waiting():
            self._queue_again(submission, sender)
        return self._admission.cost > 0

    @property
    def has_questions(self) -> bool:
        """Whether there are waiting questions that can be answered."""
        return self.queries.are_due

    @property
    def evidence(self) -> LogEvidence:
        """The log, its checkpoints and receipts, with all batches up to now."""
        self._indexer.catch_up()
        return self._evidence

    def revoked_subscribers(self) -> list[bytes]:
        """Return the subscribers' accounts that have lost their role; call this between batches."""
        return self.rule.revoked_accounts(self._indexer.catch_up)

    def receive(self, message: Message, sender: bytes = b"", address: str = "") -> Message | None:
        """Process a request.

        Args:
            message: The connection's identity, the header, and further frames.
            sender: The CURVE key of the connection; empty if it has none.
            address: The network from which it comes; empty if that is unknown.

        Returns:
            The reply, or None if a later `judge_batch` or `answer` returns it, or it is dropped.

        Raises:
            DamagedError: The index or the log cannot be read.
        """
        assert self._judged is None, "call `finish_batch` after each batch"
        peer = message[0]
        frames = message[1:]
        try:
            return self._handle(peer, frames, sender, address=address)
        except RequestRefusedError as refusal:
            self.counts.refuse(refusal.name)
            return refuse(peer, frames, refusal)

    def answer(self) -> list[Message]:
        """Answer waiting questions within the time limit; call this once after each batch.

        Raises:
            DamagedError: The index or the log cannot be read.
        """
        spent_us, self._spent_us = self._spent_us, 0
        if self.has_questions:
            self._indexer.catch_up()
        late, self._late_replies = self._late_replies, []
        return late + self.queries.answer(spent_us=spent_us)

    async def judge_batch(self) -> list[Message]:
        """Judge the next batch, save its accepted records, and return the replies.

        Then call `finish_batch`.

        Raises:
            LogWriteError: The log cannot be written; stop the node. No client has got a verdict for
                the batch.
            DamagedError: The index or the log cannot be read; stop the node.
        """
        assert self._judged is None, "call `finish_batch` after each batch"
        now_us = self.gate.read_clock()
        started_us = self.gate.last_read_us
        batch, records, verified = self._next_batch(now_us)
        at_us = self.gate.at_us

        # Judge the records. Reading the processor time lets Linux switch to another process, so
        # single payments do without it.
        cost = batch.cost
        work_clock = self._worked_us if cost >= MEASURED_COST_MIN else self._clock
        before_us = work_clock()
        positions = np.empty(len(records), "<i8")
        codes = self._ledger.apply(records, at=at_us, verified=verified, repeated=positions)
        worked_us = work_clock() - before_us
        judging_us = self._clock() - started_us

        # Write the accepted ones.
        verdicts = codes.tobytes()
        entry = None
        has_refusals = verdicts.count(Verdict.ACCEPTED) < len(verdicts)  # `codes.any` takes 10 µs
        accepted_rows = np.flatnonzero(codes == Verdict.ACCEPTED) if has_refusals else slice(None)
        accepted = records[accepted_rows]
        if len(accepted):
            entry = self._create_entry(batch, accepted, codes)
            positions[accepted_rows] = np.arange(entry.first, entry.first + entry.count)
            await self._append_timed(entry)

        # Answer.
        answered = batch.distribute(verdicts, positions.tobytes())
        ended_us = self._clock()
        self._spent_us = ended_us - started_us
        times = _BatchTimes(
            ended_us=ended_us, spent_us=self._spent_us, judging_us=judging_us, worked_us=worked_us
        )
        self._judged = _Judged(
            batch=batch,
            cost=cost,
            records=records,
            codes=codes,
            accepted=accepted,
            entry=entry,
            answered=answered,
            times=times,
        )
        return [self._reply(submission) for submission in answered]

    def finish_batch(self) -> list[Message]:
        """Update indexes, tips and measurements with the judged batch, and return the events.

        This is separate from `judge_batch` so that the replies do not have to wait for it.
        """
        judged, self._judged = self._judged, None
        assert judged is not None, "call `judge_batch` before `finish_batch`"
        events = []
        if judged.entry is not None:
            self._indexer.add(judged.entry)
            events.append(self._announcer.accepted(judged.entry))

        # Verdicts with numbers above ALREADY_ACCEPTED are refusals.
        if judged.has_refusals and (judged.codes > Verdict.ALREADY_ACCEPTED).any():
            event = self._announcer.refused(judged.records, judged.codes, at_us=self.gate.at_us)
            events.append(event)
            for peer in judged.batch.forgers(judged.codes):
                self._classifier.distrust(peer)

        self._measure(judged)
        return events

    def _measure(self, judged: _Judged) -> None:
        """Record what a batch has cost, for the next turns and for the metrics."""
        times = judged.times
        self._admission.record_duration(
            judged.cost,
            times.spent_us / 1e6,
            judging_s=times.judging_us / 1e6,
            worked_s=times.worked_us / 1e6,
        )

        self.counts.batches += 1
        self.counts.judged += len(judged.codes)
        self.counts.batch_records.add(len(judged.codes))
        self.counts.count(judged.codes.tobytes())
        self.counts.validation_us.add(times.judging_us)
        self.counts.submission_us.add_all(
            [times.ended_us - submission.received_us for submission in judged.answered]
        )

    def stop(self) -> list[Message]:
        """Refuse all waiting requests, and return the replies."""
        self._indexer.catch_up()
        waiting = [submission for submission, _ in self.gate.take_waiting()]
        for submission in waiting:
            submission.turn_away(Verdict.BUSY, RETRY_AFTER_MAX_S)
        return [self._reply(submission) for submission in (*waiting, *self._admission.clear())]

    def take_events(self) -> list[Message]:
        """Return the events about checkpoints and cosignatures since the last call."""
        events = self._events[:]
        del self._events[: len(events)]  # another thread may add one in the meantime
        return events

    def metrics(self) -> Message:
        """Return the event with the node's metrics; call it once a second."""
        return self._announcer.metrics(
            self._ledger,
            self._admission,
            self.counts,
            at_us=self._clock(),
            outdated_clients=self.rule.outdated_clients(),
        )

    def _handle(
        self, peer: bytes, frames: list[bytes], sender: bytes, *, address: str
    ) -> Message | None:
        request = receive_request(frames)
        if isinstance(request, SubmitRecords):
            submission = receive_submission(peer, request, frames[1:])
            if self._limits is not None:
                self._limits.check(submission.records)
            return self._submit(submission, sender)

        if isinstance(request, OF_THE_LATEST) and not self.gate.may_serve():
            return None
        self._indexer.catch_up()
        return self.queries.ask(peer, request, frames, sender=sender, address=address)

    def _next_batch(self, now_us: int) -> tuple[SubmissionBatch, Records, Mask | None]:
        """Take the next batch, and set the ledger's time for it.

        Returns:
            The batch, its records, and which of them have valid signatures, if that was checked.
        """
        if not self._admission.cost:  # then the gate has vouchers from an outage, see `has_records`
            batch = SubmissionBatch(self.gate.take_vouchers())
            return batch, batch.records(), None
        batch = SubmissionBatch(self._admission.take())
        records = batch.records()
        return batch, records, self.gate.set_ledger_time(records, now_us)

    def _submit(self, submission: PendingSubmission, sender: bytes) -> Message | None:
        """Queue a submission, or keep it at the gate; repeating a waiting one has no effect.

        Returns:
            The reply if all its records are refused at once; None if it has to wait.
        """
        request_key = submission.peer, submission.request
        if request_key in self._unanswered_requests:
            return None
        self.gate.read_clock()
        submission.received_us = self.gate.last_read_us

        if submission.unanswered and not self.gate.admits(submission):
            if not self.gate.keep_waiting(submission, sender):
                submission.turn_away(Verdict.BUSY, RETRY_AFTER_MAX_S)
                return self._reply(submission)
            self._unanswered_requests.add(request_key)
            return None

        # Each check may give verdicts to some records or to all, which lowers `unanswered`.
        if self._payees is not None:
            self._payees.refuse_others(submission, sender)
        if self._stakes is not None and not self._stakes.admits(
            submission, waiting_cost=self._admission.cost
        ):
            submission.turn_away(Verdict.BUSY, RETRY_AFTER_MAX_S)
            self._indexer.catch_up()  # so that the next attempt finds a fresh account's opener
        is_queued = submission.unanswered > 0 and self._admission.admit(
            submission, self._classifier.lane(submission)
        )
        if is_queued:
            self._unanswered_requests.add(request_key)
            if submission.unanswered < submission.count:  # count refusals that reach no batch
                self.counts.count(bytes(code for code in submission.codes if code))
            return None
        self.counts.count(bytes(submission.codes))
        return self._reply(submission)

    def _queue_again(self, submission: PendingSubmission, sender: bytes) -> None:
        """Queue a submission that had to wait for the gate."""
        self._unanswered_requests.discard((submission.peer, submission.request))
        reply = self._submit(submission, sender)
        if reply is not None:
            self._late_replies.append(reply)

    def _reply(self, submission: PendingSubmission) -> Message:
        """Create the reply to a submission, which may then be submitted again."""
        self._unanswered_requests.discard((submission.peer, submission.request))
        header = Verdicts(request=submission.request, retry_after_s=submission.retry_after_s)
        return [submission.peer, encode(header), bytes(submission.codes + submission.positions)]

    def _create_entry(self, batch: SubmissionBatch, accepted: Records, codes: Codes) -> LogEntry:
        """Create the log entry with the accepted records and their payloads."""
        first = self._log.size
        payloads = batch.payloads()
        if payloads:
            # The n-th accepted record of the batch has the position first + n - 1.
            positions = first - 1 + np.cumsum(codes == Verdict.ACCEPTED)
            payloads = {
                int(positions[index]): payload
                for index, payload in sorted(payloads.items())
                if codes[index] == Verdict.ACCEPTED
            }
        return LogEntry(
            first=first,
            at_us=self.gate.at_us,
            records=accepted.tobytes(),
            payloads=tuple(payloads.items()),
        )

    async def _append_timed(self, entry: LogEntry) -> None:
        started_us = self._clock()
        await self._log.append(entry)
        if entry.payloads and self._stakes is not None:
            self._stakes.add_payloads(sum(len(payload) for _, payload in entry.payloads))
        self.counts.written += 1
        took_us = self._clock() - started_us
        self.counts.write_us += took_us
        self.counts.log_write_us.add(took_us)
