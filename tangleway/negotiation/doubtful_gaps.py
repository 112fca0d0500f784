"""Decides who pays for a charge after a gap, in which its site could not see the cable.

A gap is *doubtful* if nothing proves the car, and it was long, somebody else has tried the outlet,
or such a try could not have been noticed for long. The charge then goes on, and so does its bill,
which never shrinks and still ends at the agreed amount. But the site *waives* all that it has
billed since the gap began: it has not `earned` that, and refunds it at the end. So a later try or
proof can still change who pays, and buyers of all releases get their money back.

A payer can provoke gaps, so the agent limits the waived energy. The rest is billed, and *marked*.
The restore of a backup is a gap without such a limit, which no proof ends.
"""

from msgspec.structs import replace

from ledger_core.units import US_PER_S
from tangleway.negotiation.bill import next_chunk
from tangleway.negotiation.endings import CAR_CHANGE_S
from tangleway.negotiation.exposure import earned
from tangleway.negotiation.memory import DialogueState
from tangleway.negotiation.messages import CableGap, CarDetails, CarEvidence

UNWATCHED_S = 300
"""How long another driver's try may go unnoticed before a gap is doubtful: longer than a restart
of a site or a station. [real s]"""


class DoubtfulGaps:
    """Keeps the `gap` in a seller's state up to date."""

    def __init__(self, memory: DialogueState) -> None:
        self._memory = memory
        self._evidence = CarEvidence()
        self._tried_us = 0
        self._waivable_wh: int | None = None
        self._unanswered_since_us = 0

    def update(
        self, gap_us: tuple[int, int] | None, *, is_doubtful: bool, tried_us: int, waivable_wh: int
    ) -> None:
        """Process what the site knows; call this before the reading to which it belongs.

        Args:
            gap_us: The start and the end of the purchase's latest gap. [µs since 1970]
            is_doubtful: Whether that gap is doubtful unless the buyer proves its car.
            tried_us: When the site itself has noticed another driver's try. [µs since 1970]
            waivable_wh: The most energy that this sale may give away.
        """
        memory = self._memory
        self._tried_us = tried_us
        self._waivable_wh = waivable_wh
        if gap_us is None or memory.final:
            return
        from_us, until_us = gap_us
        gap = memory.gap
        if gap is not None and until_us <= gap.until_us:
            self._judge()
            return

        if gap is not None and (gap.is_doubtful or (gap.covers(from_us) and not gap.is_proved)):
            memory.gap = replace(gap, until_us=until_us)
        else:
            memory.gap = self._new_gap(from_us, until_us)
        memory.metered_at_us = 0  # The next reading tells the buyer.
        self._judge(is_doubtful=is_doubtful)

    def waive_rest(self, from_us: int, until_us: int) -> None:
        """Waive all that follows the latest reading, because the site was restored in a gap."""
        memory = self._memory
        earlier = memory.gap
        if memory.final or (earlier is not None and earlier.is_waiving):
            return
        gap = replace(self._new_gap(from_us, until_us), is_doubtful=True, is_waiving=True)
        if earlier is not None:  # What it has waived stays waived.
            energy_wh = gap.energy_wh - earlier.waived_wh
            gap = replace(gap, energy_wh=energy_wh, cost=gap.cost - earlier.waived)
        memory.gap = gap
        memory.metered_at_us = 0  # The next reading tells the buyer.
        self._count_waiver()

    def record_chunk(self, now_us: int) -> None:
        """Waive the bill's new chunk if that is due."""
        self._unanswered_since_us = self._unanswered_since_us or now_us
        self._count_waiver()

    def record_answer(self, evidence: CarEvidence | None, now_us: int) -> None:
        """Process a buyer's voucher or stop. A kiosk that was off for long has noticed no tries."""
        self._evidence = evidence or self._evidence
        since_us = self._unanswered_since_us or now_us
        self._unanswered_since_us = 0
        if (gap := self._memory.gap) is None:
            return
        was_kiosk_off = bool(self._car.payer) and now_us - since_us > UNWATCHED_S * US_PER_S
        self._judge(is_doubtful=was_kiosk_off and gap.covers(max(since_us, gap.from_us)))

    def awaits_evidence(self, now_us: int) -> bool:
        """Return whether a try or a proof may come soon, so that vouchers must not be rare."""
        gap = self._memory.gap
        return gap is not None and not gap.is_proved and gap.covers(now_us)

    @property
    def _car(self) -> CarDetails:
        call = self._memory.call
        return call.car if call is not None and call.car is not None else CarDetails()

    def _new_gap(self, from_us: int, until_us: int) -> CableGap:
        memory = self._memory
        bill = memory.bill
        if memory.terms and memory.first and memory.latest:
            start = bill.chunks[-1].end if bill.chunks else memory.first
            bill = bill.plus(next_chunk(memory.terms, bill, start=start, end=memory.latest))
        return CableGap(
            from_us=from_us,
            until_us=until_us,
            energy_wh=bill.usage.energy_wh,
            cost=earned(replace(memory, bill=bill, gap=None)),
            is_doubtful=False,
        )

    def _judge(self, *, is_doubtful: bool = False) -> None:
        memory = self._memory
        gap = memory.gap
        if gap is None or gap.is_proved or memory.restored_at_us:
            return
        is_car_seen = self._evidence.proved_us >= gap.until_us - CAR_CHANGE_S * US_PER_S
        is_tried = gap.covers(self._evidence.tried_us) or gap.covers(self._tried_us)

        # The final chunk has promised the refund, so no proof counts after it.
        if (is_car_seen or self._car.is_own_outlet) and not memory.final:
            memory.gap = replace(
                gap, is_doubtful=False, is_proved=True, is_waiving=False, waived_wh=0, waived=0
            )
        elif (is_doubtful or is_tried) and not gap.is_doubtful:
            memory.gap = replace(gap, is_doubtful=True, is_waiving=True)
            self._count_waiver()
        if memory.gap is not gap and not memory.final:
            memory.metered_at_us = 0

    def _count_waiver(self) -> None:
        memory = self._memory
        gap = memory.gap
        if gap is None or not gap.is_waiving:
            return
        since_wh = max(0, memory.bill.usage.energy_wh - gap.energy_wh)
        since = max(0, earned(replace(memory, gap=None)) - gap.cost)
        # After a restart, the bill cannot grow before the agent has named the limit.
        most_wh = None if self._waivable_wh is None else max(self._waivable_wh, gap.waived_wh)
        if most_wh is None or since_wh < most_wh:
            memory.gap = replace(gap, waived_wh=since_wh, waived=since)
            return
        new_wh = max(1, since_wh - gap.waived_wh)
        waived = gap.waived + (since - gap.waived) * (most_wh - gap.waived_wh) // new_wh
        memory.gap = replace(gap, is_waiving=False, waived_wh=most_wh, waived=waived)
