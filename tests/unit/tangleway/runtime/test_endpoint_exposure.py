"""Every door of a site is known, and one that is open to everybody beyond the machine is told."""

import pytest

from charger_agent import ChargerSettings, OutletSettings
from parking_agent import BarrierSettings
from tangleway.runtime import BrokerSettings, exposed_endpoints, is_loopback, publishes_telemetry
from tests.support.town.cars import car
from tests.support.town.shops import car_park, charger

pytestmark = pytest.mark.heavy


def site(listen: str = "ws://0.0.0.0:9016/ocpp", **options: str) -> ChargerSettings:
    """Return a site with one station."""
    outlet = OutletSettings(
        name="bay", driver="ocpp16", options={"station": "CP1", "listen": listen, **options}
    )
    return charger(outlets=(outlet,))


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        (site(), 'password_file = "FILE" to the options of CP1'),
        (site(password="secret"), "wss://"),
        (site("wss://0.0.0.0:9016/ocpp", password_file="cp1"), ""),
        (site("ws://127.0.0.1:9016/ocpp"), ""),
        (charger(broker=BrokerSettings(url="mqtt://hub")), "broker.url"),
        (charger(broker=BrokerSettings(url="mqtt://joe:secret@hub")), "mqtts://"),
        (charger(broker=BrokerSettings(url="mqtts://joe:secret@hub")), ""),
        (
            car_park(entry=BarrierSettings(driver="tasmota", options={"broker": "mqtt://hub"})),
            "add users",
        ),
    ],
)
def test_unprotected_endpoint_beyond_localhost_gets_a_warning_with_the_fix(settings, advice):
    """An endpoint on this machine needs no protection."""
    reported = [endpoint for endpoint in exposed_endpoints(settings) if endpoint.advice]
    assert bool(reported) == bool(advice)
    assert all(
        advice in endpoint.warning and endpoint.name in endpoint.warning for endpoint in reported
    )
    assert "secret" not in repr(exposed_endpoints(settings))


def test_all_endpoints_of_a_site_are_listed():
    """Partners, broker, devices, stations and the operator's commands."""
    names = [
        endpoint.name for endpoint in (*exposed_endpoints(site()), *exposed_endpoints(car_park()))
    ]
    assert names == [
        *("partners", "adverts and telemetry", "station CP1"),
        *("partners", "adverts and telemetry", "tangleway gate"),
    ]


@pytest.mark.parametrize(
    ("host", "telemetry", "tells"),
    [
        ("hub", {}, True),  # as it was written before
        ("hub", {"telemetry": "local"}, False),
        ("hub", {"telemetry": False}, False),
        ("127.0.0.1", {"telemetry": "local"}, True),
        ("127.0.0.1", {"telemetry": False}, False),
    ],
)
def test_car_that_publishes_telemetry_to_a_remote_broker_gets_a_privacy_warning(
    host, telemetry, tells
):
    """Every user of that broker can see where the car is."""
    settings = car(broker=BrokerSettings(url=f"mqtts://joe:secret@{host}"), **telemetry)
    reported = [endpoint.warning for endpoint in exposed_endpoints(settings) if endpoint.advice]
    assert publishes_telemetry(settings) is tells
    assert [' telemetry = "local"' in each for each in reported] == [True] * (
        tells and host == "hub"
    )


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "127.8.0.1", "::1"])
def test_localhost_and_loopback_addresses_count_as_loopback(host):
    assert is_loopback(host)


@pytest.mark.parametrize("host", [None, "", "0.0.0.0", "::", "10.0.0.1", "hub"])
def test_wildcard_and_remote_addresses_do_not_count_as_loopback(host):
    assert not is_loopback(host)
