"""The arithmetic of phases and shared limits."""

import pytest

from charger_agent.power.wiring import (
    Headroom,
    SharedLimit,
    SiteLimits,
    Wiring,
    by_wire,
    in_whole_amperes,
    share_power,
)


@pytest.mark.parametrize(
    ("wiring", "loads_w", "drawn_w"),
    [
        (Wiring(), [600, 600, 600], 600),
        (Wiring(used=1), [600, 600, 600], 200),
        (Wiring(used=1, rotation="STR"), [200, 600, 300], 200),
        (Wiring(used=2, rotation="RST"), [600, 600, 400], 400),
        (Wiring(phases=1, rotation="TRS"), [1_800], 600),
    ],
)
def test_limit_converts_to_and_from_per_phase_load_for_each_wiring(wiring, loads_w, drawn_w):
    for wire, load_w in zip(sorted(wiring.wires), loads_w, strict=True):
        assert (wiring.load_w(600, wire), wiring.limit_at_load_w(load_w, wire)) == (load_w, 600)
    assert (wiring.drawn_w(600), wiring.limit_to_draw_w(drawn_w)) == (drawn_w, 600)


@pytest.mark.parametrize(
    ("demands_w", "sixths", "shares_w"),
    [
        ((90, 90, 90), {}, (34, 33, 33)),
        ((90, 10, 90), {}, (45, 10, 45)),
        ((90, 90, 90), {"a": 3}, (20, 40, 40)),
        ((90, 10, 90), {"a": 3}, (30, 10, 60)),
    ],
)
def test_power_is_split_by_demand_and_weight(demands_w, sixths, shares_w):
    found = share_power(dict(zip("abc", demands_w, strict=True)), limit_w=100, sixths=sixths)
    assert tuple(map(found.get, "abc")) == shares_w


@pytest.mark.parametrize(
    ("above", "own", "wire_w"), [(1, 0, 900), (1, 3, 300), (3, 0, 300), (3, 1, 900)]
)
def test_circuit_inherits_its_connections_phase_count_unless_configured(above, own, wire_w):
    row = SharedLimit(power_w=300, phases=own, outlets=("a",))
    assert (
        by_wire(SharedLimit(power_w=600, phases=above, below=(row,)), {}).below[0].power_w == wire_w
    )


@pytest.mark.parametrize(
    ("written_w", "meant_w"),
    [(11_000, 11_040), (15_999, 15_999), (16_000, 16_040), (30_000, 30_000)],
)
def test_shared_limit_equal_to_its_outlets_total_rating_is_rounded_up_to_whole_amperes(
    written_w, meant_w
):
    limit = SharedLimit(power_w=written_w, outlets=("a", "b"))
    assert in_whole_amperes(limit, {"a": (11_000, 11_040), "b": (5_000, None)}).power_w == meant_w


@pytest.mark.parametrize(("rotation", "free_w"), [("RST", 100), ("STR", 300), ("", 100)])
def test_outlets_headroom_is_the_free_capacity_of_its_own_phase(rotation, free_w):
    limits = SiteLimits(
        power=SharedLimit(power_w=600, outlets=("a", "b")),
        wires=SharedLimit(power_w=900, outlets=("a", "b")),
        wirings={"a": Wiring(phases=1, rotation="RTS"), "b": Wiring(phases=1, rotation=rotation)},
    )
    room = Headroom(limits, {"a": 200})
    assert room.free_w("b") == free_w
    assert [room.carries({"a": 0, "b": free_w + more_w}) for more_w in (0, 1)] == [True, False]
    assert room.highest_w("b") == free_w + 1
