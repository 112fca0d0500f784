"""A port forwarder on loopback that can lose its connections without telling either end."""

import asyncio
import threading
from contextlib import suppress


class Tunnel:
    """Forwards a free port to `target`, in a thread of its own; a context manager.

    It answers TCP's checks by itself, like an SSH tunnel without keep-alives.
    """

    def __init__(self, target):
        self._target_port = int(str(target).rpartition(":")[2])
        self._epoch = 0
        self._writers = []
        self.connections = 0
        """The number of connections that it has accepted."""
        self.is_silent = False
        """Whether it accepts new connections without forwarding them."""

    def forget(self):
        """Drop all further data of the present connections, and keep them open."""
        self._epoch += 1

    def __enter__(self):
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        starting = asyncio.start_server(self._serve, "127.0.0.1")
        self._server = asyncio.run_coroutine_threadsafe(starting, self._loop).result()
        self.port = self._server.sockets[0].getsockname()[1]
        self.endpoint = f"tcp://127.0.0.1:{self.port}"
        return self

    def __exit__(self, *_):
        asyncio.run_coroutine_threadsafe(self._close(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _close(self):
        self._server.close()
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            for writer in self._writers:
                writer.transport.abort()
            await asyncio.wait(others, timeout=0.1)
        for writer in self._writers:
            writer.transport.abort()
        await asyncio.sleep(0)

    async def _serve(self, reader, writer):
        self.connections += 1
        self._writers.append(writer)
        if self.is_silent:
            return
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self._target_port)
        except OSError:
            writer.close()
            return
        self._writers.append(far_writer)
        await asyncio.gather(
            self._copy(reader, far_writer, self._epoch), self._copy(far_reader, writer, self._epoch)
        )

    async def _copy(self, reader, writer, epoch):
        with suppress(OSError):
            while data := await reader.read(65_536):
                if epoch == self._epoch and not writer.is_closing():
                    writer.write(data)
        if epoch == self._epoch:
            writer.close()
