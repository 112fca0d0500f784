"""The data of a site's screens: from the site's socket, or from its telemetry and journal."""

import asyncio
import socket as sockets
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec

from charger_agent import staff
from charger_agent.staff import (
    OutletCondition,
    OutletView,
    SiteCommand,
    SiteEvent,
    SiteHistory,
    SiteReply,
    SiteView,
    ask_site,
)
from ledger_core import Currency, TanglewayError, use_currency
from tangleway.dashboard.model import Model, ShownAgent, ShownSession, SourceState
from tangleway.dashboard.model.numbers import whole
from tangleway.dashboard.plain_text import NAME_LENGTH_MAX, plain
from tangleway.dashboard.site_alerts import merge_alerts
from tangleway.dashboard.site_sessions import merge_sessions
from tangleway.dashboard.viewer import Viewer

EVENTS_READ = 100
"""Number of events that are read from the journal if the site does not answer."""

POLL_INTERVAL_S = 2.0
"""Interval at which the site is asked for its state, whichever screen is visible. [s]"""

HISTORY_INTERVAL_US = 5_000_000
"""Interval at which the site is asked for its history. [µs]"""

REPORTED_STATES = {
    "free": OutletCondition.FREE,
    "plugged": OutletCondition.PLUGGED,
    "reserved": OutletCondition.RESERVED,
    "faulted": OutletCondition.FAULTED,
}
"""The states in telemetry; all others mean a sale."""


class SiteLink:
    """The dashboard's connection to one charging site.

    Args:
        name: The site's name; empty for the first charging site on the broker.
        socket: The site's operator socket; None if it is on another machine.
        journal: The site's journal, with its past.
        user: The name under which commands are recorded.
        parts_to_refund: Returns the ids of all sales on the receipt of a sale.
    """

    def __init__(
        self,
        name: str = "",
        *,
        socket: Path | None = None,
        journal: Path | None = None,
        user: str = "",
        parts_to_refund: Callable[[str], list[str]] = lambda receipt: [receipt],
    ) -> None:
        self.name = name
        self.socket = socket
        self.journal = journal
        self._user = user
        self.parts_to_refund = parts_to_refund
        self._answered: SiteView | None = None
        self._informed: tuple[Model | None, SiteView | None] = (None, None)
        self._stored_events: tuple[SiteEvent, ...] = ()
        self._history_asked_us = 0
        self.history: SiteHistory | None = None
        """None while the site does not answer."""
        self.trouble = ""
        """Why the site takes no commands; empty if it does, or has not been asked yet."""

    def view(self, model: Model) -> SiteView:
        """Return the site's latest answer; without one, what its telemetry shows."""
        return self._answered or _reported_view(model, self.name, self._stored_events)

    def inform(self, model: Model) -> None:
        """Give a model the alerts of the latest answer, unless it has them already."""
        informed, answer = self._informed
        if informed is not model or answer is not self._answered:
            self._informed = model, self._answered
            merge_alerts(model, self._answered)

    async def refresh(self) -> None:
        """Ask the site for its state."""
        reply = await self.send("show")
        view = None if reply.exit_code else msgspec.convert(reply.facts, SiteView)
        self.trouble = reply.text if reply.exit_code else ""
        if view is None:
            self._answered = None
            self.history = None
            self._history_asked_us = 0
            self._stored_events = await self._read_events()
            return

        if view.currency:  # The node may answer much later.
            use_currency(Currency.announced(view.currency))
        if abs(view.as_of_us - self._history_asked_us) >= HISTORY_INTERVAL_US:
            self._history_asked_us = view.as_of_us
            reply = await self.send("history")
            self.history = None if reply.exit_code else msgspec.convert(reply.facts, SiteHistory)
        self._answered = view

    async def keep_updating(self, viewer: Callable[[], Viewer]) -> None:
        """Add the site's knowledge to the viewer's sessions, until cancelled."""
        while True:
            await self.refresh()
            if self._answered is not None and not viewer().is_paused:
                sales = self.history.sales if self.history else ()
                merge_sessions(viewer().shown, self._answered, sales)
            await asyncio.sleep(POLL_INTERVAL_S)

    async def past_of(self, outlet: OutletView) -> tuple[SiteEvent, ...]:
        """Return an outlet's latest events, oldest first."""
        reply = await self.send("show", target=outlet.name)
        if reply.exit_code:
            return await self._read_events(outlet=outlet.name)
        return msgspec.convert(reply.facts, SiteView).events

    async def describe_sale(self, receipt: str) -> tuple[str, int]:
        """Return what the site has recorded about a sale, and what it has refunded. [base units]"""
        reply = await self.send("show", target=receipt)
        if reply.exit_code:
            return reply.text, 0
        view = msgspec.convert(reply.facts, SiteView)
        sales = (each for each in view.events if each.kind is staff.SiteEventKind.SALE)
        return ". ".join(staff.event_words(each)[1] for each in sales), view.refunded

    async def send(self, verb: str, **fields: str) -> SiteReply:
        """Send a command, and return the reply; an error is a reply with an exit code."""
        if self.socket is None or not hasattr(sockets, "AF_UNIX"):
            return SiteReply(text="commands need --config, on the site's machine", exit_code=3)
        try:
            command = msgspec.convert({"verb": verb, "by": self._user, **fields}, SiteCommand)
            return await asyncio.to_thread(ask_site, self.socket, command)
        except (TanglewayError, msgspec.MsgspecError) as error:
            return SiteReply(text=str(error), exit_code=getattr(error, "exit_code", 2))

    async def _read_events(self, *, outlet: str = "") -> tuple[SiteEvent, ...]:
        def read(journal: Path) -> list[SiteEvent]:  # The first call loads SQLModel, which is slow.
            query = partial(staff.latest_events, count=EVENTS_READ, outlet=outlet)
            return staff.read_stored(journal, query)

        with suppress(TanglewayError):  # The journal is private, like the socket.
            if self.journal is not None:
                return tuple(await asyncio.to_thread(read, self.journal))
        return ()


