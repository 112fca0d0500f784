"""Instructions for both processes of the channel benchmark, and their results."""

from typing import Literal

import msgspec


class ChannelTraffic(msgspec.Struct, frozen=True, kw_only=True):
    """Instructions for one process."""

    end: Literal["say", "hear"]
    """Whether the process publishes (`say`) or subscribes (`hear`)."""
    place: str
    """The publisher's address."""
    rate: int
    """Messages a second."""
    readers: int
    """Number of readers; each receives all messages."""
    reading: int
    """Number of readers that decode each message when it arrives; all others decode after the
    measurement."""
    seconds: float
    """Length of the measurement, once all readers are connected. [s]"""


class TrafficResults(msgspec.Struct, frozen=True, kw_only=True):
    """Results of all readers together."""

    messages: int
    """Messages received."""
    lost: int
    """Messages lost."""
    p50_ms: float
    """Median delay from when a message was due until a reader had decoded it; a lost message counts
    as the slowest. [ms]"""
    p99_ms: float
    """The 99th percentile of the delay from when a message was due until a reader had decoded it.
    [ms]"""
