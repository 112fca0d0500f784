"""The dashboard of a site whose answers do not change."""

import msgspec

from charger_agent.staff import SiteReply
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.model import new_model
from tangleway.dashboard.site_link import SiteLink
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still import StillViewer, picture


class StillSite(SiteLink):
    """Without a history, it answers as a site of 0.4.0 does."""

    def __init__(self, view, history):
        super().__init__(view.name)
        self.facts = {"show": view, "history": history}

    async def send(self, verb, **_fields):
        if (facts := self.facts.get(verb)) is None:
            return SiteReply(text=f"the running site has no command {verb!r}", exit_code=2)
        return SiteReply(text=self.name, facts=msgspec.to_builtins(facts))


def site_app(view, history, **options):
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
