"""Checks whether a broker is online, before a run writes or starts anything."""

import asyncio

import msgspec

from scenarios.errors import NoBrokerError, ScenarioError
from tangleway.runtime import BrokerSettings

ANSWER_S = 5.0
"""How long a broker may take to accept a connection. [s]"""


async def check_broker(url: str) -> None:
    """Check that a broker accepts connections.

    Args:
        url: `mqtt://[user:password@]host[:port]`, or `mqtts://`.

    Raises:
        ScenarioError: The address is invalid.
        NoBrokerError: There is no answer.
    """
    try:
        broker = msgspec.convert({"url": url}, BrokerSettings)
    except msgspec.ValidationError as error:
        raise ScenarioError(f"the broker's {error}") from error
    try:
        async with asyncio.timeout(ANSWER_S):
            _, writer = await asyncio.open_connection(broker.host, broker.port)
    except OSError as error:  # includes TimeoutError
        reason = error.strerror or "no answer"
        raise NoBrokerError(
            f"there is no MQTT broker at {broker.place} ({reason}): start it, or leave --broker"
            " out to use the built-in one"
        ) from error

    writer.close()
    await writer.wait_closed()
