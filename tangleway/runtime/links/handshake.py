"""Checks that a seller answers at an address, with CURVE's handshake and no message."""

import zmq
import zmq.asyncio

from ledger_core import TanglewayError
from tangleway.node.client import end_context
from tangleway.runtime.links.transport import check_endpoint
from tangleway.runtime.links.zmq_transport import prepare_to_connect

COMMAND_SIZE_MAX = 1_024
"""More than a handshake needs; nothing larger is received. [bytes]"""

RETRY_MS = 2_000


async def shakes_hands(endpoint: str, key: bytes, *, within_s: float) -> bool:
    """Return whether the owner of an Ed25519 key listens at an address."""
    context = zmq.asyncio.Context()  # In a shared one, a slow name server would delay all others.
    context.linger = 0
    try:
        check_endpoint(endpoint)
        with (
            context.socket(zmq.DEALER) as socket,
            socket.get_monitor_socket(zmq.Event.HANDSHAKE_SUCCEEDED) as monitor,
        ):
            try:
                prepare_to_connect(socket, endpoint, key)
                socket.maxmsgsize = COMMAND_SIZE_MAX
                socket.reconnect_ivl = RETRY_MS
                socket.reconnect_ivl_max = 0
                socket.connect(endpoint)
                return bool(await monitor.poll(round(within_s * 1_000)))
            finally:
                socket.disable_monitor()
    except (zmq.ZMQError, TanglewayError):
        return False
    finally:
        end_context(context, endpoint)
