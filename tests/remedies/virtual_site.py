"""A charging site in virtual time, for alerts whose cause takes minutes to show.

Outlet 1 has the problem. A neighbour charges at outlet 2. Staff have closed outlet 3, where a car
is plugged in. After a test's steps, `_judge` makes the checks of `tests/support/owners/judge.py`.
"""

import io
import re
import shlex
from contextlib import redirect_stdout
from dataclasses import dataclass
from unittest.mock import patch

import msgspec
import pytest
from msgspec.structs import asdict, replace

from charger_agent.staff import SiteReply
from tangleway.cli.command import run_command
from tangleway.cli.site import sending
from tests.ordinary.sites import supply_stage
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.plan import PRICE, Device, Plan, Stay, Trouble
from tests.ordinary.sites.stage import until
from tests.ordinary.sites.supply_plan import Supply, supplied
from tests.visits.virtual_time import MINUTE, wait

TROUBLED, NEIGHBOUR, CLOSED = 1, 2, 3

ROUNDING = 0.035
"""How far a bill may be from the cable's energy. [euros]"""

COMMAND = re.compile(r"tangleway site \w+ \w+")


def play(steps, driver="ocpp16", *, habits=(), outlet_a=16, site_a=32, building=None, mistake=None):
    """Open a site, run `steps` with it, and judge it.

    Args:
        habits: Those of outlet 1's device; see `tests.ordinary.sites.stations.HABITS`.
        mistake: Gets the right settings, and returns those with which the site starts.
    """

    class Played(VirtualSite):
        def _supply_settings(self):
            settings = replace(self._settings, **super()._supply_settings())
            return asdict(mistake(settings) if mistake else settings)

        async def play(self):
            await self._begin()
            await steps(self)
            await self._judge()

    devices = {TROUBLED: Device(habits=habits), NEIGHBOUR: Device(), CLOSED: Device()}
    plan = supplied(Plan(driver, outlet_a, site_a, devices), Supply(site_a, building=building))
    with patch.object(supply_stage, "SuppliedStage", Played):
        supply_stage.play(plan)


def with_outlet(*, without="", options=(), **keys):
    """Return an edit of outlet 1's settings."""

    def edit(settings):
        first, *others = settings.outlets
        kept = {key: value for key, value in first.options.items() if key != without}
        first = replace(first, options=kept | dict(options), **keys)
        return replace(settings, outlets=(first, *others))

    return edit


class Keyboard(io.StringIO):
    def isatty(self):
        return True


@dataclass
class Customer:
    stay: Stay
    person: object
    came_s: float
    left_s: float = 0
    may_pay_less: bool = False
    """Whether the problem itself keeps some of the car's energy off the bill."""


class VirtualSite(supply_stage.SuppliedStage):
    stores_sales = True

    def power_w(self, outlet=TROUBLED):
        return self.bays[outlet].cable.power_w

    async def arrive(self, outlet=TROUBLED):
        """Let a visitor plug in, and pay if the page offers a charge."""
        await self._new_visitor(stay := Stay(outlet, 0))
        self._customers.append(customer := Customer(stay, self._people[stay], story_s()))
        self.bays[outlet].plug_in(stay)
        await wait(5)
        await self._pay(stay)
        await wait(30)
        return customer

    async def leave(self, customer):
        if not customer.left_s:
            self.bays[customer.stay.outlet].unplug()
            await wait(20)
            customer.left_s = story_s()

    async def alerts(self):
        """Return the open alerts and warnings by kind, apart from that of the closed outlet."""
        if self._kiosk_watch:
            await self._kiosk_watch.refresh()
        view = await self._show()
        found = (*view.alerts, *view.warnings)
        return {each.kind: each.text for each in found if each.about != (str(CLOSED),)}

    async def until_alert(self, kind, *, within_min=3):
        for _ in range(2 * within_min):
            if text := (await self.alerts()).get(kind):
                return text
            await wait(30)
        return pytest.fail(f"no alert {kind}, only {await self.alerts()}")

    async def type(self, line):
        """Type a command of `tangleway site`, and answer its question for a reason."""
        with (
            patch.object(sending, "find_site"),
            patch.object(sending, "ask_site", return_value=SiteReply(text="")) as sent,
            patch("sys.stdin", Keyboard("the alert says so\n")),
            redirect_stdout(io.StringIO()),
        ):  # The command would block this loop, so its message is sent afterwards.
            assert run_command(shlex.split(line)[1:]) == 0
        reply = await self._command(**msgspec.to_builtins(sent.call_args.args[1]))
        assert reply.exit_code == 0, reply.text

    async def follow(self, text):
        """Type the commands in an alert's text, in their order."""
        assert COMMAND.search(text), text
        for line in COMMAND.findall(text):
            await self.type(line)

    async def restart_with(self, edit):
        self._settings = edit(self._settings)
        await self._trouble(Trouble("site restart", 1, story_s(), 10, variant=True))
        await wait(2 * MINUTE)

    async def _begin(self):
        self._customers = []
        await self._open()
        await until(0)
        await self.type(f"tangleway site close {CLOSED}")
        self.bays[CLOSED].plug_in(Stay(CLOSED, 0))
        self.neighbour = await self.arrive(NEIGHBOUR)

    async def _judge(self):
        assert self.power_w(NEIGHBOUR), await self.neighbour.person.phone.open()
        assert (await self._show()).outlets[CLOSED - 1].state == "closed"
        for customer in self._customers:
            await self.leave(customer)
        await wait(90)
        for bay in self.bays.values():
            bay.cable.pass_time()
        assert self.bays[CLOSED].cable.energy_wh == 0

        for each in self._customers:
            got_wh = self.record.traces[each.stay.outlet].between_wh(each.came_s, each.left_s)
            due = got_wh * PRICE / 1_000
            least = 0 if each.may_pay_less else due - ROUNDING
            assert least <= await self._spent(each.stay) <= due + ROUNDING, each.stay
        self._raise_failures()
