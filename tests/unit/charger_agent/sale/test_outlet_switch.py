"""`OutletSwitch` alone switches a sale's power, and does so by its reasons."""

import re
from itertools import combinations

import pytest

from charger_agent.sale.outlet_switch import OutletSwitch
from charger_agent.visit import OffReason, Stage
from tangleway.runtime import DevicePorts, DriverRefusedError
from tests.support.project import ROOT
from tests.unit.charger_agent.power.bench import PowerBench

SETS = [set(each) for size in range(len(OffReason) + 1) for each in combinations(OffReason, size)]


def names(reasons):
    return "+".join(sorted(each.name for each in reasons)) or "none"


def sale_that_is_off_for(reasons):
    bench = PowerBench()
    stage = Stage.OFF if reasons else Stage.ON
    visit = bench.visit("a", off_reasons=set(reasons), stage=stage)
    bench.a.is_enabled = not reasons
    bench.power.request(visit.outlet, visit.demand_w)
    ports = DevicePorts(clock=bench.clock, random=None)
    return bench, visit, OutletSwitch(visit, bench.a, power=bench.power, ports=ports)


@pytest.mark.parametrize("before", SETS, ids=names)
async def test_power_is_on_only_if_no_reason_to_be_off_remains(before):
    for after in SETS:
        bench, visit, switch = sale_that_is_off_for(before)
        await switch.switch(set(after))
        assert visit.off_reasons == after
        assert bench.a.is_enabled == visit.is_on == (not after)
        assert visit.clock.is_paused == bool(after)


@pytest.mark.parametrize("before", SETS, ids=names)
async def test_refused_switch_command_leaves_the_switch_state_unchanged(before):
    async def refuse(_on):
        raise DriverRefusedError("no")

    for after in SETS:
        bench, visit, switch = sale_that_is_off_for(before)
        bench.a.enable = refuse
        with pytest.raises(DriverRefusedError):
            await switch.switch(set(after))
        assert (visit.off_reasons, visit.is_on) == (before, not before)


@pytest.mark.parametrize("before", SETS, ids=names)
async def test_outlet_is_switched_on_once_it_has_enough_power_unless_a_payment_is_overdue(before):
    bench, visit, switch = sale_that_is_off_for(before)
    await switch.switch_on_if_share_suffices()
    assert visit.off_reasons == before & {OffReason.VOUCHER}
    assert bench.a.is_enabled == (OffReason.VOUCHER not in before)


@pytest.mark.parametrize("reasons", SETS, ids=names)
async def test_switching_on_is_retried_only_if_the_outlet_lacked_power_and_no_payment_is_overdue(
    reasons,
):
    bench, visit, switch = sale_that_is_off_for(reasons)
    await bench.power.send_first_limit(visit)
    assert switch.may_retry == (OffReason.SHARE in reasons and OffReason.VOUCHER not in reasons)


async def test_outage_marks_the_outlet_off_without_sending_a_command():
    bench, visit, switch = sale_that_is_off_for(set())
    switch.record_outage()
    assert (visit.off_reasons, visit.stage) == ({OffReason.OUTAGE}, Stage.OFF)
    assert bench.a.is_enabled


def test_only_the_outlet_switch_module_switches_power():
    writes = re.compile(r"\.enable\(|\.move_to\(|off_reasons(\.add|\.discard| [-|&]?= )")
    files = (ROOT / "charger_agent/sale").glob("*.py")
    assert [it.name for it in files if writes.search(it.read_text("utf-8"))] == ["outlet_switch.py"]
