"""What a viewer hears of a real node."""

import asyncio
import signal
from pathlib import Path

import pytest

from tangleway.dashboard.feeds import LedgerTarget
from tangleway.dashboard.feeds.ledger_feed import LedgerFeed
from tangleway.dashboard.observed import LedgerState, MetricsReported, Observation
from tangleway.node import Watcher
from tangleway.runtime import SystemClock
from tests.support.patience import beside, until
from tests.support.processes.node_process import NODE_PAIR, running_node


@pytest.mark.parametrize("when", ["was asked before", "is asked then"])
async def test_feed_reconnects_to_a_node_that_restarts_with_a_new_publish_port(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, when: str
) -> None:
    received: list[Observation] = []
    may_ask, ask = asyncio.Event(), LedgerFeed._request_state

    async def ask_then(feed: LedgerFeed, client: Watcher) -> LedgerState | None:
        await may_ask.wait()
        return await ask(feed, client)

    monkeypatch.setattr(LedgerFeed, "_request_state", ask_then)
    if when == "was asked before":
        may_ask.set()

    def is_live() -> bool:
        return any(isinstance(one, MetricsReported) for one in received)

    async with running_node(tmp_path) as site:
        target = LedgerTarget(endpoint=site.ready["endpoint"], node_key=NODE_PAIR.public_key)
        feed = LedgerFeed(target, report=received.append, clock=SystemClock())
        async with beside(feed.run()):
            await until(is_live)
            before = site.ready["publish"]
            site.end(signal.SIGKILL)
            site.configure(bind=target.endpoint)
            await asyncio.to_thread(site.start)
            assert site.ready["publish"] != before
            received.clear()
            may_ask.set()
            await until(is_live)
