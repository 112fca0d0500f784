"""Outlets whose rating is less than 6 A on three phases."""

import pytest
from msgspec.structs import replace

from charger_agent import OutletSettings
from charger_agent.devices import connect_outlets, new_drivers
from charger_agent.power.limit_check import unkept_limits
from tangleway.runtime import DevicePorts
from tangleway.runtime.clock import ManualClock
from tests.support.town.shops import charger
from tests.visits.stage import visit

WEAK = {"power_w_max": 3_700}


@visit(usual=4, drivers=["ocpp16"])
async def test_car_stays_within_the_sites_16_a_beside_a_low_rated_single_phase_socket(
    site, monkeypatch
):
    open_site = site._open

    async def open_with_weak_socket(settings, *others):
        socket, strong = settings.outlets
        socket.options["phases"] = 1
        await open_site(replace(settings, outlets=(replace(socket, **WEAK), strong)), *others)

    monkeypatch.setattr(site, "_open", open_with_weak_socket)
    await site.charger(outlets=2, site_kw=11)
    driver = await site.driver(2, kw=22)
    await driver.start()
    assert driver.outlet.currents_a[0] == pytest.approx(16)


@pytest.mark.parametrize(
    ("rated_w", "site_w", "options", "warning"),
    [
        (3_700, 11_000, {}, "one phase is only assumed for its 3.7 kW: set phases = 1"),
        (3_700, 11_000, {"phases": 3}, "6 A need 4,140 W and power_w_max is 3,700 W"),
        (4_100, 11_000, {"phases": 3}, "6 A need 4,140 W and power_w_max is 4,100 W"),
        (11_000, 3_700, {}, "6 A need 4,140 W and site_power_w is 3,700 W"),
        (1_200, 11_000, {"phases": 1}, "6 A need 1,380 W and power_w_max is 1,200 W"),
        (3_700, 11_000, {"phases": 1}, None),
        (4_140, 11_000, {"phases": 3}, None),
    ],
)
def test_outlet_or_site_rated_below_the_6_a_minimum_gets_a_warning(
    rated_w, site_w, options, warning
):
    options = {"station": "CP1", **options}
    outlet = OutletSettings(name="1", power_w_max=rated_w, driver="ocpp16", options=options)
    settings = charger(outlets=(outlet,), site_power_w=site_w)
    site = settings.new_site()
    drivers = new_drivers(settings, DevicePorts(clock=ManualClock(), random=None))
    connect_outlets(settings, site, drivers)
    texts = [each.text for each in unkept_limits(settings, site, drivers)]
    assert len(texts) == bool(warning)
    assert all(warning in each for each in texts)
