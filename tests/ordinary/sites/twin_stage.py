"""Looks at a site ten minutes after its last trouble, and plays its twin, which has no troubles."""

import contextlib
from dataclasses import replace
from typing import NamedTuple
from unittest.mock import AsyncMock, patch

from tests.ordinary.sites.record import Row
from tests.ordinary.sites.stage import Stage, until
from tests.ordinary.sites.swaps import REPLUG_S, REPORTS_S
from tests.visits.phone import Phone

HEALS_S = 600
"""Guarantee 19."""
SETTLES_S = 150
"""How long a site takes to adapt to a car that has come or gone."""


class Look(NamedTuple):
    """What staff and drivers see at one moment."""

    rows: dict
    """Each outlet's `Row`."""
    alerts: set
    """Each alert and warning: what it is about, its kind, and its text."""
    outlet_pages: dict
    """What a new visitor sees at each outlet without a sale."""
    sale_pages: dict
    """At each outlet, the page of the driver whose car is still there."""
    full_s: dict
    """At each outlet with a full car, when that became full."""


def healed_s(plan):
    """Return when no trouble may show any longer."""
    moves_s = (max(each.comes_s, each.leaves_s, each.stops_s) for each in plan.stays)
    return max(max(each.ends_s for each in plan.troubles) + HEALS_S, max(moves_s) + SETTLES_S)


@contextlib.contextmanager
def looking(at_s):
    """Yield a list that gets the `Look` of the play in the `with` block."""
    looks, open_site = [], Stage._open

    async def look(stage):
        await until(at_s - 1)  # The stage's own steps begin at the judgement.
        looks.append(await _look(stage))

    async def open_and_look(stage):
        await open_site(stage)
        stage.site.beside(look(stage))

    with patch.object(Stage, "_open", open_and_look):
        yield looks


async def _look(stage):
    if stage._kiosk_watch:
        await stage._kiosk_watch.refresh()
    view, site = await stage._show(), stage.site
    here = [each for each in stage.plan.stays if not each.leaves_s]
    full = [each for each in here if each.needs_wh and stage._got_wh(each) >= each.needs_wh - 1]
    # A stranger's phone at a running sale would make its latest gap doubtful.
    # A purchase may be between two agreements, and then has no receipt.
    paid = {each.outlet for each in here if stage.record.visits[each].has_paid}
    unsold = [int(it.name) for it in view.outlets if not (it.receipt or int(it.name) in paid)]
    return Look(
        {int(it.name): Row(it.power_w, f"{it.state}, {it.why}") for it in view.outlets},
        {(name, it.kind, it.text) for it in (*view.alerts, *view.warnings) for name in it.about},
        {it: await Phone(site).open(f"/at/{site.name}/{it}") for it in unsold},
        {it.outlet: await _page(stage._people[it].phone) for it in here},
        {it.outlet: stage.record.traces[it.outlet].changes_s[-1] for it in full},
    )


async def _page(phone):
    return await phone.open() if phone.text else ""  # Its driver may never have got one.


def _unpaid(plan, stay):
    """Return a stay without a purchase; it comes too late to pass for the previous car's replug."""
    earlier = (it for it in plan.stays if it.outlet == stay.outlet and it.comes_s < stay.comes_s)
    free_s = max((it.leaves_s + REPLUG_S + REPORTS_S for it in earlier), default=0)
    comes_s = stay.comes_s if stay.leaves_s else max(stay.comes_s, free_s)
    return replace(stay, pays=False, comes_s=comes_s)


def twin_look(plan, play, *, unpaid):
    """Return the `Look` of a plan without its troubles, in which some stays are not paid for."""
    stays = [_unpaid(plan, each) if each in unpaid else each for each in plan.stays]
    at_s = healed_s(plan)
    twin = replace(plan, stays=stays, troubles=[], story_s=at_s, heals_s=0)
    later_steps = dict.fromkeys(("_take_stock", "_try_outlets", "_settle"), AsyncMock())
    with looking(at_s) as looks, patch.multiple(Stage, **later_steps):
        play(twin)
    return looks[0]
