"""The crossings that a gantry has sold, so that a restored car does not pay one again.

A car repeats the same request for a crossing, with its time to the microsecond. The journal keeps
each sale's request, so this index is rebuilt at each start.
"""

import hashlib
from collections import OrderedDict
from collections.abc import Callable

from ledger_core.units import US_PER_DAY
from tangleway.negotiation import Cfp, DialogueState
from tangleway.negotiation.seller import CROSSING_AGE_MAX_US
from tangleway.runtime import Journal
from tangleway.runtime.journal.archive import stream_sales

REMEMBERED_US = CROSSING_AGE_MAX_US + US_PER_DAY
"""How long a sale is remembered: a day longer than a car tries to pay. [µs]"""


class SoldCrossings:
    """The crossings of one gantry that are paid, or are being paid."""

    def __init__(self, now_us: Callable[[], int]) -> None:
        self._now_us = now_us
        self._sold_us: OrderedDict[bytes, int] = OrderedDict()
        self._paying: dict[bytes, bytes] = {}
        """The dialogue whose payment is on its way to the ledger, by crossing."""

    async def load(self, journal: Journal) -> None:
        """Add the sales of earlier runs."""
        async for entry in stream_sales(journal, self._now_us() - REMEMBERED_US):
            self.close(DialogueState.decode(entry.snapshot), at_us=entry.changed_at_us)
        for entry in await journal.open_dialogues():
            if (sale := DialogueState.decode(entry.snapshot)).transfer:
                self.begin_payment(sale)

    def is_sold(self, payer: bytes, call: Cfp) -> bool:
        return _crossing_id(payer, call) in self._sold_us

    def is_being_paid(self, payer: bytes, call: Cfp) -> bool:
        return _crossing_id(payer, call) in self._paying

    def begin_payment(self, sale: DialogueState) -> bool:
        """Reserve a crossing for one payment; return False if it has another one."""
        if (crossing := _crossing_id(sale.partner, sale.call)) is None:
            return True
        if crossing in self._sold_us:
            return False
        return self._paying.setdefault(crossing, sale.dialogue) == sale.dialogue

    def close(self, sale: DialogueState, *, at_us: int) -> None:
        """Record how a sale has ended. A trusted toll counts even if unpaid: it is a debt then."""
        if (crossing := _crossing_id(sale.partner, sale.call)) is None:
            return
        if self._paying.get(crossing) == sale.dialogue:
            del self._paying[crossing]
        if (sale.paid or sale.on_trust) and not sale.jammed:
            self._sold_us[crossing] = at_us
            while next(iter(self._sold_us.values())) < at_us - REMEMBERED_US:
                self._sold_us.popitem(last=False)


def _crossing_id(payer: bytes, call: Cfp | None) -> bytes | None:
    """Return the id of the crossing that a request names; None if it names no time."""
    if call is None or not call.needs.arrival_us:
        return None
    plate_hash = call.car.plate_hash if call.car else b""  # Two cars may share an account.
    return hashlib.sha256(b"%b%d/%b" % (payer, call.needs.arrival_us, plate_hash)).digest()
