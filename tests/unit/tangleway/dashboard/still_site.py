"""The dashboard of a site whose answers do not change."""

import msgspec

from charger_agent.staff import SiteReply
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.model import new_model
from tangleway.dashboard.past_sales import JournalSales
from tangleway.dashboard.site_link import SiteLink
from tangleway.records.listed_sales import ListedDays, OpenSale
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still import StillViewer, picture


class StillSite(SiteLink):
    """Without a history, it refuses that command."""

    def __init__(self, view, history):
        super().__init__(view.name)
        self.facts = {"show": view, "history": history}

    async def send(self, verb, **_fields):
        if (facts := self.facts.get(verb)) is None:
            return SiteReply(text=f"the running site has no command {verb!r}", exit_code=2)
        return SiteReply(text=self.name, facts=msgspec.to_builtins(facts))


class StillSales:
    """The journal of a site: some rows, and an open sale for each outlet that has one."""

    zone = None

    def __init__(self, view, rows):
        self.sellers, self._rows = {view.name}, rows
        self._open = [
            OpenSale(it.receipt, view.name, "charge", "delivering", it.name, "Wh", 0, 0, 0)
            for it in view.outlets
            if it.receipt
        ]

    def poll(self):
        return 0, self._open

    def read(self, first, last):
        return ListedDays([each for each in self._rows if first <= each.ended.date() <= last], 0)


def site_app(view, history, *, sales=None, **options):
    if sales is not None:
        options["past"] = JournalSales(lambda: StillSales(view, sales))
    viewer = StillViewer(new_model(view.as_of_us, sources={}))
    return DashboardApp(viewer, site=StillSite(view, history), **options)


async def settled_picture(pilot):
    """Return the screen once its frames, whose sizes follow their content, no longer change."""
    before = None
    while (seen := picture(pilot.app)) != before:
        before = seen
        pilot.app.update_content()
        await pilot.pause()
    return seen


async def site_picture(view, history, size, *keys):
    """Return a site's dashboard as text, after some keys."""
    app = site_app(view, history)
    async with app.run_test(size=size) as pilot:
        await until(lambda: " of " in picture(app), "the site's answer")
        await pilot.press(*keys)
        return await settled_picture(pilot)
