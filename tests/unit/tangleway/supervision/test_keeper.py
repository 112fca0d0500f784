"""A runner restarts a part that is frozen, and outlasts a disk that takes no log."""

import asyncio
import os
import signal
import time
from contextlib import asynccontextmanager

import pytest

from tangleway.supervision import keeper as keeping
from tangleway.supervision.child import LOG_SIZE_MAX, Part
from tangleway.supervision.events import ProcessDied, ProcessReady
from tests.support import patience
from tests.support.patience import PATIENCE_S

pytestmark = pytest.mark.heavy

SLOW_STARTER = """
import asyncio
from tangleway.basics import heartbeat

async def serve():
    await asyncio.sleep(1.5)
    print('{"event": "ready"}')
    heartbeat.HEARTBEAT_INTERVAL_S = 0.02
    heartbeat.start_heartbeat()
    await asyncio.sleep(1.5)
    print('{"event": "alarm"}')
    await asyncio.Event().wait()

asyncio.run(serve())
"""


@asynccontextmanager
async def kept(folder):
    """Yield a keeper, and a function that waits for its next event of a kind."""
    (folder / "slow.py").write_text(SLOW_STARTER)
    (folder / "logs").mkdir()
    part = Part(
        name="slow", role="", agents=("slow",), module="slow", configurations=(), has_heartbeat=True
    )
    events = asyncio.Queue()
    keeper = keeping.Keeper(part, folder=folder, tell=events.put_nowait)

    async def until(kind):
        async with asyncio.timeout(PATIENCE_S):
            while not isinstance(await events.get(), kind):
                pass

    try:
        await keeper.start()
        await until(ProcessReady)
        yield keeper, until
    finally:
        await keeper.stop()


async def test_process_is_restarted_when_frozen_but_not_when_merely_slow(tmp_path, monkeypatch):
    """Its start, and its work until the alarm, each take longer than it may be frozen."""
    monkeypatch.setattr(keeping, "FROZEN_S", 1.0)
    monkeypatch.setattr(keeping, "HEARTBEAT_INTERVAL_S", 0.1)
    async with kept(tmp_path) as (keeper, until):
        await until(keeping.LieFound)
        (first,) = keeper.process_ids

        os.kill(first, signal.SIGSTOP)
        await until(ProcessReady)

        assert len(keeper.process_ids) == 2
        assert "heartbeat" not in keeper.log_path.read_text()


async def test_process_is_restarted_once_its_log_is_writable_again(tmp_path):
    async with kept(tmp_path) as (keeper, until):
        (tmp_path / "logs").rename(tmp_path / "away")
        keeper.strike(0.01)
        await until(ProcessDied)
        await until(ProcessDied)

        (tmp_path / "away").rename(tmp_path / "logs")

        await until(ProcessReady)


async def test_overlapping_outages_last_until_the_last_one_ends(tmp_path):
    async with kept(tmp_path) as (keeper, until):
        keeper.strike(0.5)
        await until(ProcessDied)
        ends_s = time.monotonic() + 1
        keeper.strike(1)

        await patience.until(lambda: len(keeper.process_ids) == 2)

        assert time.monotonic() >= ends_s


async def test_log_of_a_process_that_keeps_dying_is_shortened_at_each_start(tmp_path):
    (tmp_path / "dying.py").write_text("raise SystemExit('no luck')")
    part = Part(name="dying", role="", agents=("dying",), module="dying", configurations=())
    keeper = keeping.Keeper(part, folder=tmp_path, tell=lambda _: None)
    keeper.log_path.parent.mkdir()
    keeper.log_path.write_bytes(bytes(LOG_SIZE_MAX + 1))

    with pytest.raises(keeping.ProcessFailedError):
        await keeper.start()

    assert keeper.log_path.read_text() == "no luck\n"
