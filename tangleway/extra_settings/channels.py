"""The settings of a data channel's publisher and buyers."""

from typing import Annotated

import msgspec

from tangleway.negotiation import Asked
from tangleway.runtime import AgentSettings
from tangleway.settings import FilePath


class ChannelSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of an agent that sells a channel's messages.

    The agent's name is also the channel's.
    """

    price: Asked
    """Price of a thousand messages. [base units]"""
    about: str = ""
    """The channel's description."""
    topic: str | None = None
    """Topic on the broker from which messages are taken; None: lines of standard input."""
    publish: Annotated[str, msgspec.Meta(pattern=r"^tcp://")] | None = None
    """Address to which buyers connect to receive the messages; None if a broker delivers them."""
    position_m: tuple[float, float] = (0.0, 0.0)
    """Position of the machine. [m]"""


class ReaderSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of a buyer of messages."""

    channel: str
    """The channel: its public name and key, from the publisher."""
    messages: Annotated[int, msgspec.Meta(ge=1, le=1_000_000_000)] = 1_000
    """Number of messages to buy."""
    lasts_s: Annotated[int, msgspec.Meta(ge=1, le=7 * 86_400)] = 86_400
    """Maximum duration of the purchase. After this time, the money on hold is free again, even if
    the publisher has disappeared. [simulated s]"""
    price_max: Asked | None = None
    """Highest price of a thousand messages; None: unlimited. [base units]"""
    keep: FilePath | None = None
    """File in which to save evidence of the received messages."""
