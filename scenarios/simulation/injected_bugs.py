"""Deliberate bugs: simulations must find them, or their checks would prove nothing.

No setting of the product activates them. Each replaces a public method of the product by one with a
typical mistake, for the duration of a simulation. Methods are referenced directly, not by name, so
renaming one causes an error here.

`Plant` has a switch for each bug, and `MISTAKES` lists the replacements that a switch activates. A
replacement receives the call's first argument (usually `self`), then the original method, then the
remaining arguments. Two switches have no replacement, because simulated storage reads them itself:
`forgets_sync` and `signs_before_sync`. An extra has its own `MISTAKES`, in its `scenario/bugs.py`.
"""

import inspect
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from types import ModuleType

import numpy as np

from charger_agent import DriverSilentError
from charger_agent.drivers import ChargerDriver, fail_safe_of, keeps_limits, unconfirmed_w
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.power import limit_watch, power_sharing
from charger_agent.power.wiring import SiteLimits
from ledger_core import (
    SIGNATURES_MAX,
    Bytes,
    Note,
    RefusedError,
    cosign,
    verify_batch,
)
from ledger_core.units import US_PER_S
from parking_agent import Bay
from parking_agent.parking_seller import ParkingSeller
from tangleway.basics.add_ons import ADD_ONS, load_add_on
from tangleway.capacity import CapacityInterval, CapacitySource, ImportCapacity
from tangleway.negotiation import (
    Command,
    Dialogue,
    DialogueEnd,
    Envelope,
    Instant,
    Phase,
    Role,
    SellerDialogue,
    Start,
    Submit,
    Terms,
    Voucher,
)
from tangleway.node.cosigning import OldCopyGuard
from tangleway.node.log import PrunedIds
from tangleway.node.server import SubmissionPiece, late_vouchers
from tangleway.node.server.late_vouchers import LateVouchers
from tangleway.node.snapshots import SnapshotManager
from tangleway.node.validator import LedgerJudge
from tangleway.runtime import Wallet
from tangleway.runtime.sessions.seller.customers import CustomerAccounts
from tangleway.runtime.sessions.settlement import credit_notes


@dataclass(frozen=True, slots=True, kw_only=True)
class Plant:
    """The deliberate bugs to activate in a simulation."""

    forgets_sync: bool = False
    """Journals confirm writes before they are durable."""
    repeats_start: bool = False
    """A seller treats a repeated start message as a new one, and delivers again."""
    forgets_deadline: bool = False
    """A seller waits forever for a car or a voucher."""
    submits_second_best: bool = False
    """A seller submits its second-latest voucher instead of the latest one, and so gets less
    money."""
    never_reclaims: bool = False
    """A buyer does not reclaim the rest of an expired hold."""
    signs_before_sync: bool = False
    """A validator sends its signature before the signed tree is durable."""
    signs_unseen: bool = False
    """A validator signs the node's checkpoints without comparing them with its own tree."""
    believes_copies: bool = False
    """A restarted node continues with an old copy of its ledger as if it were the latest state."""
    keeps_shut: bool = False
    """A car park does not let a car leave that has paid."""
    forgets_bays: bool = False
    """A bay counts as free when its reservation ends, even if a car is on its way."""
    ignores_limits: bool = False
    """A feeder delivers all booked capacity, whatever its current limit."""
    books_twice: bool = False
    """A feeder sells the same capacity twice."""
    forgets_minimum: bool = False
    """A site uses only the capacity that it has booked. It forgets to add its guaranteed
    minimum."""
    forgets_payments: bool = False
    """If a car makes a new agreement during its stay, it must pay for the whole stay again."""
    doubles_capacity: bool = False
    """A site uses twice its permitted power."""
    forgets_silence: bool = False
    """If the grid operator goes offline, a site continues to apply its last limit forever."""
    forgets_tokens: bool = False
    """A till accepts a spent token again."""
    takes_twins: bool = False
    """A till accepts a token twice if its epoch is encoded in two ways."""
    trusts_old_journal: bool = False
    """A till pays out although its journal lacks the latest payments."""
    forgets_refunds: bool = False
    """A site looks for earlier refunds only in its journal, not on the ledger."""
    forgets_debts: bool = False
    """A seller forgets that buyers owe money, and treats all of them as if they had always paid."""
    gives_all_keys: bool = False
    """A publisher gives keys to subscribers that do not pay."""
    forgets_phases: bool = False
    """A site ignores which phases its outlets use, and shares its power as if all used three phases
    equally."""
    trusts_switches: bool = False
    """A site treats devices that can only be switched on and off as if they obeyed power limits."""
    trusts_silence: bool = False
    """A site assumes that a device obeys a power limit even if it has not answered."""
    trusts_expiry: bool = False
    """A site assumes that every device's power limit expires by itself."""
    keeps_fees: bool = False
    """A seller keeps a fee without a delivery."""
    judges_by_arrival: bool = False
    """After a restart, a node checks all late vouchers at the time of the latest one. By then, the
    holds of the earlier vouchers have expired."""
    believes_forgeries: bool = False
    """A restarted node sets its clock by late vouchers without checking their signatures."""
    keeps_made_up_lines: bool = False
    """A node stores false signatures of a snapshot if they have a validator's name."""
    forgets_pruned_ids: bool = False
    """A restarted node does not recognise records that it has pruned, and accepts them again."""


