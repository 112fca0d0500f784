"""A site whose connection is too small for all cars, with a station for each outlet."""

from collections import deque
from pathlib import Path

from msgspec.structs import replace

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerAgent
from tangleway.kiosk import desk_socket
from tangleway.settings import load
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.visits.stage import PROTOCOLS
from tests.visits.virtual_time import MINUTE, rarer, wait

AMPERE_W = 690
FUSES_A = {11: 16, 22: 32}


class Fuse:
    """Measures the current at the cables each second, and the limits that cars are offered."""

    def __init__(self, site, stations, *, site_kw):
        self.site, self.fuse_a = site, FUSES_A[site_kw]
        self.outlets = [it.outlet for each in stations for it in each.connectors.values()]
        self.over_s, self.offers_a = 0, set()
        site.beside(self._measure())

    @property
    def amperes(self):
        return [round(each.currents_a[0], 1) for each in self.outlets]

    @property
    def alerts(self):
        return self.site.agent.trade.overview.faults

    async def _measure(self):
        while True:
            self.over_s += sum(self.amperes) > self.fuse_a + 0.01
            self.offers_a |= {each.limit_w / AMPERE_W for each in self.outlets if each.is_closed}
            await wait(1)

    def check(self, *, over_s=0):
        assert self.over_s <= over_s
        assert {round(each) for each in self.offers_a} <= {0, *range(6, 33)}


async def open_stations(site, *, outlets, site_kw, options=(), places=(), **changes):
    """Open the site, and return its stations by outlet.

    Args:
        options: Further options of the driver.
        places: Further settings of some outlets, by number.
        changes: Further settings of the site.
    """
    site.stack.enter_context(rarer(POLL_MAX_S=2.0))
    example = load(Path(f"examples/{site.driver_name}/charger.toml"), ChargerSettings)
    await site._prepare_kiosk(example.name)
    url, first = f"ws://127.0.0.1:{free_port()}/ocpp", example.outlets[0]
    own = {"listen": url, "kiosk": str(desk_socket(site.kiosk)), "sample_s": 60} | dict(options)
    numbers = range(1, outlets + 1)
    outlet_settings = tuple(
        replace(
            first,
            name=str(n),
            options=first.options | own | {"station": f"CP{n}"},
            **dict(places).get(n, {}),
        )
        for n in numbers
    )
    settings = replace(example, outlets=outlet_settings, site_power_w=site_kw * 1000, **changes)
    await site._open(settings, ChargerAgent, "charger")

    site.stations, habits = {}, {"connectors": "1", "unit": "A", "refuses_tenths": "true"}
    for n in numbers:
        setup = fake_setup(url, name=f"CP{n}", clock=site.clock, power_w=22_080, options=habits)
        station = site.stations[n] = KINDS[PROTOCOLS[site.driver_name]](setup)
        station.link.sent_frames = deque(maxlen=50)
        site.beside(station.run())
    await wait(MINUTE)
    return site.stations


async def small_site(site, *, site_kw=22, **more):
    """Open the site, and return its stations and its fuse."""
    stations = await open_stations(site, site_kw=site_kw, **more)
    return stations, Fuse(site, stations.values(), site_kw=site_kw)


async def arrive(site, outlet, kw=22.08, **habits):
    """Plug in a car with some habits, and pay on the outlet's page."""
    site.station = site.stations[outlet]
    driver = await site.driver(1, kw=kw)
    driver.path = f"/at/{site.name}/{outlet}"
    site.station.plug_in(1, round(kw * 1000), **habits)
    await driver.scan()
    await driver.pay()
    await wait(30)
    return driver


def get_habit(station, **habits):
    station.options = replace(station.options, **habits)
