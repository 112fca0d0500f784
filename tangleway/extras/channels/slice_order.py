"""Passes on a reader's signed slices once each and in order, and reports what is missing.

If the publisher can resend missed slices, later ones are *held* until those have arrived.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from itertools import dropwhile

from tangleway.extras.channels.absences import ABSENCES_MAX, Absence
from tangleway.extras.channels.annex import Annex
from tangleway.extras.channels.checked_slices import CheckedSlice
from tangleway.extras.channels.gaps import (
    ChannelGap,
    SlicePosition,
    absence_after,
    absence_text,
    gap_before,
    gap_through,
    messages_text,
    time_text,
)

HELD_MAX = 64
"""Maximum number of held slices. Older ones are dropped, because the publisher resends them."""


class SliceOrder:
    """A reader's place in a channel.

    Args:
        deliver: Is called with each slice.
        on_problem: Is called with a sentence for each gap.
    """

    def __init__(
        self, *, deliver: Callable[[CheckedSlice], None], on_problem: Callable[[str], None]
    ) -> None:
        self._deliver = deliver
        self._on_gap = on_problem
        self.position: SlicePosition | None = None
        """Everything up to this slice was delivered, reported as missing, or is not wanted."""
        self._delivered: SlicePosition | None = None
        self.held: dict[int, CheckedSlice] = {}
        self.head: Annex | None = None
        """The annex of the publisher's latest slice."""
        self.needs_request = asyncio.Event()
        """Set when the publisher should be asked at once."""
        self.can_ask = False
        """Whether the reader has a way to ask the publisher."""
        self._wants_all = False
        self._has_reported_old = False
        self._reported_absences: deque[Absence] = deque(maxlen=HELD_MAX * ABSENCES_MAX)
        self.was_excluded = False
        """Whether the publisher has refused the reader a key since the last delivered slice."""
        self.is_stopped = False
        """Whether nothing further is delivered or reported."""

    def continue_after(self, last: SlicePosition | None) -> None:
        """Begin after the last slice in the reader's file; without one, want the whole history."""
        self.position = last
        self._delivered = last
        self._wants_all = True

    @property
    def has_history(self) -> bool:
        """Whether the publisher can resend slices to this reader."""
        return self.can_ask and self.head is not None and self.head.has_history

    @property
    def start(self) -> int:
        """The lowest slice number that the reader still wants."""
        return min([0 if self.position is None else self.position.number + 1, *self.held])

    def lacks(self, annex: Annex) -> bool:
        """Return whether the slice of an annex is still wanted."""
        return self.position is None or self.position.number < annex.number

    def announce(self, annex: Annex) -> None:
        """Record that the publisher has signed a slice."""
        is_first = self.head is None
        if self.head is None or annex.number >= self.head.number:
            self.head = annex
        if self._wants_all and self.has_history:
            if is_first:
                self.needs_request.set()
        elif self.position is None:
            self.position = SlicePosition.of(annex)

    def add(self, checked: CheckedSlice) -> None:
        """Deliver or hold a slice that has just been signed."""
        if self._is_old(checked):
            if not self._is_of_same_count(checked) and not self._has_reported_old:
                self._has_reported_old = True
                self._on_gap(
                    f"slice {checked.signed.number} is older than the last one received, so such"
                    " slices are ignored: if the publisher's clock was set back, restart this"
                    " reader with a new file"
                )
            return
        self.held[checked.signed.number] = checked
        if len(self.held) > HELD_MAX:
            del self.held[min(self.held)]
        self.release(through=-1 if self.has_history else max(self.held))
        if self.held:
            self.needs_request.set()

    def release(self, *, through: int) -> None:
        """Deliver the held slices up to a number, and then those that follow without a gap."""
        for number in sorted(self.held):
            if number > through and not self._follows(self.held[number]):
                return
            self.pass_on(self.held.pop(number))

    def pass_on(self, checked: CheckedSlice) -> None:
        """Deliver a slice unless it is old; first report what is missing before it and in it."""
        signed = checked.signed
        self.held.pop(signed.number, None)
        if self.is_stopped or self._is_old(checked):
            return
        is_admission = self.was_excluded and self._delivered is None
        if self.position is not None and not is_admission:
            self._report(gap_before(self.position, signed, checked.annex))
        for absence in checked.absences:
            self.report_absence(absence)
        if missing := self._count_missing(checked):
            self._on_gap(
                f"{messages_text(missing)} of slice {signed.number}, signed at"
                f" {time_text(signed.at_us)} UTC, did not arrive: {self._cause()}"
            )

        # A retained annex can overtake the first slice. All that follows that slice is wanted.
        is_ahead = self.position is None or self.position.number <= signed.number
        if is_ahead or self._delivered is None or self._delivered.number >= signed.number:
            self.position = checked.position
        self._delivered = checked.position
        self.was_excluded = False
        self._deliver(checked)

    def report_absence(self, absence: Absence) -> None:
        """Report once that the publisher may have missed messages of its source."""
        period = absence_after(self._delivered or self.position, absence)
        if period and absence not in self._reported_absences and not self.is_stopped:
            self._reported_absences.append(absence)
            self._on_gap(f"{absence_text(period)}: messages of that time may be missing")

    def skip_through(self, annex: Annex) -> None:
        """Report everything that is missing up to the slice of an annex, and stop wanting it."""
        if self.lacks(annex):
            if self.position is not None:
                self._report(gap_through(self.position, annex))
            self.position = SlicePosition.of(annex)

    def _is_old(self, checked: CheckedSlice) -> bool:
        last = self._delivered
        if last is None or checked.signed.number > last.number:
            return False
        # A publisher that has restarted without its state may number from 0 again.
        return checked.signed.at_us <= last.at_us or self._is_of_same_count(checked)

    def _is_of_same_count(self, checked: CheckedSlice) -> bool:
        """Return whether the publisher has counted a slice together with the last delivered one."""
        last = self._delivered and self._delivered.annex
        return last is not None and checked.annex is not None and checked.annex.first == last.first

    def _follows(self, checked: CheckedSlice) -> bool:
        """Return whether nothing is missing before a slice, or in it."""
        annex = checked.annex
        if annex is None or self._count_missing(checked):
            return False
        return (
            annex.slices == 1 if self.position is None else annex.previous <= self.position.number
        )

    def _count_missing(self, checked: CheckedSlice) -> int:
        """Count a slice's missing messages, except those from before the reader's start."""
        messages = checked.evidence.messages
        if self._delivered is None and not (self._wants_all and self.has_history):
            messages = tuple(dropwhile(lambda data: data is None, messages))
        return messages.count(None)

    def _report(self, gap: ChannelGap | None) -> None:
        if gap is not None and not self.is_stopped:
            self._on_gap(f"{gap} did not arrive: {self._cause()}")

    def _cause(self) -> str:
        if self.was_excluded:
            return "this reader had no access meanwhile"
        if self.has_history:
            return "the publisher no longer has them, or this reader had no access"
        return "the publisher does not resend them"