@contextmanager
def planted(plant: Plant) -> Iterator[None]:
    """Activate the deliberate bugs during a `with` block."""
    mistakes = [*MISTAKES]
    for add_on, parts in ADD_ONS.items():
        if "bugs" in parts and plant != Plant():
            mistakes += load_add_on(add_on, "bugs").MISTAKES

    with ExitStack() as stack:
        for name, owner, method, mistake in mistakes:
            if getattr(plant, name):
                stack.enter_context(_replace_method(owner, method, mistake))
        yield


@contextmanager
def _replace_method(
    owner: type | ModuleType, method: object, mistake: Callable[..., object]
) -> Iterator[None]:
    """Replace a method, property or function by a faulty one, which also receives the original."""
    name = next(name for name, value in inspect.getmembers_static(owner) if value is method)
    is_own = name in vars(owner)

    def mistaken(self: object, *arguments: object, **options: object) -> object:
        return mistake(self, method, *arguments, **options)

    is_property = isinstance(method, property | cached_property)
    setattr(owner, name, property(mistaken) if is_property else mistaken)
    try:
        yield
    finally:
        if is_own:
            setattr(owner, name, method)
        else:
            delattr(owner, name)


def _receive_start_again(
    self: SellerDialogue, receive: Callable[..., object], envelope: Envelope, now: Instant
) -> object:
    memory = self.memory
    is_old = envelope.number <= memory.heard and envelope.sender == memory.partner
    # A buyer repeats its start, or the voucher for a first slice that is due before it.
    is_start = isinstance(envelope.body, Start | Voucher)
    if is_old and is_start and memory.phase is Phase.OPEN:
        memory.phase = Phase.AGREED
        memory.has_arrived = False
        memory.heard = envelope.number - 1
    return receive(self, envelope, now)


def _omit_sellers_deadline(self: Dialogue, wake_at_us: property) -> object:
    memory = self.memory
    if memory.role is Role.SELLER:
        return memory.resend_at_us
    return wake_at_us.__get__(self)


_SECOND_BEST: dict[bytes, bytes] = {}
"""For each dialogue, the voucher before the latest one."""


def _submit_second_best(
    self: SellerDialogue, method: Callable[..., list[Command]], *arguments: object
) -> list[Command]:
    memory = self.memory
    best = self.memory.voucher
    commands = method(self, *arguments)
    if best and memory.voucher not in {best, b""}:
        _SECOND_BEST[memory.dialogue] = best
    second_best = _SECOND_BEST.get(memory.dialogue, b"")
    return [
        Submit(record=second_best) if second_best and isinstance(command, Submit) else command
        for command in commands
    ]


async def _reclaim_nothing(*_: object) -> bool:
    raise RefusedError("an injected bug: no buyer reclaims its hold")


