"""A garage that sends the staff's commands, for the dashboard's tests and pictures."""

import asyncio

import msgspec

from charger_agent import ChargerSettings
from charger_agent.staff import SiteCommand, SiteReply, SiteView, site_socket
from tangleway.buying import CardBuyer, PurchaseOrder
from tangleway.runtime.links import ask_agent_async
from tests.ordinary.nights.garage import Garage, Outcome
from tests.visits.stage import _play
from tests.visits.virtual_time import SkippingLoop, wait


def watch(night, observer, *, is_exact=False, **settings):
    """Play a night until `observer(garage)` returns, and return its result.

    Args:
        is_exact: Whether to play without the shortcuts that make a night cheap.
        settings: Further tables of the site's settings.
    """
    results = []

    async def scenario(site):
        garage = StaffedGarage(site, night, settings, is_exact=is_exact)
        await garage.open()
        site.beside(garage.play())
        results.append(await observer(garage))

    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(scenario, night.driver))
    return results[0]


class StaffedGarage(Garage):
    def __init__(self, site, night, settings, *, is_exact=False):
        super().__init__(site, night, {stay: Outcome() for stay in night.stays}, is_exact=is_exact)
        types = {each.name: each.type for each in msgspec.structs.fields(ChargerSettings)}
        self._more = {name: msgspec.convert(each, types[name]) for name, each in settings.items()}

    async def ask(self, verb="show", kind=SiteView):
        """Return the facts in the site's reply to a command."""
        question = msgspec.json.encode(SiteCommand(verb=verb))
        answer = await ask_agent_async(
            site_socket(self._file, self.site.name), question, within_s=9
        )
        return msgspec.convert(msgspec.json.decode(answer, type=SiteReply).facts, kind)

    async def buy(self, name, outlet, *, for_s=0, **order):
        """Let the card `name` pay at an outlet, and stop its charge after some time."""
        order = PurchaseOrder(seller=self.site.name, place=str(outlet), energy_wh=10_000, **order)
        async with self.buyer(CardBuyer, name) as buyer:
            purchase = await buyer.buy(await buyer.ask(order))
            await wait(for_s)
            await purchase.stop("the driver leaves")
            await purchase.result()
