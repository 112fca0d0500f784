"""A client whose program ends while the broker has not answered yet."""

import asyncio

import pytest

from tangleway.runtime.links.broker_dialing import client_of
from tangleway.runtime.settings import BrokerSettings
from tests.support.patience import until


async def test_connection_attempt_cancelled_before_the_broker_answers_logs_no_asyncio_error(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """The broker closes that connection later."""
    asked: asyncio.Future[asyncio.StreamWriter] = asyncio.get_running_loop().create_future()

    async def stay_silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(1_000)
        asked.set_result(writer)

    async with await asyncio.start_server(stay_silent, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        client = client_of(BrokerSettings(url=f"mqtt://127.0.0.1:{port}"))
        connecting = asyncio.create_task(client.__aenter__())
        writer = await asked
        await until(lambda: bool(client._connected._callbacks))  # It awaits the answer.
        connecting.cancel()
        await asyncio.wait({connecting})
        writer.close()
        await until(lambda: client._client.socket() is None)
    assert not [record for record in caplog.records if record.name == "asyncio"]
