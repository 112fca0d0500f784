"""Endpoints with host names, whose look-up can delay all connections of a ZeroMQ context.

ZeroMQ looks up a name again for each attempt to connect. If no name server answers, all other
connections of the context wait. So clients with such a name get a context or a thread of their own.
"""

import re
import threading
from typing import Any

import zmq

from tangleway.node.protocol import endpoints_of

_ADDRESS = re.compile(r"(?!tcp:).*|tcp://([\d.]+|\*|\[.+\]):.+", re.DOTALL)
"""Pattern of an endpoint that needs no name look-up: it contains an IP address or does not use
TCP."""


def is_address(endpoint: str) -> bool:
    """Return whether an endpoint contains an IP address instead of a host name."""
    return _ADDRESS.fullmatch(endpoint) is not None


def end_context(context: "zmq.Context[Any]", endpoint: str) -> None:
    """End a context, without waiting for a name look-up.

    Sockets that a failed connection has left open are closed, because ZeroMQ would wait forever.

    Args:
        context: The ZeroMQ context.
        endpoint: The endpoint of its sockets.
    """
    if all(map(is_address, endpoints_of(endpoint))):
        context.destroy()
    else:
        threading.Thread(target=context.destroy, name="end of a context", daemon=True).start()