def _sign_unseen(self: LedgerJudge, _cosign: object, note: Note) -> Note:
    line = cosign(self._key_pair, self._name, note, at_s=self._clock() // US_PER_S)
    return Note(note.text, (*note.signatures, line))


def _accept_copy_at_once(self: OldCopyGuard, _may_continue: object) -> bool:
    self._on_confirmed()
    return True


def _keep_exit_shut(
    self: ParkingSeller, free: Callable[..., object], terms: Terms, _end: DialogueEnd | None
) -> object:
    return free(self, terms, DialogueEnd.CANCELLED)


def _occupy_nothing(*_: object) -> None:
    return


def _keep_no_minimum(
    self: ImportCapacity,
    schedule: Callable[..., object],
    source: CapacitySource,
    intervals: Iterable[CapacityInterval],
    *,
    guaranteed_w: int | None = 0,
) -> None:
    is_booked = source is CapacitySource.BOOKED
    schedule(self, source, intervals, guaranteed_w=0 if is_booked else guaranteed_w)


def _forget_payments_and_quote(
    self: ParkingSeller, quote: Callable[..., object], *arguments: object
) -> object:
    for parked in self.cars:
        parked.paid = 0
        parked.paid_until_us = parked.since_us
    return quote(self, *arguments)


def _draw_double(self: ImportCapacity, power_w: Callable[..., int], **ahead: object) -> int:
    return 2 * power_w(self, **ahead)


def _keep_first_limit(
    self: ImportCapacity,
    schedule: Callable[..., object],
    source: CapacitySource,
    intervals: Iterable[CapacityInterval],
    **guaranteed: object,
) -> None:
    first, *_ = intervals
    schedule(self, source, (CapacityInterval(power_w=first.power_w),), **guaranteed)


async def _find_no_refund(*_: object, **_options: object) -> None:
    return


def _trust_everybody(*offer: Terms) -> Terms:
    return offer[-1]  # The terms are the last argument of the replaced method.


def _find_no_uneven_wire(*_: object) -> str:
    return ""


def _always_keeps_limits(_driver: ChargerDriver, _keeps_limits: object) -> bool:
    return True


def _assume_no_power(_driver: ChargerDriver, _unconfirmed_w: object) -> int:
    return 0


async def _set_limit_ignoring_silence(
    self: SimulatedCharger, set_limit: Callable[..., Awaitable[None]], *limit: int, **life: float
) -> None:
    with suppress(DriverSilentError):
        await set_limit(self, *limit, **life)


def _earn_whole_bill(self: SellerDialogue, _earned: object) -> int:
    return self.memory.bill.total


def _judge_by_latest_arrival(
    self: LateVouchers, _take: object, *, at_us: int
) -> tuple[int, list[SubmissionPiece]]:
    waiting = list(self._by_hold.values())
    self._by_hold.clear()
    self._in_order = None
    pieces = [voucher.submission.take_ahead(voucher.index) for voucher in waiting]
    return max(at_us, *(voucher.from_us for voucher in waiting)), pieces


def _accept_all_signatures(keys: Bytes, *_: object) -> object:
    return np.ones(len(keys), np.bool_)


def _store_signatures_unverified(self: SnapshotManager, _receive: object, note: Note) -> Note:
    keys, head = self._signers_and_head(note)
    names = {key.name for key in keys} | {key.name for key in self.policy.validators}
    known = self._notes[head.size]
    room = SIGNATURES_MAX - len(known.signatures)
    lines = [line for line in note.signatures if line.name in names][:room]
    merged = known.signed_by(*lines)
    self.folder.save_note(head.size, merged)
    self._add_note_and_remove_old(head.size, merged)
    return merged


def _return_none(*_: object) -> None:
    return


MISTAKES: tuple[tuple[str, type | ModuleType, object, Callable[..., object]], ...] = (
    ("repeats_start", SellerDialogue, SellerDialogue.receive, _receive_start_again),
    ("forgets_deadline", Dialogue, Dialogue.wake_at_us, _omit_sellers_deadline),
    ("submits_second_best", SellerDialogue, SellerDialogue.receive, _submit_second_best),
    ("submits_second_best", SellerDialogue, SellerDialogue.woken, _submit_second_best),
    ("submits_second_best", SellerDialogue, SellerDialogue.resume, _submit_second_best),
    ("never_reclaims", Wallet, Wallet.reclaim, _reclaim_nothing),
    ("signs_unseen", LedgerJudge, LedgerJudge.cosign, _sign_unseen),
    ("believes_copies", OldCopyGuard, OldCopyGuard.may_continue, _accept_copy_at_once),
    ("keeps_shut", ParkingSeller, ParkingSeller.free, _keep_exit_shut),
    ("forgets_bays", Bay, Bay.occupy, _occupy_nothing),
    ("forgets_minimum", ImportCapacity, ImportCapacity.schedule, _keep_no_minimum),
    ("forgets_payments", ParkingSeller, ParkingSeller.offer_or_refuse, _forget_payments_and_quote),
    ("doubles_capacity", ImportCapacity, ImportCapacity.power_w, _draw_double),
    ("forgets_silence", ImportCapacity, ImportCapacity.schedule, _keep_first_limit),
    ("forgets_refunds", credit_notes, credit_notes.earlier_credit_note, _find_no_refund),
    ("forgets_debts", CustomerAccounts, CustomerAccounts.terms, _trust_everybody),
    ("forgets_phases", SiteLimits, SiteLimits.uneven_wires, _find_no_uneven_wire),
    ("trusts_switches", power_sharing, keeps_limits, _always_keeps_limits),
    ("trusts_switches", limit_watch, keeps_limits, _always_keeps_limits),
    ("trusts_switches", limit_watch, unconfirmed_w, _assume_no_power),
    ("trusts_silence", SimulatedCharger, SimulatedCharger.set_limit, _set_limit_ignoring_silence),
    ("trusts_expiry", power_sharing, fail_safe_of, _return_none),
    ("keeps_fees", SellerDialogue, SellerDialogue.earned, _earn_whole_bill),
    ("judges_by_arrival", LateVouchers, LateVouchers.take, _judge_by_latest_arrival),
    ("believes_forgeries", late_vouchers, verify_batch, _accept_all_signatures),
    ("keeps_made_up_lines", SnapshotManager, SnapshotManager.receive, _store_signatures_unverified),
    ("forgets_pruned_ids", PrunedIds, PrunedIds.position, _return_none),
)
"""For each deliberate bug: the class or module, its method or function, and the faulty
replacement."""
