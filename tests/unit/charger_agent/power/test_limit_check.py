"""Settings that do not fit a site's devices are named."""

import pytest
from msgspec.structs import replace

from charger_agent import OutletSettings
from charger_agent.drivers import LimitExpiry
from charger_agent.drivers.contract import DeviceBudget
from charger_agent.power.limit_check import unkept_limits
from tests.unit.charger_agent.power.bench import NEVER_EXPIRES, OPERATOR, A, PowerBench, Wallbox

ONE_PHASE = {"phases": 1, "budget": DeviceBudget(power_step_w=230)}
MINUTE = replace(NEVER_EXPIRES, dies_by=LimitExpiry.TIME, shortest_limit_s=60)


def findings(device, outlet, **site):
    outlets = tuple(OutletSettings(name=name, **outlet) for name in "ab")
    bench = PowerBench(32, Wallbox(**device), b=Wallbox(**device), outlets=outlets, **site)
    return list(unkept_limits(bench.settings, bench.site, bench.drivers))


@pytest.mark.parametrize(
    ("device", "rated_w", "site", "ending"),
    [
        ({}, 6 * A, {}, ""),
        ({}, 43_000, {}, ""),
        (
            {},
            3_700,
            {},
            "power_w_max is 3,700 W: check that value, or set phases = 1 if it has one phase",
        ),
        ({"budget": DeviceBudget()}, 3_700, {}, ""),
        (
            ONE_PHASE,
            3_700,
            {"site_power_w": 1_000},
            "1,380 W and site_power_w is 1,000 W: check that value",
        ),
        (ONE_PHASE, 7_360, {}, ""),
        (ONE_PHASE, 7_360, {"site_power_w": 15_000}, "set site_phases = 1"),
        ({"keeps_limits": False}, 3_700, {}, "off while less than 3.7 kW are free"),
        ({"keeps_limits": False}, 43_000, {}, "set a lower power_w_max in the device and here"),
        ({"fail_safe": MINUTE}, 12_000, {"slice_wh": 796}, ""),
        ({"fail_safe": MINUTE}, 12_000, {"slice_wh": 795}, "set at least 800 Wh"),
        ({"fail_safe": replace(MINUTE, runs_alone=True)}, 12_000, {"slice_wh": 100}, ""),
        ({"fail_safe": NEVER_EXPIRES}, 12_000, {"slice_wh": 100}, ""),
    ],
)
def test_each_outlet_gets_advice_on_settings_that_do_not_fit_its_device(
    device, rated_w, site, ending
):
    found = findings(device, {"power_w_max": rated_w}, **site)
    assert [each.outlet for each in found] == (["a", "b"] if ending else [])
    assert all(each.text.endswith(ending) and not each.is_exceeded for each in found)


@pytest.mark.parametrize(
    ("fallback_w", "operator", "limit"),
    [
        (16 * A, None, ""),
        (17 * A, None, "connection"),
        (2_100, OPERATOR, ""),
        (2_101, OPERATOR, "grid operator"),
    ],
)
def test_sum_of_fallback_limits_above_the_site_or_operator_limit_is_reported(
    fallback_w, operator, limit
):
    found = findings({}, {"fallback_w": fallback_w}, operator=operator)
    assert len(found) == (2 if limit else 0)
    assert all(limit in each.text and each.is_exceeded for each in found)
