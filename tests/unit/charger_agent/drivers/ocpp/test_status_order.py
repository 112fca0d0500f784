"""Statuses whose dates are out of order."""

from charger_agent.drivers import ConnectionState
from charger_agent.drivers.ocpp.states import status_order
from tests.support.ocpp.socket_point import open_driver, point_at

EARLIER, LATER = "2030-01-01T10:00:00Z", "2030-01-01T11:00:00Z"


async def report(point, status, date):
    await point.say(
        "StatusNotification", connectorId=1, errorCode="NoError", status=status, timestamp=date
    )


async def test_status_with_an_older_timestamp_counts_only_if_the_clock_may_have_been_set_back(
    monkeypatch,
):
    async with open_driver() as charger, point_at(charger) as point:
        await report(point, "Preparing", LATER)
        await report(point, "Available", EARLIER)
        assert (await charger.status()).connection is ConnectionState.CONNECTED

        await point.say("Heartbeat")
        await report(point, "Available", EARLIER)
        assert (await charger.status()).connection is ConnectionState.AVAILABLE

        await report(point, "Preparing", LATER)
        monkeypatch.setattr(status_order, "TOGETHER_S", 0.0)
        await report(point, "Available", EARLIER)
        assert (await charger.status()).connection is ConnectionState.AVAILABLE
