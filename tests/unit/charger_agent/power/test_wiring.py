"""Each wire of a site has a fuse of its own, and no car asks one for more than it carries."""

import asyncio
import random

import pytest
import structlog
from hypothesis import given, strategies as st
from msgspec.structs import replace

from charger_agent import OutletSettings, SharedLimit
from charger_agent.drivers import DriverSetup
from charger_agent.drivers.goe import GoE
from charger_agent.power.wiring import WIRES, Rotation, SiteLimits, Wiring, by_wire
from charger_agent.settings import CircuitSettings
from tangleway.capacity import CapacitySource, MeterSettings
from tangleway.capacity.reported_power import PowerOptions, ReportedPower
from tangleway.negotiation import Needs, Terms
from tangleway.runtime import end_tasks
from tangleway.runtime.clock import ManualClock
from tests.unit.charger_agent.site_bench import Site

FUSE_A = 32
VOLTS = 230
SITE_W = FUSE_A * VOLTS * 3

ROTATED: tuple[Rotation, ...] = ("RST", "STR", "TRS")


def outlets(
    phases: int, *, rotations: tuple[Rotation, ...] = ("", "", ""), car_phases: int = 3
) -> tuple[OutletSettings, ...]:
    """Return an outlet for each rotation, whose devices divide their limits."""
    return tuple(
        OutletSettings(
            name=name,
            power_w_max=FUSE_A * VOLTS * phases,
            phase_rotation=rotation,
            options={"phases": phases, "car_phases": car_phases, "ripple": 0.0},
        )
        for name, rotation in zip("abc", rotations, strict=True)
    )


async def charging(site: Site, needs: Needs, demand_w: int = 22_000) -> list[Terms]:
    """Let three cars charge, and return what they have agreed."""
    await site.backend.open()
    cars = []
    for number in (1, 2, 3):
        memory, terms = site.agree(number, needs)
        await site.backend.arrived(memory)
        await site.backend.deliver(terms, demand_w)
        cars.append(terms)
    await site.run(30, *cars)
    return cars


@pytest.mark.parametrize(
    ("rotations", "site_phases", "each_a"),
    [
        (("", "", ""), 3, 10),
        (ROTATED, 3, 32),
        (("", "", ""), 1, 32),
        (("RST", "RST", "STR"), 3, 16),
    ],
    ids=["not known", "rotated", "one-phase connection", "two on one wire"],
)
async def test_single_phase_outlets_share_one_phases_current_unless_wired_to_different_phases(
    rotations: tuple[Rotation, ...], site_phases: int, each_a: int
) -> None:
    """Three of 32 A fit into 22 kW, but behind one fuse of 32 A only where they are rotated."""
    site = Site(
        outlets=outlets(1, rotations=rotations), site_power_w=SITE_W, site_phases=site_phases
    )
    await charging(site, Needs(energy_wh=50_000, power_w_max=22_000))
    assert site.limits_w()["a"] // VOLTS == each_a


@pytest.mark.parametrize(
    ("said", "rotations", "each_w"),
    [(1, ROTATED, 4_014), (1, ("", "", ""), 2_453), (0, ROTATED, 2_453)],
)
async def test_single_phase_car_gets_the_current_that_its_grid_phase_can_carry(
    said: int, rotations: tuple[Rotation, ...], each_w: int
) -> None:
    """It is offered 32 A, not a third of that. Undeclared phases relieve no grid phase."""
    site = Site(outlets=outlets(3, rotations=rotations, car_phases=1), site_power_w=SITE_W)
    needs = Needs(energy_wh=50_000, power_w_max=7_360, phases=said)
    await charging(site, needs, 7_360)
    assert set(site.backend.power.powers_w.values()) == {each_w}


async def test_car_using_more_phases_than_declared_does_not_overload_the_site() -> None:
    """Its power reveals it, and the phases are safe again within a quarter of a minute."""
    site = Site(outlets=outlets(3, rotations=ROTATED), site_power_w=SITE_W)
    cars = await charging(site, Needs(energy_wh=50_000, power_w_max=22_000, phases=1))
    await site.run(30, *cars)
    assert sum(site.backend.power.powers_w.values()) <= SITE_W


