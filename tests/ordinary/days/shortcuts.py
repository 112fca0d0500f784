"""Makes a day cheap: routine work is rarer than in the product. `--exact` plays without this.

Meters and cameras are read when something changes, and otherwise rarely. The timers with which
cars decide stay as they are.
"""

import asyncio
import sys
from contextlib import ExitStack, contextmanager, suppress
from unittest.mock import patch

from parking_agent.cameras import Cameras
from tangleway.negotiation import Service
from tangleway.runtime.sessions.seller import sale
from tangleway.runtime.sessions.seller.meter_polling import Flow, poll_s, wait_until_due
from tangleway.runtime.sessions.settlement.ledger_receipts import ReceiptFetcher
from tests.cars.road import RoadLane
from tests.harm_search.shortcuts import shortcuts
from tests.visits.virtual_time import wait

SAMPLE_S = 30
"""How often a station reports its meters."""

PARKED_S, IDLE_S = 140, 100
"""How often the bill of a parked or an idle car is read."""


@contextmanager
def _slower(package, **intervals_s):
    with ExitStack() as stack:
        for name, module in list(sys.modules.items()):
            if name.startswith(package):
                for key in intervals_s.keys() & vars(module).keys():
                    stack.enter_context(patch.object(module, key, intervals_s[key]))
        yield


async def _wait_for(event, within_s):
    with suppress(TimeoutError):
        async with asyncio.timeout(within_s):
            await event.wait()


@contextmanager
def _lanes_with_news(road):
    has_changed, show, wait_for_flow = asyncio.Event(), RoadLane.show, Flow.wait

    def show_and_wake(lane, plate):
        show(lane, plate)
        has_changed.set()
        has_changed.clear()

    async def watch(cameras, lane):
        while True:
            await cameras._read_sensor(lane)
            await _wait_for(has_changed, 600)
            await wait(0.25)

    def interval_s(terms, **more):
        return PARKED_S if terms.service is Service.PARK else poll_s(terms, **more)

    async def wait_for_bill(flow, seconds):
        if seconds != PARKED_S:
            return await wait_for_flow(flow, seconds)
        is_first, flow.was_read = not hasattr(flow, "was_read"), True
        if not is_first and road.lanes["exit"].front is None:
            await _wait_for(has_changed, PARKED_S)
        return await wait(2)

    with (
        patch.object(RoadLane, "show", show_and_wake),
        patch.object(Cameras, "_watch", watch),
        patch.object(sale, "poll_s", interval_s),
        patch.object(Flow, "wait", wait_for_bill),
    ):
        yield


@contextmanager
def cheap_day(road):
    async def wait_for_meter(dialogue, news, pace, **more):
        await wait_until_due(dialogue, news, pace, **more)
        rests = dialogue.memory.obstacle and not road.outlet(int(dialogue.terms.place)).power_w
        if rests:
            await _wait_for(news, min(IDLE_S, pace.steady_s / 2 - 15))

    with (
        shortcuts(),
        _lanes_with_news(road),
        _slower("charger_agent.staff", CHECK_INTERVAL_S=600, RETRY_INTERVAL_S=600),
        _slower("charger_agent", WATCH_S=2, NEWS_WAIT_S=600, PING_S=600),
        _slower("charger_agent.drivers.ocpp.connection.listener", SILENT_S=1_800),
        _slower("vehicle_agent.real", ADVERTS_INTERVAL_S=60),
        _slower("tangleway.negotiation.buyer", SILENCE_US=200 * 10**6),
        _slower("tangleway.runtime", REPORT_EVERY_S=600, RESTORE_INTERVAL_S=600, FOLLOW_S=300),
        _slower("tangleway.runtime", POLL_MIN_S=15, POLL_MAX_S=15, ATTEMPT_EVERY_S=120),
        patch.object(sale, "wait_until_due", wait_for_meter),
        patch.object(ReceiptFetcher, "run", lambda *_: asyncio.Event().wait()),
        patch.object(ReceiptFetcher, "until_done", lambda *_: wait(0)),
        patch("tangleway.runtime.Telemetry.publish", lambda *_, **__: None),
        patch("ledger_core.keys.verify_one_by_sodium", lambda *_: True),  # Nobody forges here.
    ):
        yield


def spare_values(station):
    """Let a station send a value only each five minutes while its car rests."""
    apply_changes = station._apply_due_changes

    def apply_and_postpone(connector, now_s):
        transaction = connector.transaction
        is_due = transaction and transaction.next_sample_s <= now_s
        apply_changes(connector, now_s)
        if transaction and connector.outlet.power_w:
            transaction.next_sample_s = min(transaction.next_sample_s, now_s + SAMPLE_S)
        elif is_due:
            transaction.next_sample_s = now_s + 300

    station._apply_due_changes = apply_and_postpone


@contextmanager
def nobody_comes():
    """Poll barriers and free outlets rarely. The next car may come a minute after the block."""
    with (
        _slower("parking_agent", SENSOR_POLL_INTERVAL_S=60, POLL_INTERVAL_S=60),
        _slower("charger_agent.sale", WATCH_S=30),
    ):
        yield
