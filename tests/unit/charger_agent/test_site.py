"""An outlet keeps its promises, and a site shares its power fairly."""

from collections.abc import Callable

import pytest

from charger_agent import share_power
from charger_agent.site import Outlet, Site
from tangleway.runtime import PlaceState, PlaceTakenError

ADA, BOB = b"a" * 16, b"b" * 16


@pytest.fixture
def outlet() -> Outlet:
    """Return a free outlet."""
    return Outlet("left", power_w_max=22_000)


def picture(outlet: Outlet) -> tuple[PlaceState, bytes, float, str]:
    """Return all that can be seen of an outlet."""
    return outlet.state, outlet.dialogue, outlet.until_s, outlet.fault


def test_outlet_goes_from_free_to_reserved_to_occupied_to_free(outlet: Outlet) -> None:
    outlet.reserve(ADA, until_s=900)
    assert picture(outlet) == (PlaceState.RESERVED, ADA, 900, "")
    outlet.occupy(ADA)
    assert picture(outlet) == (PlaceState.OCCUPIED, ADA, float("inf"), "")
    assert outlet.release(ADA)
    assert picture(outlet) == (PlaceState.FREE, b"", float("inf"), "")


def test_repeated_reserve_moves_the_deadline_and_repeated_occupy_changes_nothing(
    outlet: Outlet,
) -> None:
    outlet.reserve(ADA, until_s=900)
    outlet.reserve(ADA, until_s=950)
    assert outlet.until_s == 950
    outlet.occupy(ADA)
    before = picture(outlet)
    outlet.occupy(ADA)
    assert picture(outlet) == before


def test_free_outlet_can_be_occupied_without_a_reservation(outlet: Outlet) -> None:
    outlet.occupy(ADA)
    assert picture(outlet)[:2] == (PlaceState.OCCUPIED, ADA)


@pytest.mark.parametrize(
    ("prepare", "why"),
    [
        (lambda outlet: outlet.reserve(ADA, until_s=1), "reserved"),
        (lambda outlet: outlet.occupy(ADA), "occupied"),
        (lambda outlet: outlet.break_down("wet"), r"faulted \(wet\)"),
    ],
)
def test_reserved_occupied_or_faulted_outlet_is_refused_to_others(
    outlet: Outlet, prepare: Callable[[Outlet], object], why: str
) -> None:
    prepare(outlet)
    before = picture(outlet)
    with pytest.raises(PlaceTakenError, match=f"'left' is {why}"):
        outlet.reserve(BOB, until_s=2)
    with pytest.raises(PlaceTakenError, match=f"'left' is {why}"):
        outlet.occupy(BOB)
    assert not outlet.release(BOB)
    assert not outlet.release(b"")
    assert picture(outlet) == before


def test_an_occupied_outlet_is_not_reserved_again(outlet: Outlet) -> None:
    """Not even by the car that stands there."""
    outlet.occupy(ADA)
    with pytest.raises(PlaceTakenError, match="is occupied"):
        outlet.reserve(ADA, until_s=900)
    assert outlet.state is PlaceState.OCCUPIED


def test_reservation_expires_exactly_at_its_deadline(outlet: Outlet) -> None:
    outlet.reserve(ADA, until_s=900)
    assert outlet.expire(899.9) is None
    assert outlet.expire(900) == ADA
    assert picture(outlet) == (PlaceState.FREE, b"", float("inf"), "")
    assert outlet.expire(901) is None


def test_an_occupied_outlet_does_not_expire(outlet: Outlet) -> None:
    outlet.reserve(ADA, until_s=900)
    outlet.occupy(ADA)
    assert outlet.expire(10_000) is None
    assert outlet.dialogue == ADA


def test_fault_evicts_the_session_and_repair_frees_the_outlet(outlet: Outlet) -> None:
    outlet.repair()
    assert outlet.break_down("wet") is None
    outlet.repair()
    outlet.occupy(ADA)
    assert outlet.break_down("ground failure") == ADA
    assert picture(outlet) == (PlaceState.FAULTED, b"", float("inf"), "ground failure")
    outlet.repair()
    assert picture(outlet) == (PlaceState.FREE, b"", float("inf"), "")