async def test_phase_is_not_overloaded_by_a_two_phase_car_that_declared_one_phase() -> None:
    """It draws 16 A on each, so nothing shows it: a neighbour on the second wire leaves room."""
    hanging = tuple(
        replace(each, options=each.options | {"car_phases": car_phases})
        for each, car_phases in zip(outlets(3, rotations=ROTATED), (2, 1, 1), strict=True)
    )
    site = Site(outlets=hanging[:2], site_power_w=SITE_W)
    await site.backend.open()
    cars = []
    for number in (1, 2):
        memory, terms = site.agree(number, Needs(energy_wh=50_000, power_w_max=7_360, phases=1))
        await site.backend.arrived(memory)
        await site.backend.deliver(terms, 7_360)
        cars.append(terms)
    await site.run(60, *cars)
    drawn_w = site.backend.power.powers_w
    assert drawn_w["a"] / 2 + drawn_w["b"] <= FUSE_A * VOLTS
    assert min(drawn_w.values()) >= FUSE_A * VOLTS / 2


async def test_building_load_reduces_the_current_available_on_each_phase() -> None:
    """It draws 10 A on each phase, so a car on one phase gets 22 A there, not all that is left."""
    site = Site(outlets=outlets(1, rotations=ROTATED), site_power_w=SITE_W)
    site.backend.power.capacity.set(CapacitySource.METER, 22 * VOLTS * 3)
    watching = asyncio.create_task(site.backend.watch())
    await charging(site, Needs(energy_wh=50_000, power_w_max=22_000))
    await end_tasks(watching)
    assert set(site.limits_w().values()) == {22 * VOLTS}


@pytest.mark.parametrize(
    ("phase_paths", "power_w"), [((), 6_000.0), (("a", "b", "c"), 15_000.0), (("a", "d"), None)]
)
def test_building_power_is_derived_from_its_most_loaded_phase(
    phase_paths: tuple[str, ...], power_w: float | None
) -> None:
    """An oven on one phase leaves less there than the sum suggests."""
    options = PowerOptions(path="sum", phase_paths=phase_paths)
    payload = b'{"sum": 6000, "a": 5000, "b": 500, "c": 500}'
    phases = ReportedPower(options, structlog.get_logger()).power_w(payload)
    assert (phases and phases.busiest_w) == power_w


async def test_last_car_waits_if_there_is_too_little_current_for_all() -> None:
    """Nobody charges with 3 A: two cars of three get 6 A and more."""
    site = Site(outlets=outlets(3), site_power_w=10_000)
    await charging(site, Needs(energy_wh=50_000, power_w_max=22_000))
    assert sorted(site.limits_w().values()) == [0, 5_000, 5_000]


@pytest.mark.parametrize(
    ("names", "site_w", "has_meter", "alone_w"),
    [
        ("a", 7_360, True, 7_360),
        ("a", 14_500, False, 7_360),
        ("a", 14_500, True, 4_833),
        ("ab", 7_360, False, 7_360),
        ("ab", 14_500, False, 4_833),
    ],
)
def test_connection_defaults_to_single_phase_if_three_phases_are_implausible(
    names: str, site_w: int, has_meter: bool, alone_w: int
) -> None:
    """A charger of one phase at a house of one phase gets its power, as in the first releases."""
    hanging = tuple(
        OutletSettings(name=name, power_w_max=7_360, options={"phases": 1}) for name in names
    )
    meter = MeterSettings(driver="simulated", options={"building_w": [0]}) if has_meter else None
    site = Site(outlets=hanging, site_power_w=site_w, meter=meter)
    assert site.backend.site.alone_w("a") == alone_w


def test_low_power_circuit_is_assumed_single_phase_while_the_site_stays_three_phase() -> None:
    row = SharedLimit(name="row", power_w=3_680, outlets=("a",))
    site = SharedLimit(power_w=22_080, outlets=("b",), below=(row,))
    wires = by_wire(site, {"a": 22_080})
    assert (wires.phases, wires.below[0].phases) == (3, 1)


