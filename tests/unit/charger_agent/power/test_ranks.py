"""A site's own function says which car gets its power first."""

import math
import threading
from dataclasses import astuple
from unittest import mock

import pytest
from structlog.testing import capture_logs

from charger_agent.power.ranks import OwnRanks
from tests.unit.charger_agent.power.bench import A, PowerBench

RULE = f"{__name__}:rank"


def rank(car):
    return car.delivered_wh


@pytest.fixture(autouse=True)
def patient_site(monkeypatch):
    """On a busy machine, even a quick function may answer after power control has moved on."""
    monkeypatch.setattr("charger_agent.power.ranks.WAIT_S", 30)


def test_power_control_does_not_wait_for_a_slow_ranking_function(monkeypatch):
    monkeypatch.setattr("charger_agent.power.ranks.WAIT_S", 0)
    monkeypatch.setattr("charger_agent.power.ranks.TIMEOUT_S", 30)
    released = threading.Event()
    monkeypatch.setitem(globals(), "rank", lambda car: released.wait() and car.delivered_wh)
    bench, ranks = PowerBench(), OwnRanks(RULE, None)
    bench.visit("a", demand_w=5_000).meter.add(1)
    bench.visit("b", demand_w=5_000)
    assert (ranks.of(bench.visits, 100), ranks.until_s) == ({"a": 0, "b": 0}, 101)
    released.set()
    ranks._call.done.wait()
    assert (ranks.of(bench.visits, 101), ranks.until_s) == ({"a": 1, "b": 0}, 400)


async def test_priority_ranks_are_recomputed_only_every_five_minutes():
    bench = PowerBench(40, sharing=RULE)
    (await bench.come("a")).meter.add(100)
    (await bench.come("b")).meter.add(200)
    await bench.read(8, 32, after_s=(299,))
    assert (bench.limits_a, bench.power.alerts) == ([8, 32], {})
    await bench.read(8, 8, after_s=(1, 5))
    assert bench.limits_a == [32, 8]


def test_car_has_top_priority_until_it_has_its_minimum_charge():
    bench, ranks = PowerBench(), OwnRanks(RULE, None)
    bench.visit("a", demand_w=5_000)
    member = bench.visit("b", demand_w=5_000, minimum_wh=4_000)
    member.meter.add(3_999)
    assert ranks.of(bench.visits, 100) == {"a": 0, "b": 0}
    member.meter.add(1)
    assert ranks.of(bench.visits, 101) == {"a": 0, "b": 1}


def test_ranking_function_receives_each_cars_times_energy_and_power(monkeypatch):
    monkeypatch.setitem(globals(), "rank", rule := mock.Mock(side_effect=[(1, 2), (1, 1.5)]))
    bench = PowerBench()
    bench.visit("a", began_at_s=40, leaves_at_s=500, demand_w=5_000).meter.add(3_000)
    bench.visit("b", demand_w=50_000).meter.add(10_001)
    assert OwnRanks(RULE, None).of(bench.visits, 100) == {"a": 1, "b": 0}
    assert [astuple(*call.args) for call in rule.call_args_list] == [
        ("a", 60, 400, 10_000, 3_000, 7_000, 5_000, 0, math.inf, 0),
        ("b", 100, math.inf, 10_000, 10_001, 0, 32 * A, 0, math.inf, 0),
    ]


@pytest.mark.parametrize("answer", [None, (1, math.nan)])
@pytest.mark.alerts("own-code-fails")
async def test_cars_share_power_equally_while_the_custom_ranking_function_fails(
    monkeypatch, answer
):
    monkeypatch.setitem(globals(), "rank", rule := mock.Mock(return_value=answer))
    bench = PowerBench(sharing=RULE)
    with capture_logs() as logs:
        await bench.come("a")
        await bench.come("b")
    assert (bench.limits_a, len(logs)) == ([16, 16], 1)
    assert "a rank must be a number" in bench.power.alerts["sharing"]
    rule.return_value = 1
    await bench.read(16, 16, after_s=(300,))
    assert not bench.power.alerts


@pytest.mark.parametrize("sharing", ["", RULE])
async def test_minimum_charge_comes_first_and_its_car_then_shares_with_the_others(
    monkeypatch, sharing
):
    monkeypatch.setitem(globals(), "rank", lambda _: 0)
    bench = PowerBench(40, sharing=sharing or None)
    await bench.come("a")
    member = await bench.come("b", minimum_wh=1_000)
    await bench.read(8, 32, after_s=(5, 5))
    assert bench.limits_a == [8, 32]

    member.meter.add(1_000)
    await bench.read(8, 32, after_s=(170, 5))
    await bench.read(8, 20, after_s=(5, 5))
    assert bench.limits_a == [20, 20]
