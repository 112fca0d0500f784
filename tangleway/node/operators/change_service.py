"""Serves the signed changes of policy to devices that do not know this node's key yet.

A client connects by TCP, sends nothing, and reads one message up to the connection's end.
"""

import asyncio
import math
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from urllib.parse import urlsplit

import structlog

from ledger_core import TanglewayError
from tangleway.basics.connections import ACCEPTED_AT_ONCE, StrangersLimit, lengthen_queue
from tangleway.node.cosigning import pack_changes, read_changes
from tangleway.node.errors import EndpointError, PortInUseError

READ_INTERVAL_S = 1.0
"""Shortest time between two readings of the files. Signatures arrive while the node runs. [s]"""

READERS_MAX = 64
"""Maximum number of open connections. One stays open only while the kernel cannot take its whole
message."""


class ChangeService:
    """The changes of policy in a node's folder."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._packed = pack_changes(())
        self._read_at_s = -math.inf
        self._problem = ""

    def packed(self) -> bytes:
        """Return the changes as one message; the previous one while a file is invalid."""
        if time.monotonic() - self._read_at_s >= READ_INTERVAL_S:
            self._read_at_s = time.monotonic()
            try:
                self._packed = pack_changes(read_changes(self._folder))
            except TanglewayError as error:
                if str(error) != self._problem:
                    structlog.get_logger().warning("invalid change", message=str(error))
                self._problem = str(error)
        return self._packed

    async def listen(self, address: str, stack: ExitStack) -> None:
        """Serve at an address until a stack is closed.

        Raises:
            EndpointError: The address is invalid.
            PortInUseError: The node cannot listen there.
        """
        host = None
        port = None
        with suppress(ValueError):
            host = urlsplit(address).hostname
            port = urlsplit(address).port
        if not host or not port:
            raise EndpointError(f"changes: write {address} with its port, like tcp://*:5603.")
        try:
            sockets = StrangersLimit(READERS_MAX).listen(None if host == "*" else host, port)
        except OSError as error:
            raise PortInUseError(
                f"Changes cannot be served at {address} ({error.strerror}): stop the program that"
                " listens there, or correct the setting changes."
            ) from error

        for each in sockets:
            server = await asyncio.start_server(self._answer, sock=each, backlog=ACCEPTED_AT_ONCE)
            lengthen_queue(server)
            stack.callback(server.close)

    def _answer(self, _: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(self.packed())
        writer.close()
