"""The list of a town's machines, for devices that know only one of them, which is on standby.

A client connects by TCP, sends nothing, and reads the nodes' addresses up to the connection's end.
The list proves nothing: a device only uses it to find a node with the key that it trusts.
"""

import asyncio
from contextlib import closing, suppress
from urllib.parse import urlsplit

PORT_OFFSET = 4
"""The list's port, counted from the node's."""

LIST_SIZE_MAX = 300
"""Maximum size of the list, as in an operator's address. [bytes]"""


async def fetch_machines(endpoint: str, *, timeout_s: float) -> str:
    """Return the list that the machine of a node's address serves; empty if anything fails."""
    with suppress(OSError, ValueError, OverflowError):
        place = urlsplit(endpoint)
        if place.scheme == "tcp" and place.port:
            async with asyncio.timeout(timeout_s):
                port = place.port + PORT_OFFSET
                reader, writer = await asyncio.open_connection(place.hostname, port)
                with closing(writer):
                    return (await reader.read(LIST_SIZE_MAX)).decode("ascii")
    return ""


async def serve_machines(endpoints: str, *, bind: str) -> asyncio.Server:
    """Serve the list beside the node that listens at `bind`.

    Raises:
        OSError: The port is in use.
    """

    def answer(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(endpoints.encode())
        writer.close()

    place = urlsplit(bind)
    host = None if place.hostname == "*" else place.hostname
    return await asyncio.start_server(answer, host, (place.port or 0) + PORT_OFFSET)