async def test_single_phase_circuit_carries_its_full_power_on_that_phase() -> None:
    """It carries 32 A on its wire, and not a third of it."""
    row = CircuitSettings(name="row", power_w_max=FUSE_A * VOLTS, phases=1)
    hanging = tuple(
        OutletSettings(name=name, power_w_max=7_360, circuit="row", options={"phases": 1})
        for name in "abc"
    )
    site = Site(outlets=hanging, circuits=(row,), site_power_w=3 * SITE_W)
    await charging(site, Needs(energy_wh=50_000, power_w_max=22_000))
    assert sum(site.limits_w().values()) == pytest.approx(7_360, abs=3)


def goe_setup() -> DriverSetup:
    """Return what a go-e charger is made from that is never opened."""
    return DriverSetup(
        outlet="a",
        power_w_max=11_040,
        fallback_w=0,
        clock=ManualClock(),
        random=random.Random(1),
        options={"broker": "mqtt://127.0.0.1:9", "serial": "012345"},
    )


async def test_charger_short_of_power_does_not_switch_to_one_phase(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Six that all change to one phase would ask one wire of 32 A for 96 A."""
    charger, reported = GoE(goe_setup()), []

    async def write(key: str, value: int | None) -> None:
        reported.append((key, value))

    monkeypatch.setattr(charger, "_set", write)
    monkeypatch.setattr(charger, "_enabled", True)
    monkeypatch.setattr(charger, "_limit_w", SITE_W // 6)
    await charger._send_state()
    assert reported
    assert not {"psm", "amp"} & {key for key, _ in reported}


def test_charger_that_never_has_enough_power_for_three_phases_uses_one() -> None:
    """As behind the 16 A of a house with one phase, whatever it is rated for."""
    setups = [replace(goe_setup(), carried_w=each) for each in (None, 4_140, 3_680)]
    assert [GoE(setup).phases for setup in setups] == [3, 3, 1]


async def test_charger_gets_its_energy_cap_before_a_current_increase_but_after_a_decrease(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """So a refused increase gives no extra power."""
    charger, reported = GoE(goe_setup()), []

    async def write(key: str, value: int | None) -> None:
        reported.append(key)
        charger._values[key] = value

    async def wait(*_: object) -> None:
        """Let the device be heard at once."""

    charger._values |= {"wh": 0, "amp": 10}
    monkeypatch.setattr(charger, "_set", write)
    monkeypatch.setattr(charger, "_wait_for_pulses", wait)
    monkeypatch.setattr(charger, "_enabled", True)
    for power_w, order in ((11_040, ["dwo", "amp"]), (4_140, ["amp", "dwo"])):
        reported.clear()
        monkeypatch.setattr(charger, "_limit_w", power_w)
        await charger._send_state()
        assert [key for key in reported if key in order] == order


LIMIT = SharedLimit(
    power_w=22_080,
    outlets=("a", "b"),
    below=(SharedLimit(name="row", power_w=11_040, outlets=("c", "d", "e")),),
)

wirings = st.builds(
    Wiring,
    phases=st.integers(1, 3),
    used=st.integers(1, 3),
    rotation=st.sampled_from(["", "RST", "STR", "TRS", "TSR"]),
)


@given(
    st.fixed_dictionaries({name: st.integers(0, 30_000) for name in "abcde"}),
    st.fixed_dictionaries(dict.fromkeys("abcde", wirings)),
    st.integers(1_000, 22_080),
)
def test_shares_never_exceed_a_phase_a_circuit_or_the_total_power(
    demands_w: dict[str, int], wirings: dict[str, Wiring], power_w: int
) -> None:
    limits = SiteLimits(
        power=SharedLimit(power_w=power_w, outlets=LIMIT.outlets, below=LIMIT.below),
        wires=LIMIT,
        wirings=wirings,
    )
    shares_w = limits.shares_w(demands_w)
    assert all(share_w <= demands_w[name] for name, share_w in shares_w.items())
    for limit in (LIMIT, *LIMIT.below):
        for wire in WIRES:
            loads_w = (
                wirings[name].load_w(shares_w.get(name, 0), wire)
                for name in limit.names()
                if wire in wirings[name].wires
            )
            assert sum(loads_w) <= limit.power_w
    drawn_w = (wirings[name].drawn_w(share_w) for name, share_w in shares_w.items())
    assert sum(drawn_w) <= power_w
