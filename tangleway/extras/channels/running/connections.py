"""Connects a command to a broker or a publisher, and reports why that fails."""

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress

from ledger_core import RefusedError
from tangleway.extras.channels.running.terminal import print_notice
from tangleway.operations.networks.addresses import NodeAddress
from tangleway.runtime import BrokerLink, BrokerSettings, SystemClock, ZmqSubscriber

SILENCE_S = 2.0
"""How long a broker or publisher may take to answer before the user is informed about the wait.
[s]"""


def connect(
    mqtt: str, publisher: NodeAddress | None
) -> AbstractAsyncContextManager[BrokerLink | ZmqSubscriber]:
    """Connect to a publisher, or to a broker if none is named."""
    return connect_to_broker(mqtt) if publisher is None else _connect_to_publisher(publisher)


@asynccontextmanager
async def connect_to_broker(url: str) -> AsyncIterator[BrokerLink]:
    """Connect to a broker; report each outage, and its end.

    Raises:
        RefusedError: The broker refuses the login before it has ever accepted it; this interrupts
            the block. A later refusal is only reported.
    """
    settings = BrokerSettings(url=url)
    link = _new_link(settings)
    loop = asyncio.get_running_loop()
    interruption = asyncio.timeout(None)
    has_connected = False
    has_tried = asyncio.Event()
    reported = ""

    def report() -> None:
        nonlocal reported
        sentence = "" if link.is_up else f"waiting for the broker at {settings.place} …"
        if link.is_login_refused:
            sentence = _refusal(settings)
        if sentence != reported:
            reported = sentence
            print_notice(sentence or f"connected to the broker at {settings.place}")

    def handle_change(*_state: object) -> None:
        nonlocal has_connected
        has_tried.set()
        has_connected = has_connected or link.is_up
        if has_connected:
            report()
        elif link.is_login_refused and interruption.when() is None:
            interruption.reschedule(loop.time())

    async with link:
        slow = loop.call_later(SILENCE_S, report)
        try:
            async with interruption:
                link.on_change = handle_change
                yield link
            # The MQTT library prints a traceback if it is closed while it connects.
            link.on_change = lambda _is_up, _reason: has_tried.set()
            with suppress(TimeoutError):
                async with asyncio.timeout(SILENCE_S):
                    await has_tried.wait()
        except TimeoutError:
            if interruption.expired():
                raise RefusedError(_refusal(settings)) from None
            raise
        finally:
            slow.cancel()
            link.on_change = lambda _is_up, _reason: None


async def check_login(settings: BrokerSettings) -> None:
    """Raise `RefusedError` if a broker refuses the login; one that is offline may still come."""
    has_result = asyncio.Event()
    async with _new_link(settings) as link:
        link.on_change = lambda _is_up, _reason: has_result.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(SILENCE_S):
                await has_result.wait()
    if link.is_login_refused:
        raise RefusedError(_refusal(settings))


def _new_link(settings: BrokerSettings) -> BrokerLink:
    jitter = random.Random()  # noqa: S311 (no secret)
    return BrokerLink(settings, clock=SystemClock(), chance=jitter, log=None)


def _refusal(settings: BrokerSettings) -> str:
    login = f"the login of user {settings.user!r}" if settings.user else "a login without a user"
    return (
        f"the broker at {settings.place} refuses {login}: write the right user and password in its"
        " address, mqtt://USER:PASSWORD@HOST"
    )


@asynccontextmanager
async def _connect_to_publisher(publisher: NodeAddress) -> AsyncIterator[ZmqSubscriber]:
    """Connect to a publisher; report if that takes long."""

    async def notice() -> None:
        await asyncio.sleep(SILENCE_S)
        if not link.is_up:
            print_notice(f"waiting for the publisher at {publisher.endpoint} …")

    async with ZmqSubscriber(publisher.endpoint, publisher.key) as link:
        waiting = asyncio.create_task(notice())
        try:
            yield link
        finally:
            waiting.cancel()
