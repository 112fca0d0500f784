"""The keys with which staff command a site, on the outlets screen and on an outlet's pages."""

import asyncio
from abc import abstractmethod
from functools import partial
from typing import ClassVar

from msgspec.structs import replace
from textual.binding import Binding, BindingType

from charger_agent.staff import OutletView, SiteView, kwh_text
from ledger_core import RefusedError, TanglewayError, format_sum
from tangleway.dashboard.drawing.site_lines import key_line, who_and_why
from tangleway.dashboard.drawing.spans import Line, Span, Tone, cut
from tangleway.dashboard.model import money, sales_total
from tangleway.dashboard.screens.confirm import OUTCOME_SHOWN_S, ConfirmScreen, refuse_second_refund
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.site_link import SiteLink

COMMAND_KEYS = {
    "s": ("Stop", "command('stop')"),
    "f": ("Start", "command('start')"),
    "u": ("Unlock", "command('unlock')"),
    "R": ("Reset", "command('reset')"),
    "c": ("Close", "command('close')"),
    "b": ("Refund", "refund"),
    "o": ("OCPP", "page('messages')"),
    "p": ("Report", "page('report')"),
}

STATION_KEYS = "uR"
"""The keys that only the driver of an OCPP station can carry out."""

QUESTIONS = {
    "stop": "Stop the sale at outlet {outlet}?",
    "start": "Start a free charge at outlet {outlet}?",
    "unlock": "Unlock the cable at outlet {outlet}?",
    "reset": "Restart station {station}? This interrupts the charges at all its outlets, and some"
    " stations end them.",
    "close": "Take outlet {outlet} out of service?",
    "resume": "Put outlet {outlet} back into service?",
}

SALE_CONSEQUENCES = {
    "unlock": "This ends its sale.",
    "close": "Its sale goes on, even if it is paused now, and the outlet closes afterwards. To end"
    " the sale, also stop it.",
    "resume": "Its sale goes on.",
}
"""What a question adds if the outlet has a running sale."""

REFRESH_US = 1_000_000
"""Interval at which a visible screen asks the site. [µs]"""


