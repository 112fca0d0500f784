"""Plans that are written by hand, for the same stage and judge as the generated ones."""

from tests.ordinary.sites.judge import failures
from tests.ordinary.sites.plan import Device, Plan, Trouble
from tests.ordinary.sites.stage import Stage, play, until

EVEREST = ("everest",)
FULL_W = 11_040


def site(driver, *stays, troubles=(), outlet_a=16, site_a=16, for_s=240, **flaws):
    """Return a plan with equal devices, which is judged `for_s` after its last event."""
    devices = {each.outlet: Device(**flaws) for each in stays}
    story_s = max([each.comes_s for each in stays] + [each.ends_s for each in troubles])
    times = {"story_s": story_s, "heals_s": for_s}
    return Plan(driver, outlet_a, site_a, devices, list(stays), list(troubles), **times)


def played_rightly(plan):
    record = play(plan)
    assert failures(plan, record) == [], failures(plan, record)
    return record


def restart(at_s):
    return [Trouble("site restart", 1, at_s, 20, variant=True)]


async def pay_again(stage, stay, first=Stage._stay):
    """Let a driver who has tapped Stop pay again, and read the page."""
    stage.site.beside(first(stage, stay))
    await until(stay.stops_s + 40)
    await stage._pay(stay)
    await until(stay.stops_s + 150)
    stage.record.visits[stay].page = await stage._people[stay].phone.open()
    if stay.leaves_s:
        await until(stay.leaves_s - 20)
        await stage._people[stay].press("Stop")
