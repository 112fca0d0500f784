"""Receives the staff's commands on the site's operator socket, and carries them out."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from pathlib import Path

import msgspec

from charger_agent.staff.events import events_of_receipt
from charger_agent.staff.history import history
from charger_agent.staff.messages import (
    SiteCommand,
    SiteEvent,
    SiteEventKind,
    SiteReply,
    site_socket,
)
from charger_agent.staff.monitor import SiteMonitor
from charger_agent.staff.refunding import refund
from charger_agent.staff.releasing import release
from charger_agent.staff.running_site import RunningSite
from charger_agent.staff.sale_commands import close, dismiss, resume, start, stop
from charger_agent.staff.showing import may_be_receipt, show
from charger_agent.staff.station_commands import messages, reset, unlock, write_traces
from ledger_core import TOKENS, InputError, TanglewayError, using_currency
from tangleway.runtime import (
    EndpointError,
    EndpointInUseError,
    SellerSessions,
    end_tasks,
    serve_operator_socket,
)
from tangleway.runtime.tasks import keep_running

Handler = Callable[[RunningSite, SiteCommand], Awaitable[SiteReply]]
"""Carries out a command. The sentence and exit code of a `TanglewayError` become the reply."""

ACTIONS: dict[str, Handler] = {
    "stop": stop,
    "start": start,
    "refund": refund,
    "close": close,
    "resume": resume,
    "dismiss": dismiss,
    "unlock": unlock,
    "reset": reset,
    "release": release,
}
"""The commands that change something, by verb. Each is recorded with its user and reason."""


class StaffDesk:
    """Answers the commands of a charging site's staff, records its events, and posts its alerts."""

    def __init__(self, site: RunningSite) -> None:
        self._site = site
        self._monitor = SiteMonitor(site)
        self._questions: dict[str, Handler] = {
            "show": partial(show, monitor=self._monitor),
            "history": partial(history, log=self._monitor.quarters),
            "messages": messages,
            "write traces": write_traces,
        }

    @contextlib.asynccontextmanager
    async def open(self) -> AsyncIterator[None]:
        """Accept commands during a `with` block; without a socket, the site still sells."""
        site = self._site
        monitor = self._monitor
        settings = site.settings
        ports = site.ports
        await site.events.open()
        await site.closures.load()
        await monitor.open()

        jobs = [monitor.run, site.kiosk.run, monitor.follow_runner, site.closures.run]
        if settings.notify:
            jobs.append(monitor.send_alerts)
        guard = partial(keep_running, clock=site.ports.clock, log=site.ports.log)
        tasks = [asyncio.create_task(guard(each, each.__qualname__)) for each in jobs]

        path = site_socket(Path(settings.journal), settings.name)
        async with contextlib.AsyncExitStack() as stack:
            stack.push_async_callback(monitor.close)
            stack.push_async_callback(end_tasks, *tasks)
            try:
                server = serve_operator_socket(path, self.answer, clock=ports.clock, log=ports.log)
                await stack.enter_async_context(server)
            except (EndpointError, EndpointInUseError) as error:
                ports.log.warning("`tangleway site` does not work for this site", reason=str(error))
            yield

    def watch_sales(self, sessions: SellerSessions) -> None:
        """Show, stop and record the sales of a site that has begun to sell."""
        self._site.sessions = sessions
        sessions.on_end = self._monitor.sale_ended
        sessions.report_failed_negotiations_to(self._monitor.negotiation_failed)

    async def answer(self, question: bytes, user: int) -> bytes:
        """Return the reply to a command from the account with the number `user`."""
        runtime = self._site.runtime
        try:
            command = msgspec.json.decode(question, type=SiteCommand)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            reply = SiteReply(text=f"this is no command ({error})", exit_code=InputError.exit_code)
        else:
            with using_currency(TOKENS if runtime is None else runtime.currency):
                if command.verb in ACTIONS:
                    reply = await self._record_and_carry_out(command, user)
                else:
                    reply = await self._carry_out(command, self._questions.get(command.verb))
        return msgspec.json.encode(reply)

    async def _record_and_carry_out(self, command: SiteCommand, user: int) -> SiteReply:
        """Record a command before it is carried out, so that no crash hides it; then its outcome.

        A journal that cannot be written must not keep staff from stopping a charge.
        """
        events = self._site.events
        number = None
        with contextlib.suppress(TanglewayError):
            number = await events.save(await self._event_of(command, user))
        reply = await self._carry_out(command, ACTIONS[command.verb])
        with contextlib.suppress(TanglewayError):
            if number is not None:
                await events.change(number, text=reply.text)

        facts = msgspec.to_builtins(command)
        self._site.ports.log.info("staff command", **facts, user=user, outcome=reply.text)
        return reply

    async def _event_of(self, command: SiteCommand, user: int) -> SiteEvent:
        """Return a command as an event of its outlet, or of the outlet of its receipt."""
        site = self._site
        target = command.target
        number = target.rpartition(" ")[2]  # A refund names all parts of its charge.
        is_outlet = command.verb != "refund" and target in site.seller.site.outlets
        outlet = target if is_outlet else ""
        receipt = ""
        if not outlet and may_be_receipt(number):
            found = await site.events.read(partial(events_of_receipt, number=number))
            outlet, receipt = (found[0].outlet, found[0].receipt) if found else ("", number.lower())
        return SiteEvent(
            at_us=site.ports.clock.now_us(),
            kind=SiteEventKind.COMMAND,
            code=command.verb,
            outlet=outlet,
            who=command.by,
            user=user,
            target=target,
            reason=command.reason,
            receipt=receipt,
        )

    async def _carry_out(self, command: SiteCommand, handler: Handler | None) -> SiteReply:
        if handler is None:
            text = f"the running site has no command {command.verb!r}: restart it"
            return SiteReply(text=text, exit_code=InputError.exit_code)
        try:
            return await handler(self._site, command)
        except TanglewayError as error:
            return SiteReply(text=str(error), exit_code=error.exit_code)
