"""The dashboard's connection to a car park or a toll gate, through the socket of `gate`."""

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from ledger_core import Currency, RefusedError, TanglewayError, use_currency
from ledger_core.units import US_PER_DAY
from parking_agent.gate_view import GateView
from parking_agent.operator_commands import (
    ANSWER_TIMEOUT_S,
    TEXT_LENGTH_MAX,
    NotedOrder,
    Reply,
    send_command,
)
from tangleway.dashboard.model import Model
from tangleway.dashboard.plain_text import plain

POLL_INTERVAL_S = 1.0
"""Interval at which the seller is asked for its state, whichever screen is visible. [s]"""

REST_FACTOR = 8
"""A large car park needs some time for its answer. It then rests this many times as long."""

SHOW_TIMEOUT_S = 5.0
"""How long the seller may take before its values count as old. [s]"""


class GateLink:
    """Reads one seller's state, and sends it the staff's commands.

    Args:
        name: The seller's name.
        socket: Its operator socket, which only the seller's own user can open.
        user: The name under which commands are recorded.
        site_name: The name of its site; empty for a separate seller.
    """

    def __init__(
        self, name: str, *, is_car_park: bool, socket: Path, user: str = "", site_name: str = ""
    ) -> None:
        self.name = name
        self.site_name = site_name or name
        self.is_car_park = is_car_park
        self.view: GateView | None = None
        """The latest answer, which is old while there is `trouble`."""
        self.trouble = ""
        """Why the seller has not answered; empty if it has, or has not been asked yet."""
        self.searched = ""
        """The text in the search field. A car park looks for it among its plates."""
        self.found: dict[str, str] = {}
        """For each session with such a plate, the text that has found it."""
        self._socket = socket
        self._user = user
        self._informed: Model | None = None
        self._logged_us: set[int] = set()

    @property
    def screen(self) -> str:
        """The name of the seller's own screen."""
        return "parking" if self.is_car_park else "toll"

    async def refresh(self) -> None:
        """Ask the seller for its state."""
        plate = self.searched[:TEXT_LENGTH_MAX] if self.is_car_park else ""
        try:
            reply = await self._send({"verb": "show", "who": plate}, within_s=SHOW_TIMEOUT_S)
            view = msgspec.convert(reply.facts, GateView)
        except (TanglewayError, msgspec.MsgspecError) as error:
            self.trouble = str(error)
            return
        if view.currency:  # The node may answer much later.
            use_currency(Currency.announced(view.currency))
        self.view = view
        self.found = dict.fromkeys(view.with_plate, plate)
        self.trouble = ""

    async def keep_updating(self, show: Callable[[], None]) -> None:
        """Refresh until cancelled; call `show` once the first attempt is over."""
        await self.refresh()
        show()
        took_s = 0.0
        while True:
            await asyncio.sleep(POLL_INTERVAL_S + min(SHOW_TIMEOUT_S, REST_FACTOR * took_s))
            began_s = time.monotonic()
            await self.refresh()
            took_s = time.monotonic() - began_s

    async def command(self, **fields: str) -> str:
        """Send a command, and return its outcome.

        Raises:
            TanglewayError: The seller has not carried it out, or does not answer.
        """
        reply = await self._send(fields, within_s=ANSWER_TIMEOUT_S)
        return reply.text

    def inform(self, model: Model) -> None:
        """Add the finished commands to a model's log, each once."""
        if self.view is None:
            return
        if model is not self._informed:
            self._informed = model
            self._logged_us = set()
        # The log shows no dates, so older commands are left out.
        since_us = self.view.as_of_us - US_PER_DAY
        commands = [each for each in self.view.orders if each.outcome and each.at_us > since_us]
        for each in commands:
            if each.at_us not in self._logged_us:
                model.log.write(each.at_us, self.name, plain(command_text(each)))
        self._logged_us = {each.at_us for each in commands}

    async def _send(self, fields: dict[str, str], *, within_s: float) -> Reply:
        command = {"by": self._user, **fields}
        reply = await asyncio.to_thread(send_command, self._socket, command, within_s=within_s)
        if reply.exit_code:
            raise RefusedError(reply.text)
        return reply


def command_text(noted: NotedOrder) -> str:
    """Return who gave a command and why, and its outcome, in the order of `gate show`."""
    order = noted.order
    command = f"{order.verb} {order.barrier}".rstrip()
    who = order.by or f"user {noted.user}"
    why = f" ({order.reason})" if order.reason else ""
    return f"{who}: {command}{why}: {noted.outcome or 'result unknown'}"
