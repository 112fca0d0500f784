"""When an outlet exceeds its limit, and when it is stopped for that."""

from types import SimpleNamespace

import pytest

from charger_agent.power import outlet_draw
from charger_agent.power.backstop import harmful_offenders
from charger_agent.site import Outlet, Site
from charger_agent.station_outlet import OutletLoad

AMPERE_W = 690


@pytest.mark.parametrize(
    ("amperes_by_second", "now_s", "fading_exceeding_offending"),
    [
        ({2: 10}, 4, (16, 0, False)),
        ({2: 10}, 5, (0, 0, False)),
        ({14: 13}, 14, (13, 0, False)),
        ({15: 10.7}, 60, (0, 0, False)),
        ({15: 10.9}, 59, (0, 11, False)),
        ({15: 13, 95: 14}, 95, (0, 14, True)),
        ({15: 13, 95: 13}, 95, (0, 13, False)),
        ({15: 13, 20: 10, 25: 13}, 60, (0, 13, False)),
        ({15: 13}, 195, (0, 0, False)),
    ],
)
def test_car_gets_a_grace_period_before_it_counts_as_exceeding_a_lowered_limit(
    monkeypatch, amperes_by_second, now_s, fading_exceeding_offending
):
    device = {"phases_of": 3, "voltage_of": 230, "whole_ampere_w": AMPERE_W, "cable_of": None}
    for name, answer in device.items():
        monkeypatch.setattr(outlet_draw, name, lambda _, answer=answer: answer)
    clock = SimpleNamespace(now_s=0, story_s=lambda: clock.now_s)
    draw = outlet_draw.OutletDraw(None, OutletLoad(0), rated_w=22_000, clock=clock)
    draw.record_limit(16 * AMPERE_W)
    draw.record_limit(10 * AMPERE_W)

    for second, amperes in amperes_by_second.items():
        clock.now_s = second
        draw.add(OutletLoad(second, round(amperes * AMPERE_W), 0, amperes), 10 * AMPERE_W)
    clock.now_s = now_s

    found = draw.fading_w / AMPERE_W, draw.exceeding_w / AMPERE_W, draw.is_offender
    assert found == fading_exceeding_offending


@pytest.mark.parametrize(
    ("a_kw", "b_kw", "b_share_kw", "stopped"),
    [
        pytest.param(12, 8, 8, [], id="no harm"),
        pytest.param(13, 8, 8, ["a"], id="overload"),
        pytest.param(13, 12, 8, ["a"], id="stopping the worse one is enough"),
        pytest.param(10, 12, 8, ["b"], id="only who exceeds"),
        pytest.param(18, 0, 0, [], id="another car only has to wait"),
    ],
)
def test_outlet_above_its_share_is_stopped_only_if_it_overloads_the_site(
    *, a_kw, b_kw, b_share_kw, stopped
):
    outlets = tuple(Outlet(name, power_w_max=20_000, power_w_min=4_000) for name in "ab")
    site = Site(outlets, power_w_max=20_000)
    for name, share_kw in {"a": 10, "b": b_share_kw}.items():
        site.demand(name, 20_000)
        site.claims[name].most_w, site.claims[name].limit_w = 20_000, share_kw * 1_000
    site.unreached_w = {"a": a_kw * 1_000}

    loads_w = {"a": a_kw * 1_000, "b": b_kw * 1_000}
    assert list(harmful_offenders(site, "ab", loads_w)) == stopped
