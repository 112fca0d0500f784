"""A dashboard that stays open keeps little of each ended sale."""

import json
import tracemalloc
from unittest.mock import patch

import pytest

from tangleway.dashboard.feeds.agent_feed import observe
from tangleway.dashboard.model import new_model, take
from tangleway.dashboard.model.sessions import DETAILED_SALES_KEPT, SESSIONS_KEPT
from tangleway.runtime import MemoryBroker
from tangleway.runtime.discovery.telemetry import read_news
from tests.support.shares import slow_after
from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, wait


@visit(usual=3, drivers=("ocpp16",))
@pytest.mark.parametrize("kwh", slow_after(1, [1, 22]))
async def test_two_thousand_charges_take_less_than_30_mb(site, kwh):
    heard, publish = [], MemoryBroker.publish

    def listen(broker, topic, payload, *, retained):
        if "/charger/" in topic and not retained and b'"dialogue"' in payload:
            heard.append((topic, payload))
        publish(broker, topic, payload, retained=retained)

    with patch.object(MemoryBroker, "publish", listen):
        await site.charger(kw=11)
        driver = await site.driver(kw=11)
        await driver.start()
        await wait(kwh / 11 * HOUR)
        driver.unplug()
        await wait(120)
    sale, model = json.loads(heard[-1][1])["dialogue"].encode(), new_model(10**15)
    messages = [each for each in heard if sale in each[1]]

    def sell(numbers, messages):
        for number in numbers:
            for topic, payload in messages:
                news = read_news(topic, payload.replace(sale[:12], b"%012x" % number))
                take(model, observe(news, model.now_us + 100, place=""))

    def bytes_each(numbers, messages):
        before = tracemalloc.get_traced_memory()[0]
        sell(numbers, messages)
        return (tracemalloc.get_traced_memory()[0] - before) / len(numbers)

    few_slices = messages[:40] + messages[-10:]  # The same ones remain, and it takes less time.
    tracemalloc.start()
    try:
        sell(range(DETAILED_SALES_KEPT), few_slices)
        brief = bytes_each(range(100, 120), few_slices)
        detailed = bytes_each([200], messages)
    finally:
        tracemalloc.stop()

    assert DETAILED_SALES_KEPT * detailed + SESSIONS_KEPT * brief < 30e6