def _reported_view(model: Model, name: str, events: tuple[SiteEvent, ...]) -> SiteView:
    """Return what a site publishes on the broker; no outlets if it is silent."""
    chargers = (each for each in model.agents.values() if each.role == "charger")
    agent = next((each for each in chargers if name in {"", each.name}), None)
    if agent is None or agent.state(model.now_us) is not SourceState.LIVE:
        return SiteView(name=name, as_of_us=model.now_us, events=events)

    states = agent.news.get("seller", {}).get("outlets")
    sales = {each.place: each for each in model.under_way() if each.seller == agent.name}
    outlets = [
        _reported_outlet(agent, outlet, str(state), sale=sales.get(outlet))
        for outlet, state in (states.items() if isinstance(states, dict) else ())
    ]
    return SiteView(
        name=agent.name,
        as_of_us=model.now_us,
        power_w=round(agent.power_w),
        building_w=None if agent.building_w is None else round(agent.building_w),
        limit_w=None if agent.limit_w is None else round(agent.limit_w),
        sold_today=agent.sold_today - agent.refunded_today,
        sales_today=agent.sales_today,
        outlets=tuple(outlets),
        events=events,
    )


def _reported_outlet(
    agent: ShownAgent, name: str, reported: str, *, sale: ShownSession | None
) -> OutletView:
    powers_w = agent.news["seller"].get("power_w")
    power_w = whole(powers_w.get(name)) if isinstance(powers_w, dict) else 0
    why = agent.fault_reasons.get(name, "")
    in_sale = OutletCondition.CHARGING if power_w else OutletCondition.WAITING
    state = REPORTED_STATES.get(reported, in_sale)
    if state is OutletCondition.FAULTED and not why:  # A closed outlet is no fault.
        state = OutletCondition.CLOSED
    return OutletView(
        name=plain(name, NAME_LENGTH_MAX),
        state=state,
        power_w=power_w,
        is_power_unknown=name in agent.unknown_power,
        energy_wh=sale.delivered if sale else 0,
        cost=sale.billed if sale else 0,
        who=sale.buyer if sale else "",
        why=why,
        receipt=sale.number if sale else "",
    )
