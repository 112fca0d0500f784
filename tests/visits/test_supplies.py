"""Sites from `site new` give their cars all that the supply has, in any country, and no more."""

import shlex

import pytest
from msgspec.structs import replace

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerAgent
from tangleway.operations.sites.finding import find_layout
from tangleway.operations.sites.site_file import read_parts
from tangleway.settings import load
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port
from tests.visits.small_site import arrive
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, rarer, wait


@pytest.fixture
def written(tmp_path, monkeypatch, request):
    """The charger's settings that `site new` writes for a supply and further options."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    options = shlex.split(f"--emulated --station CP1 --station CP2 --supply {request.param}")
    done = run_here("site", "new", str(tmp_path / "mill"), *options)
    assert done.returncode == 0, done.stderr
    return read_parts(find_layout(tmp_path / "mill")).charger


@pytest.mark.parametrize(
    ("written", "phases", "voltage_v", "unit", "amperes"),
    [
        ("'3 x 32 A, 400 V' --rating 11kW", 3, 230, "A", [16, 16]),
        ("'1 x 60 A, 230 V' --rating 7.4kW", 1, 230, "A", [32]),
        ("'1 x 60 A, 230 V' --rating 7.4kW", 1, 230, "A", [30, 30]),
        ("'1 x 80 A, 240 V' --rating 11.5kW", 1, 240, "A", [40, 40]),
        ("'1 x 80 A, 240 V' --rating 48A", 1, 240, "W", [48]),
        ("'3 x 200 A, 208 V' --rating 6.66kW", 1, 208, "A", [32]),
        ("'1 x 16 A, 120 V' --rating 16A", 1, 120, "A", [8, 8]),
        ("'3 x 100 A, 400 V' --rating 30kW --phases dc", 0, 400, "A", [75]),
        ("'3 x 100 A, 400 V' --grid-limit 60kW --rating 50kW", 0, 400, "W", [75, 75]),
    ],
    indirect=["written"],
)
@visit(usual=4, drivers=["ocpp16"])
async def test_cars_get_exactly_the_available_current_on_each_type_of_grid_supply(
    site, *, written, phases, voltage_v, unit, amperes
):
    site.stack.enter_context(rarer(POLL_MAX_S=2.0))
    example = load("examples/ocpp16/charger.toml", ChargerSettings)
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    keys = ("outlets", "site_power_w", "site_phases", "site_voltage_v")
    own = {key: getattr(written, key) for key in keys} | {"drivers": {"ocpp16": {"listen": url}}}
    await site._prepare_kiosk(example.name)
    await site._open(replace(example, **own), ChargerAgent, "charger")

    # Stations and cars could take more, so only the site's limits hold them.
    options = {"connectors": "1", "unit": unit, "phases": str(phases), "voltage_v": str(voltage_v)}
    site.stations = {}
    for n in (1, 2):
        setup = fake_setup(url, name=f"CP{n}", clock=site.clock, power_w=40_000, options=options)
        site.stations[n] = KINDS["ocpp1.6"](setup)
        site.beside(site.stations[n].run())
    await wait(20)
    drivers = [await arrive(site, n + 1, 40) for n in range(len(amperes))]
    await wait(3 * MINUTE)

    assert [each.outlet.power_w / voltage_v / (phases or 1) for each in drivers] == amperes
    assert not site.agent.trade.overview.faults
