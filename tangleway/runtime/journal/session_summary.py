"""Converts a running dialogue (`DialogueState`) to its `Entry`, and finds what is new in it."""

from dataclasses import dataclass, field
from typing import NamedTuple, Self

import msgspec

from ledger_core import parse_records
from tangleway.negotiation import (
    SERVICES,
    DialogueEnd,
    DialogueState,
    Phase,
    Role,
    Service,
    Terms,
    unearned,
)
from tangleway.negotiation.exposure import price_jump
from tangleway.runtime.journal.journal import Entry, JournalChunk, JournalVoucher

UNAGREED_ENDS = frozenset({DialogueEnd.REFUSED, DialogueEnd.REJECTED, DialogueEnd.EXPIRED})
"""The ends of a dialogue whose buyer and seller have not agreed."""

QUANTITY_MAX = 2**63 - 1
"""The largest number that the journal can save; only invalid data is larger."""


def quantity(memory: DialogueState) -> int:
    """Return the delivered quantity, in the service's unit."""
    if not memory.service.on_hold:
        return 1 if memory.paid > memory.credited else 0
    return min(memory.bill.usage.quantity(memory.service), QUANTITY_MAX)


def _metered(memory: DialogueState) -> int:
    """Return the quantity up to the latest meter reading, which may not be billed yet."""
    first = memory.first
    latest = memory.latest
    if memory.service is not Service.CHARGE or first is None or latest is None or memory.final:
        return quantity(memory)
    return latest.energy_wh - first.energy_wh


def billed(memory: DialogueState) -> int:
    """Return the bill's total; after the end, only the part that vouchers cover. [base units]

    A last chunk without a voucher is the seller's loss, not the buyer's debt.
    """
    if not memory.service.on_hold:
        return memory.terms.limits.amount_max if memory.paid and memory.terms else 0
    return memory.vouched_amount if memory.ended else memory.bill.total


class SavedProgress(NamedTuple):
    """What the journal has of a dialogue, so that only changes are saved."""

    entry: Entry | None = None
    """The entry, without what changes when a message is repeated. None after a restart."""
    chunks: int = 0
    """The number of the bill's chunks."""
    vouched: int = 0
    """The number of chunks that the latest voucher pays for."""