@pytest.mark.parametrize(
    ("demands_w", "limit_w", "shares_w"),
    [
        ({}, 10, {}),
        ({"a": 5, "b": 7}, 20, {"a": 5, "b": 7}),
        ({"a": 30, "b": 30}, 20, {"a": 10, "b": 10}),
        ({"a": 4, "b": 30, "c": 30}, 20, {"a": 4, "b": 8, "c": 8}),
        ({"b": 30, "a": 30, "c": 30}, 20, {"a": 7, "b": 7, "c": 6}),
        ({"a": 0, "b": 30}, 20, {"a": 0, "b": 20}),
        ({"a": 5, "b": 5}, 0, {"a": 0, "b": 0}),
    ],
)
def test_power_is_shared_equally_up_to_each_demand(
    demands_w: dict[str, int], limit_w: int, shares_w: dict[str, int]
) -> None:
    assert share_power(demands_w, limit_w=limit_w) == shares_w


@pytest.fixture
def site() -> Site:
    """Return a site of three outlets that can not all give their most."""
    outlets = (
        Outlet("slow", power_w_max=11_000),
        Outlet("fast-b", power_w_max=50_000),
        Outlet("fast-a", power_w_max=50_000),
    )
    return Site(outlets, power_w_max=60_000)


def test_changed_demand_redistributes_power_among_all_outlets(site: Site) -> None:
    site.demand("fast-a", 80_000)
    assert site.allotments_w() == {"fast-a": 50_000}
    site.demand("fast-b", 40_000)
    site.demand("slow", 7_000)
    assert site.allotments_w() == {"fast-a": 27_000 - 500, "fast-b": 26_500, "slow": 7_000}
    assert site.load == pytest.approx(97 / 60)
    site.demand("fast-a", 0)
    assert site.allotments_w() == {"fast-a": 0, "fast-b": 40_000, "slow": 7_000}


def test_idle_car_yields_its_power_only_while_others_need_more(site: Site) -> None:
    site.demand("fast-a", 50_000)
    site.demand("slow", 7_000)
    site.resting = frozenset({"fast-a"})
    assert site.allotments_w() == {"fast-a": 50_000, "slow": 7_000}
    site.demand("fast-b", 40_000)
    assert site.allotments_w() == {"fast-a": 4_140, "fast-b": 40_000, "slow": 7_000}


def test_outlet_is_looked_up_by_session_id(site: Site) -> None:
    site.outlets["slow"].reserve(ADA, until_s=10)
    outlet = site.outlet_of(ADA)
    assert outlet is not None
    assert outlet.name == "slow"
    assert site.outlet_of(BOB) is None
    assert site.outlet_of(b"") is None


def test_site_expires_overdue_reservations_and_returns_their_sessions(site: Site) -> None:
    site.outlets["slow"].reserve(ADA, until_s=10)
    site.outlets["fast-a"].reserve(BOB, until_s=20)
    assert site.occupancy == pytest.approx(2 / 3)
    assert site.expire(15) == (ADA,)
    assert site.expire(15) == ()
    assert site.outlet_of(BOB) is not None


def test_latest_arrivals_wait_if_power_is_too_low_for_all() -> None:
    """A guaranteed minimum that is shared by four would charge nobody."""
    names = ("a", "b", "c", "d")
    outlets = tuple(Outlet(name, power_w_max=11_000, power_w_min=4_140) for name in names)
    site = Site(outlets, power_w_max=44_000)
    for name in ("c", "a", "d", "b"):
        site.demand(name, 11_000)
    site.capacity_w = 10_000
    assert site.allotments_w() == {"c": 5_000, "a": 5_000, "d": 0, "b": 0}
    site.demand("c", 0)
    assert site.allotments_w() == {"c": 0, "a": 5_000, "d": 5_000, "b": 0}
    site.demand("c", 11_000)
    site.capacity_w = 4_200
    assert site.allotments_w() == {"a": 4_200, "d": 0, "b": 0, "c": 0}


def test_deferred_car_also_waits_at_an_on_off_outlet() -> None:
    """Its outlet is off until the cheaper hours, and then it gets all or nothing."""
    site = Site((Outlet("left", power_w_max=22_000),), power_w_max=22_000)
    site.demand("left", 11_000)
    site.switched, site.waiting = {"left": True}, frozenset({"left"})
    assert site.allotments_w() == {"left": 0}
    site.switched, site.waiting = {"left": False}, frozenset()
    assert site.allotments_w() == {"left": 22_000}
