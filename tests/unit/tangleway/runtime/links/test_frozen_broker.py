"""A broker is killed only if it accepts connections and does nothing with them."""

import asyncio
import socket

import pytest

from tangleway.runtime.links import frozen_broker
from tests.support.patience import PATIENCE_S


@pytest.mark.heavy
async def test_broker_is_killed_only_once_it_stops_responding_to_connections(monkeypatch):
    monkeypatch.setattr(frozen_broker, "PROBE_INTERVAL_S", 0.05)
    monkeypatch.setattr(frozen_broker, "FROZEN_S", 0.5)
    kills, loop = [], asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as broker:
        broker.setblocking(False)
        watch = frozen_broker.kill_when_frozen(broker.getsockname()[1], lambda: kills.append(1))
        async with asyncio.timeout(PATIENCE_S), asyncio.TaskGroup() as group:
            group.create_task(watch)
            for _ in range(15):
                (await loop.sock_accept(broker))[0].close()
            assert not kills

    assert kills == [1]
