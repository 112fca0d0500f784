"""The operator's commands for a running site: open barriers, close the site, refund payments.

Commands are carried out independently of the dialogues, and need neither node nor broker, so they
work during an outage. For each command, the journal keeps forever who gave it, when, why, and its
result. States that last until they are ended (closed, all open) survive a restart.

Commands arrive as JSON, one on each line, through the site's operator socket
(`tangleway.runtime.serve_operator_socket`). They are meant for people at a barrier: there are few,
and each contains a name and a reason.

If somebody opens a barrier by hand, a car can pass that has no dialogue. A car that enters in this
way occupies a bay and owes for its time like any other, until it pays or is let out by hand. A car
that leaves in this way is marked as gone, even if it has not paid. If the car is unknown, its bay
stays occupied until its driver or another command reports it.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Protocol

import msgspec
from structlog.typing import FilteringBoundLogger

from ledger_core import (
    InputError,
    RefusedError,
    TanglewayError,
    UnavailableError,
    currency_in_use,
    format_amount,
    format_money,
    format_sum,
)
from parking_agent.car_parks.occupancy import OccupancyLog
from parking_agent.closures import Closure, closure_of, resume_command
from parking_agent.drivers import GateDriver
from parking_agent.drivers.sensing import last_value_of
from parking_agent.gantries.gantry import GantrySeller
from parking_agent.gates.uncollected_tolls import UncollectedTolls
from parking_agent.held_open import HeldOpen
from parking_agent.lane_watch import LaneWatch
from parking_agent.operator_commands import (
    ALL_BARRIERS,
    NotedOrder,
    OperatorCommand,
    Reply,
    SiteStanding,
    Verb,
)
from parking_agent.parking_by_hand import ParkingByHand
from tangleway.alerts.faults import Faults
from tangleway.basics.plate_text import hide_plate
from tangleway.negotiation import DialogueState
from tangleway.runtime import (
    Clock,
    EndpointError,
    EndpointInUseError,
    Entry,
    Journal,
    Refunds,
    end_tasks,
    serve_operator_socket,
)
from tangleway.runtime.journal.note_kinds import NoteKind, NoteName, forget_damaged
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.sessions.settlement.bank_refunds import refund_bank_payment
from tangleway.runtime.sessions.settlement.receipt_refunds import refund_receipt

ORDER_NOTE = NoteKind("order/", NotedOrder)
"""Prefix of the journal key for a command. The time at which the command arrived follows it."""

STANDING_NOTE = NoteKind("standing", SiteStanding, encoding="text", if_damaged=forget_damaged)
"""Name of the journal entry for the site's state."""

SAVE_TIMEOUT_S = 2.0
"""How long saving a command in the journal may take before the command is carried out anyway: a
full or slow disk must not keep a barrier closed. [real s]"""

ANSWER_S = 10.0
"""Time limit for a command, after which its progress is reported; a relay answers within four
seconds. [real s]"""

ORDERS_SHOWN = 20
"""Number of commands that are shown: about as many as an operator gives in one shift."""

SESSIONS_SHOWN = 10
"""Maximum number of paid sessions that are shown, for people who ask for a refund on the spot.
Older ones are found by their ids, which are in the log and the receipts."""

TIME_DIGITS = 20
"""Number of digits of the time in a journal entry's name, with leading zeros, so that names sort by
time."""


class OperatedSite(Protocol):
    """The part of a car park's or toll gate's seller that an operator controls."""

    closure: Closure | None
    """Why nobody can enter; None if everybody can."""

    @property
    def gates(self) -> Mapping[str, GateDriver]:
        """All barriers by name."""

    @property
    def faults(self) -> Faults:
        """Problems that need attention."""

    async def staff_facts(self) -> dict[str, object]:
        """Return the fields of a `GateView` that only this kind of site has."""

    async def pass_by_hand(self, barrier: str, who: str) -> str:
        """Open a barrier for one car, whatever it owes; return the new state as text.

        Args:
            barrier: The barrier's name.
            who: The car: its bay or the beginning of its session's id; empty if not given.

        Raises:
            InputError: There is no such barrier or car.
            DriverError: The barrier does not open.
        """

    async def note_left(self, who: str) -> str:
        """Record that a car has left through an open barrier; return the new state as text.

        Args:
            who: The car's bay or the beginning of its session's id; `all` if no cars are inside.

        Raises:
            InputError: There is no such car.
        """

    async def clear_lines(self, verb: Verb, ids: list[str]) -> str:
        """Carry out one of `LIST_VERBS` for some lines of a list; return the result as text.

        Raises:
            InputError: There is no such line, or the verb is not for this kind of site.
        """