@dataclass(slots=True, kw_only=True)
class SessionSummary:
    """Facts about a dialogue that its state does not contain, such as durations."""

    opened_at_us: int
    """When the dialogue began. [µs since the Unix epoch]"""
    latency_us: dict[str, int] = field(default_factory=dict)
    """Durations by name. `toll`: from the car's arrival until the gate is open, or until a payment
    is made if there is no gate. `settle`: from submitting the payment until the ledger's answer.
    [µs]"""
    is_final: bool = False
    """Whether the payment is known to be final."""
    not_final: str = ""
    """The reason why the payment is not final. Empty if the payment is final, or if the agent did
    not wait for it."""
    saved: SavedProgress = field(default_factory=SavedProgress)
    """What the journal has of the dialogue."""
    _since_us: dict[str, int] = field(default_factory=dict)
    """When each step of `latency_us` began. [µs]"""
    _converted_terms: tuple[Terms | None, dict[str, object]] = (None, {})
    """The latest agreed terms, and the same terms ready for JSON."""

    @classmethod
    def of(cls, entry: Entry) -> Self:
        """Return the summary of a dialogue from the journal."""
        memory = DialogueState.decode(entry.snapshot)
        saved = SavedProgress(chunks=len(memory.bill.chunks), vouched=memory.vouched)
        return cls(opened_at_us=entry.opened_at_us, latency_us=dict(entry.latency_us), saved=saved)

    def begin(self, what: str, at_us: int) -> None:
        """Record when a step began; only the first call for each step counts."""
        self._since_us.setdefault(what, at_us)

    def finish(self, what: str, at_us: int) -> None:
        """Record when a step ended."""
        if what in self._since_us and what not in self.latency_us:
            self.latency_us[what] = at_us - self._since_us[what]

    def entry(self, memory: DialogueState, at_us: int) -> Entry:
        """Return the dialogue's `Entry`."""
        return Entry(
            dialogue=memory.dialogue.hex(),
            role=memory.role,
            service=memory.service,
            partner=memory.partner.hex(),
            state=memory.state,
            ended=memory.ended,
            reason=memory.reason,
            agreed=self._agreed_terms_for_json(memory),
            unit=SERVICES[memory.service].unit,
            quantity=quantity(memory),
            billed=billed(memory),
            paid=memory.paid,
            transactions=tuple(transaction.hex() for transaction in memory.transactions),
            latency_us=dict(self.latency_us),
            snapshot=memory.encode_without_bill(),
            opened_at_us=self.opened_at_us,
            changed_at_us=at_us,
        )

    def _agreed_terms_for_json(self, memory: DialogueState) -> dict[str, object]:
        """Return the agreed terms for the `Entry`; unchanged ones are not converted again."""
        is_unagreed = memory.phase in {Phase.ASKED, Phase.OFFERED} or memory.end in UNAGREED_ENDS
        if memory.terms is None or is_unagreed:
            return {}
        if self._converted_terms[0] is not memory.terms:
            self._converted_terms = memory.terms, agreed(memory.terms)
        return self._converted_terms[1]

    def progress(self, memory: DialogueState, entry: Entry) -> SavedProgress:
        """Return what the journal has of the dialogue once this entry is saved."""
        snapshot = entry.snapshot
        if memory.resend_at_us or memory.repeats:
            unrepeated = msgspec.structs.replace(memory, resend_at_us=0, repeats=0)
            snapshot = unrepeated.encode_without_bill()
        return SavedProgress(
            entry=msgspec.structs.replace(entry, changed_at_us=0, snapshot=snapshot),
            chunks=len(memory.bill.chunks),
            vouched=max(memory.vouched, self.saved.vouched),
        )

    def new_chunks(self, memory: DialogueState) -> tuple[JournalChunk, ...]:
        """Return the chunks that the journal does not have yet."""
        return tuple(
            JournalChunk(index=index, readings=msgspec.to_builtins(chunk), cost=chunk.cost)
            for index, chunk in enumerate(
                memory.bill.chunks[self.saved.chunks :], start=self.saved.chunks
            )
        )

    def new_vouchers(self, memory: DialogueState) -> tuple[JournalVoucher, ...]:
        """Return the latest voucher, if the journal does not have it yet."""
        if not memory.voucher or memory.vouched <= self.saved.vouched:
            return ()
        record = parse_records(memory.voucher)[0]
        return (
            JournalVoucher(
                index=int(record["sequence"]), amount=int(record["amount"]), record=memory.voucher
            ),
        )

    def news(self, memory: DialogueState) -> dict[str, object]:
        """Return the dialogue's state for monitoring, ready for JSON."""
        sold = {"sold_wh": memory.fed_wh, "lost_wh": memory.lost_wh, "earned": memory.fed_amount}
        return {
            **short_news(memory),
            "partner": memory.partner.hex(),
            "ended": memory.ended,
            "reason": memory.reason,
            "place": memory.terms.place if memory.terms else "",
            "unit": SERVICES[memory.service].unit,
            "metered": _metered(memory),
            "billed": billed(memory),
            **(sold if memory.sells else {}),
            "paid": memory.paid,
            "unearned": unearned(memory) if memory.ended and memory.role is Role.SELLER else 0,
            "final": self.is_final,
            "counters": memory.counters,
            "hold": memory.hold.hex(),
            "transactions": [transaction.hex() for transaction in memory.transactions],
        }


def short_news(memory: DialogueState) -> dict[str, object]:
    """Return the part of `SessionSummary.news` that shows what is delivered but not paid."""
    slice_amount = memory.terms.slice_amount if memory.terms else 0
    vouched = memory.vouched_amount
    news: dict[str, object] = {
        "dialogue": memory.dialogue.hex(),
        "role": memory.role,
        "service": memory.service,
        "state": memory.state,
        "quantity": quantity(memory),
        "vouched": vouched,
        "delivered": memory.delivered,
        "unforeseen": memory.unforeseen,
        "slice": slice_amount,
    }
    if memory.delivered - vouched > slice_amount and (jump := price_jump(memory)):
        news["jump"] = jump
    return news


def agreed(terms: Terms) -> dict[str, object]:
    """Return the agreed terms, ready for JSON."""
    return {
        "place": terms.place,
        "tariff": msgspec.to_builtins(terms.tariff),
        "energy_wh_max": terms.limits.energy_wh_max,
        "time_s_max": terms.limits.time_s_max,
        "power_w_max": terms.limits.power_w_max,
        "amount_max": terms.limits.amount_max,
        "slice_amount": terms.slice_amount,
        "terms_digest": terms.digest().hex(),
    }
