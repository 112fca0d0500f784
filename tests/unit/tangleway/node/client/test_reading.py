"""Subscriptions: events as values, and gaps that are seen."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path

import numpy as np
import pytest
from numpy.testing import assert_array_equal

from ledger_core import Ledger, Verdict, record_ids
from tangleway.node import AcceptedEvent, Event, LedgerClient, LostEvents, RefusedEvent
from tangleway.node.client.reading import read_event
from tangleway.node.client.replies import MetricsEvent
from tangleway.node.client.subscription import GapWatch
from tangleway.node.client.watcher import reachable
from tangleway.node.log import LogEntry
from tangleway.node.process import Counts
from tangleway.node.protocol import AcceptedHeader, RefusedHeader, Topic, encode_event
from tangleway.node.server import AdmissionQueue, Announcer
from tests.support.node.street import ANN, BEN, GENESIS, joined, pay, payments
from tests.support.node.street_server import NODE_PAIR, serving

ENTRY = LogEntry(first=3, at_us=9, records=joined(payments(2)).tobytes())


def read(watch: GapWatch, *messages: list[bytes]) -> list[Event]:
    """Read messages in a row."""
    return [event for message in messages for event in read_event(message, watch)]


def test_gap_in_event_numbers_is_reported_before_the_next_event() -> None:
    announcer = Announcer(boot=5)
    events = [announcer.accepted(ENTRY) for _ in range(5)]
    events_read = read(GapWatch(), events[1], events[2], events[4])
    assert [type(event) for event in events_read] == [
        AcceptedEvent, AcceptedEvent, LostEvents, AcceptedEvent,
    ]  # fmt: skip
    assert events_read[2] == LostEvents(topic="accepted", count=1)


def test_node_restart_is_reported_as_a_gap_of_unknown_size() -> None:
    before, after = Announcer(boot=5), Announcer(boot=6)
    events_read = read(
        GapWatch(), before.accepted(ENTRY), after.accepted(ENTRY), after.accepted(ENTRY)
    )
    assert events_read[1] == LostEvents(topic="accepted", count=None)
    assert [type(event) for event in events_read[2:]] == [AcceptedEvent, AcceptedEvent]


def test_node_restart_is_also_reported_for_a_topic_not_seen_before() -> None:
    before, after = Announcer(boot=5), Announcer(boot=6)
    refused = before.refused(joined(payments(1)), np.array([9], np.uint8), at_us=1)
    events_read = read(GapWatch(), refused, after.accepted(ENTRY))
    assert events_read[1] == LostEvents(topic="accepted", count=None)


def test_lost_trailing_events_are_detected_from_the_next_metrics_event() -> None:
    announcer, watch = Announcer(boot=5), GapWatch()
    counted = (Ledger(GENESIS), AdmissionQueue(), Counts())
    first = announcer.metrics(*counted, at_us=6)
    announcer.accepted(ENTRY)
    announcer.accepted(ENTRY)
    second, third = (announcer.metrics(*counted, at_us=at_us) for at_us in (7, 8))
    events_read = read(watch, first, second, third)
    assert [event for event in events_read if isinstance(event, LostEvents)] == [
        LostEvents(topic="accepted", count=2)
    ]
    (event,) = read(watch, announcer.accepted(ENTRY))
    assert isinstance(event, AcceptedEvent)


@pytest.mark.parametrize(
    "message",
    [
        [b"accepted", b"\xc1", b""],
        [b"accepted", b"\x80"],
        encode_event(Topic.ACCEPTED, AcceptedHeader(boot=1, number=0, first=0, at_us=0), b"x"),
        encode_event(Topic.REFUSED, RefusedHeader(boot=1, number=0, at_us=0), bytes([255]) * 65),
    ],
    ids=["noise", "a frame missing", "cut short", "a verdict of tomorrow"],
)
def test_unreadable_event_is_skipped(message: list[bytes]) -> None:
    assert read(GapWatch(), message) == []


async def first_metrics(events: AsyncIterator[Event]) -> None:
    """Wait until the subscription has reached the node: then nothing is missed any more."""
    async for event in events:
        if isinstance(event, MetricsEvent):
            return


@pytest.mark.heavy
async def test_subscriber_receives_accepted_and_refused_transaction_events(tmp_path: Path) -> None:
    async with (
        serving(tmp_path) as served,
        served.client() as client,
        aclosing(client.events()) as events,
    ):
        await first_metrics(events)
        wrong = pay(BEN, ANN, sequence=9)
        await client.submit([*payments(2), wrong])
        accepted = await anext(events)
        refused = await anext(events)
    assert isinstance(accepted, AcceptedEvent)
    assert accepted.first == 1
    assert_array_equal(accepted.records, joined(payments(2)))
    assert isinstance(refused, RefusedEvent)
    assert refused.verdicts == (Verdict.SEQUENCE_GAP,)
    assert refused.ids.tobytes() == record_ids(wrong).tobytes()
    assert refused.issuers.tobytes() == BEN.public_key


async def test_closing_the_client_ends_its_subscriptions_without_an_error(tmp_path: Path) -> None:
    async with serving(tmp_path) as served:
        client = LedgerClient(
            served.endpoint, publish=served.publish, node_key=NODE_PAIR.public_key
        )

        async def listen() -> None:
            async with aclosing(client.events()) as events:
                async for _ in events:
                    began.set()

        began = asyncio.Event()
        async with client:
            listening = asyncio.create_task(listen())
            await asyncio.wait_for(began.wait(), 10)
        await asyncio.wait_for(listening, 10)


@pytest.mark.parametrize(
    ("publish", "reached"),
    [
        ("tcp://127.0.0.1:5", "tcp://127.0.0.1:5"),
        ("tcp://0.0.0.0:5", "tcp://node.example:5"),
        ("tcp://[::]:5", "tcp://node.example:5"),
    ],
)
def test_wildcard_publish_address_is_replaced_by_the_nodes_host(publish: str, reached: str) -> None:
    assert reachable(publish, "tcp://node.example:4") == reached