class SitePane(Pane):
    """A screen of a charging site, on which keys send commands about one outlet."""

    # With priority, because a table uses some of these letters too.
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding(key, action, name, show=False, priority=True)
        for key, (name, action) in COMMAND_KEYS.items()
    ]

    def __init__(self, dashboard: Dashboard, site: SiteLink) -> None:
        super().__init__(dashboard)
        self.site = site
        self._asked_us = 0
        self._is_asking = False

    @property
    def site_view(self) -> SiteView:
        """The site's state. In its own dashboard, today's sales include those of its car park."""
        view = self.site.view(self.model)
        total = sales_total(self.model)
        if not self.dashboard.is_about_one_site or total.is_seen_only:
            return view
        return replace(view, sales_today=total.sales, sold_today=total.amount)

    @property
    @abstractmethod
    def outlet(self) -> OutletView | None:
        """The outlet to which commands apply."""

    @property
    @abstractmethod
    def receipt(self) -> str:
        """The receipt to which a refund applies."""

    @abstractmethod
    def action_page(self, subject: str) -> None:
        """Open the outlet's `past`, its station's `messages`, or the site's `report`."""

    async def fetch(self) -> None:
        """Ask the site for what the screen shows."""
        await self.site.refresh()

    def fetch_if_due(self, *, at_once: bool = False) -> None:
        """Ask the site in the background, unless that has just been done."""

        async def fetch_and_show() -> None:
            try:
                await self.fetch()
            finally:
                self._is_asking = False
            if self.is_seen:
                self.update_content()

        is_due = at_once or abs(self.model.now_us - self._asked_us) >= REFRESH_US
        if (is_due or not self._asked_us) and not self._is_asking:
            self._is_asking = True
            self._asked_us = self.model.now_us or 1
            self.run_worker(fetch_and_show())

    @property
    def keys_like(self) -> str:
        """The screen whose keys this one has, for the help."""
        return "outlets"

    @property
    def key_names(self) -> dict[str, str]:
        """What each command key does for the selected outlet."""
        return {key: name for key, (name, _) in keys_at(self.outlet).items()}

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether the selected outlet's driver has a key's command."""
        if action != "command":
            return True
        wanted = f"command({parameters[0]!r})"
        return any(each == wanted for _, each in keys_at(self.outlet).values())

    def key_line(self) -> Line:
        """Return the line with the keys, or the reason why they do not work."""
        if self.site.trouble:
            return (Span(cut(f" read-only: {self.site.trouble}", self.size.width), Tone.WARN),)
        return key_line(self.key_names)

    def action_command(self, verb: str) -> None:
        """Ask for confirmation, then send a command about the selected outlet."""
        if (outlet := self.outlet) is None or self._refuse_if_read_only():
            return
        if verb == "close" and outlet.is_closed:
            verb = "resume"
        question = QUESTIONS[verb].format(outlet=outlet.name, station=outlet.station)
        if outlet.receipt and verb in SALE_CONSEQUENCES:
            question += f" {SALE_CONSEQUENCES[verb]}"
        target = outlet.station if verb == "reset" else outlet.name
        send = partial(self._send, verb, target)
        self.app.push_screen(
            ConfirmScreen(question, _details(outlet), send=send, is_far_reaching=verb == "reset")
        )

    def action_refund(self) -> None:
        """Ask for an amount and confirmation, then refund a sale."""
        if self._refuse_if_read_only():
            return
        if receipt := self.receipt:
            self.run_worker(self._ask_for_refund(receipt))
        else:
            self.notify("there is no sale to refund: select one in an outlet's history")

    async def _ask_for_refund(self, receipt: str) -> None:
        try:
            parts = await asyncio.to_thread(self.site.parts_to_refund, receipt)
        except TanglewayError as error:
            self.notify(str(error), severity="error", timeout=OUTCOME_SHOWN_S, markup=False)
            return
        sales = [await self.site.describe_sale(each) for each in parts]
        if refunded := sum(amount for _, amount in sales):
            refuse_second_refund(self.app, f"receipt {parts[-1]}", format_sum(refunded))
            return
        several = f", with all its {len(parts)} parts" if len(parts) > 1 else ""
        question = f"Refund receipt {parts[-1]}{several}?"
        details = ". ".join(it for it, _ in sales)
        send = partial(self._send, "refund", " ".join(parts))
        self.app.push_screen(ConfirmScreen(question, details, asks_amount=True, send=send))

    def _refuse_if_read_only(self) -> bool:
        if self.site.trouble:
            self.notify(f"read-only: {self.site.trouble}", severity="warning", markup=False)
        return bool(self.site.trouble)

    async def _send(self, verb: str, target: str, fields: dict[str, str]) -> str:
        """Send a command, and return its outcome.

        Raises:
            RefusedError: The site has not carried it out.
        """
        reply = await self.site.send(verb, target=target, **fields)
        self.fetch_if_due(at_once=True)
        if reply.exit_code:
            raise RefusedError(reply.text)
        return reply.text


def keys_at(outlet: OutletView | None) -> dict[str, tuple[str, str]]:
    """Return the name and the action of each command key that works at an outlet."""
    keys = dict(COMMAND_KEYS)
    if outlet is not None and outlet.is_closed:
        keys["c"] = ("Resume", keys["c"][1])
    if outlet is not None and not outlet.station:
        keys = {key: each for key, each in keys.items() if key not in STATION_KEYS}
        keys["o"] = ("Messages", keys["o"][1])
    return keys


def _details(outlet: OutletView) -> str:
    sums = f", {kwh_text(outlet.energy_wh)} kWh, {money(outlet.cost)}" if outlet.receipt else ""
    return f"Now {outlet.state}{sums}. {who_and_why(outlet)}"
