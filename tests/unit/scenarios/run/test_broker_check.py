"""A broker that is away, or an address that is none, is told before a run begins."""

import asyncio

import pytest

from scenarios.errors import NoBrokerError, ScenarioError
from scenarios.run.broker_check import check_broker
from tangleway.supervision.ports import choose_ports


async def test_broker_check_passes_if_the_port_accepts_connections() -> None:
    server = await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0)
    async with server:
        await check_broker(f"mqtt://127.0.0.1:{server.sockets[0].getsockname()[1]}")


async def test_unreachable_broker_error_names_the_address_but_not_the_password() -> None:
    (port,) = choose_ports(0)
    with pytest.raises(NoBrokerError, match=rf"no MQTT broker at 127.0.0.1:{port} ") as caught:
        await check_broker(f"mqtt://anna:secret@127.0.0.1:{port}")
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("url", ["http://127.0.0.1", "mqtt://", "1883", "mqtt://host:99999999"])
async def test_invalid_mqtt_url_is_refused_without_connecting(url: str) -> None:
    with pytest.raises(ScenarioError, match="mqtt://host:port"):
        await check_broker(url)