class OperatorConsole:
    """Carries out operator commands at one site.

    Args:
        clock: The clock for real time and simulated time.
        journal: Saves the commands.
        log: Logs the commands.
    """

    def __init__(
        self,
        site: OperatedSite,
        *,
        name: str,
        clock: Clock,
        journal: Journal,
        log: FilteringBoundLogger,
    ) -> None:
        self.refunds: Refunds | None = None
        """Makes refunds; None until the node has answered for the first time."""
        self.standing = SiteStanding.OPEN
        """The site's state."""
        self.held = HeldOpen(clock=clock, log=log)
        """The barriers that are held open."""
        self._site = site
        self._name = name
        self._clock = clock
        self._journal = journal
        self._log = log
        self._lanes = LaneWatch(site.gates, clock=clock)
        self._occupancy: OccupancyLog | None = None
        if isinstance(site, ParkingByHand):
            self._occupancy = OccupancyLog(site.count_cars, clock=clock, journal=journal)
        self._watching: list[asyncio.Task[None]] = []

    def start_watching(self) -> None:
        """Keep track of the lanes and the occupancy for `show`, until `close`."""
        self._watching = [asyncio.create_task(self._lanes.watch(it)) for it in self._site.gates]
        if self._occupancy is not None:
            self._watching.append(asyncio.create_task(self._occupancy.run()))

    async def resume(self) -> None:
        """Restore the site's state from before a restart."""
        if standing := await JournalNotes(self._journal, STANDING_NOTE).get():
            reason = "" if standing is SiteStanding.OPEN else await self._reason_of_closure()
            self._set_standing(standing, reason)

    async def _reason_of_closure(self) -> str:
        """Return the reason in the latest command that could have closed the site."""
        for saved in reversed((await self._journal.notes(ORDER_NOTE)).values()):
            order = msgspec.json.decode(saved, type=NotedOrder).order
            if order.verb is Verb.CLOSE or order.barrier == ALL_BARRIERS:
                return order.reason
        return ""

    async def close(self) -> None:
        """Stop holding barriers open; the site's state is restored at the next start."""
        await end_tasks(*self._watching)
        await self.held.end()

    async def answer(self, question: bytes, user: int) -> bytes:
        """Carry out a command and return the answer, both as JSON.

        Args:
            user: Number of the user account that gives it.
        """
        try:
            order = msgspec.json.decode(question, type=OperatorCommand)
        except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
            return msgspec.json.encode(Reply(text=f"invalid command: {error}", exit_code=2))
        return msgspec.json.encode(await self.carry_out(order, user=user))

    async def carry_out(self, order: OperatorCommand, *, user: int) -> Reply:
        """Carry out a command, and save its result.

        Args:
            user: Number of the user account that gives it.
        """
        if order.verb is Verb.SHOW:
            return await self._answer_command(order)
        if order.verb is Verb.OPEN and order.barrier == ALL_BARRIERS:
            self._set_standing(SiteStanding.ALL_OPEN, order.reason)  # before anything slow
        elif order.who and order.verb in {Verb.OPEN, Verb.LEFT}:
            try:
                order = self._without_plate(order)
            except InputError as error:
                return Reply(text=str(error), exit_code=error.exit_code)

        stored = msgspec.structs.replace(order, kiosk=msgspec.UNSET)
        noted = NotedOrder(at_us=self._clock.now_us(), user=user, order=stored)
        await self._save_command(noted)
        reply = await self._answer_command(order)
        await self._save_command(msgspec.structs.replace(noted, outcome=reply.text))
        self._log.warning(
            "a staff command",
            **{name: value for name, value in msgspec.to_builtins(order).items() if value},
            user=user,
            outcome=reply.text,
        )
        return reply

    def _without_plate(self, order: OperatorCommand) -> OperatorCommand:
        """Return a command for a car as it may be saved; see `ParkingByHand.without_plate`."""
        if not isinstance(self._site, ParkingByHand):
            return order
        who = self._site.without_plate(order.who)
        reason = order.reason if who == order.who else hide_plate(order.reason, order.who)
        return msgspec.structs.replace(order, who=who, reason=reason)

    async def _answer_command(self, order: OperatorCommand) -> Reply:
        """Carry out a command, and return its result or the error."""
        try:
            return await self._dispatch(order)
        except TanglewayError as error:
            return Reply(text=str(error), exit_code=error.exit_code)
        except OSError as error:
            return Reply(text=f"a device has failed: {error}", exit_code=UnavailableError.exit_code)

    async def _dispatch(self, order: OperatorCommand) -> Reply:
        match order.verb:
            case Verb.SHOW:
                return await self._describe_site(plate=order.who)
            case Verb.OPEN if order.barrier == ALL_BARRIERS:
                return await self._open_all(order.reason)
            case Verb.OPEN:
                text = await self._site.pass_by_hand(order.barrier, order.who)
                return Reply(text=f"{order.barrier} opens for one car: {text}")
            case Verb.LEFT:
                return Reply(text=await self._site.note_left(order.who))
            case Verb.DISMISS | Verb.SETTLE | Verb.WAIVE:
                return Reply(text=await self._site.clear_lines(order.verb, order.who.split()))
            case Verb.CLOSE if self.standing is SiteStanding.ALL_OPEN:
                raise RefusedError(
                    "all barriers stay open and nothing is sold: first run"
                    f" {resume_command(self._name)}"
                )
            case Verb.CLOSE:
                await self._set_and_save_standing(SiteStanding.CLOSED, order.reason)
                return Reply(text="closed: no new cars enter, and cars inside leave as usual")
            case Verb.RESUME:
                closing = "; barriers close within a minute" if self.held.is_on else ""
                await self._set_and_save_standing(SiteStanding.OPEN)
                return Reply(text=f"the site sells again{closing}")
            case _:  # Only `REFUND` is left.
                return await self._refund(order)

    async def _open_all(self, reason: str) -> Reply:
        """Open every barrier; report those that do not open, and keep trying."""
        await self._set_and_save_standing(SiteStanding.ALL_OPEN, reason)
        faults = await self.held.first_answers(within_s=ANSWER_S)
        if not faults:
            return Reply(text="all barriers are open and stay open, and nothing is sold")
        shut = "; ".join(f"{name}: {fault}" for name, fault in faults.items())
        return Reply(
            text=f"NOT ALL BARRIERS ARE OPEN, go there now ({shut}): the site keeps trying",
            exit_code=UnavailableError.exit_code,
            facts={"shut": faults.published},
        )

    async def _set_and_save_standing(self, standing: SiteStanding, reason: str = "") -> None:
        """Change the site's state, and save it, so that it survives a restart."""
        if standing is SiteStanding.OPEN:
            await self.held.end()
        self._set_standing(standing, reason)
        await self._save_or_log(STANDING_NOTE.name, STANDING_NOTE.pack(standing))

    def _set_standing(self, standing: SiteStanding, reason: str = "") -> None:
        self.standing = standing
        self._site.closure = closure_of(standing, reason, seller=self._name)
        if standing is SiteStanding.ALL_OPEN:
            self.held.begin(self._site.gates)

    async def _refund(self, order: OperatorCommand) -> Reply:
        """Refund a session.

        Raises:
            InputError: There is no such session, or more than one.
            RefusedError: The refund is not allowed, or the ledger refuses it.
            UnavailableError: The node is offline.
        """
        if self.refunds is None:
            raise UnavailableError("the node has not answered yet: start it, or try again later")
        ids = order.who.split()
        typed = "" if order.amount is None else format_amount(order.amount)
        if by_bank := await refund_bank_payment(
            self.refunds, ids, typed, kiosk=order.kiosk or None
        ):
            text, facts = by_bank
            if isinstance(self._site, GantrySeller):
                await self._site.note_refunded([facts["dialogue"]])
            return Reply(text=text, facts=facts)
        if len(ids) > 1:  # The receipt of a long stay.
            text, facts = await refund_receipt(self.refunds, ids, typed)
            return Reply(text=text, facts=facts)

        entry = await self.refunds.find(order.who)
        # Staff see the payment in cents, so they may ask for a fraction of a cent more.
        is_all = order.amount == currency_in_use().round(entry.paid)
        amount = entry.paid if is_all else order.amount
        refund = await self.refunds.give_back(entry, amount, within_s=ANSWER_S)
        if isinstance(self._site, GantrySeller):
            await self._site.note_refunded([entry.dialogue])
        return Reply(
            text=f"{format_sum(refund.amount)} of {format_money(entry.paid)} were"
            " refunded to the payer",
            facts={
                "dialogue": refund.dialogue,
                "amount": refund.amount,
                "transaction": refund.transaction.hex(),
            },
        )

    def _sensor_values(self) -> dict[str, str]:
        """Return the latest value of each sensor with its meaning, by barrier or bay."""
        values = {name: last_value_of(gate) for name, gate in self._site.gates.items()}
        values |= getattr(self._site, "bay_values", {})  # A toll gate has no bays.
        return {name: value for name, value in values.items() if value}

    async def _describe_site(self, *, plate: str) -> Reply:
        """Return the site's state and the latest commands, and the cars with a typed plate."""
        # Commands are kept forever, so there may be many.
        saved = [*(await self._journal.notes(ORDER_NOTE)).values()][-ORDERS_SHOWN:]
        sales = await self._journal.latest_sales(SESSIONS_SHOWN)
        lanes = await self._lanes.views(exits=getattr(self._site, "exits", ()))
        facts: dict[str, object] = {
            "as_of_us": self._clock.now_us(),
            "standing": self.standing,
            "barriers": list(self._site.gates),
            "lanes": msgspec.to_builtins(lanes),
            "faults": self._site.faults.published,
            "sensors": self._sensor_values(),
            "inside": (),
            "paid": [_payment_of(sale) for sale in sales if sale.paid],
            "orders": [msgspec.json.decode(each) for each in saved],
        }
        if plate and isinstance(self._site, ParkingByHand):
            facts["with_plate"] = self._site.sessions_with_plate(plate)
        facts |= msgspec.to_builtins(await self._site.staff_facts())
        if self._occupancy is not None:
            facts["occupancy"] = self._occupancy.quarters
        else:
            facts["uncollected"] = (await UncollectedTolls.load(self._journal)).for_staff()
        if code := currency_in_use().code:
            facts["currency"] = code
        return Reply(text=f"the site is {self.standing}", facts=facts)

    async def _save_command(self, noted: NotedOrder) -> None:
        name = ORDER_NOTE + f"{noted.at_us:0{TIME_DIGITS}d}"
        await self._save_or_log(name, ORDER_NOTE.pack(noted))

    async def _save_or_log(self, name: NoteName, value: bytes) -> None:
        """Save a value in the journal. If this takes too long, the command continues without it."""
        try:
            async with self._clock.timeout(SAVE_TIMEOUT_S):
                await self._journal.note(name, value)
        except (TanglewayError, TimeoutError) as error:
            self._log.error("could not record a command", reason=repr(error))


def _payment_of(entry: Entry) -> dict[str, object]:
    """Return a session's payment, ready for JSON."""
    memory = DialogueState.decode(entry.snapshot)
    return {
        "session": entry.dialogue,
        "place": memory.terms.place if memory.terms else "",
        **({"class": memory.vehicle_class} if memory.vehicle_class else {}),
        "paid": entry.paid,
        "credited": memory.credited,
        "at_us": entry.changed_at_us,
    }


@contextlib.asynccontextmanager
async def accept_commands(
    console: OperatorConsole, socket_path: Path, *, clock: Clock, log: FilteringBoundLogger
) -> AsyncIterator[None]:
    """Accept operator commands during a `with` block.

    If the socket cannot be opened, that is logged, and parking continues.

    Args:
        console: Carries out the commands.
        clock: The clock for pauses.
        log: The site's log.
    """
    await console.resume()
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(console.close)
        try:
            server = serve_operator_socket(socket_path, console.answer, clock=clock, log=log)
            await stack.enter_async_context(server)
        except (EndpointError, EndpointInUseError) as error:
            log.warning("`tangleway gate` does not work for this site", reason=str(error))
        yield
