"""Plans that are written by hand, for the same stage and judge as the generated ones."""

from tests.ordinary.sites.judge import failures
from tests.ordinary.sites.plan import Device, Plan
from tests.ordinary.sites.stage import play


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
