"""A mosquitto and the verbs of `data` as real processes, in one folder."""

import asyncio
import getpass
import json
import os
import re
import signal
import subprocess
import sys
from contextlib import asynccontextmanager, suppress

import aiomqtt

from ledger_core import KeyPair
from tangleway.extras.channels import Channel
from tangleway.settings import write_key
from tests.support.patience import until
from tests.support.processes import forked_process
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import answering, free_port


class Running:
    """A process whose output goes to files."""

    def __init__(self, stem, start, **given):
        self._out, self._err = stem.with_suffix(".out"), stem.with_suffix(".err")
        with self._out.open("wb") as out, self._err.open("wb") as err:
            self.process = start(**{"stdin": subprocess.PIPE, "stdout": out, "stderr": err} | given)

    @property
    def lines(self):
        return self._out.read_text(errors="replace").splitlines()

    @property
    def err(self):
        return self._err.read_text(errors="replace")

    def say(self, *lines):
        self.process.stdin.write("".join(f"{line}\n" for line in lines).encode())
        self.process.stdin.flush()

    async def prints(self, line):
        await until(lambda: str(line) in self.lines or self._has_failed(), f"the line {line}")

    async def tells(self, words, times=1):
        await until(lambda: self.err.count(words) >= times or self._has_failed(), repr(words))

    def _has_failed(self):
        assert not self.process.poll(), self.err

    async def ended(self):
        await until(lambda: self.process.poll() is not None, "the end")
        return self.process.poll()

    async def stop(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        return await self.ended()


class DataBench:
    """The channel `air` of the network `street`."""

    def __init__(self, folder, mosquitto):
        self.folder, self._mosquitto, self.port = folder, mosquitto, free_port()
        self.url = f"mqtt://127.0.0.1:{self.port}"
        self.running = []
        self.key_pair = self.key("air")
        self.channel = Channel("street", "air", self.key_pair.public_key).encode()

    def key(self, name):
        write_key(self.folder / f"{name}.key", key_pair := KeyPair.generate())
        return key_pair

    def _run(self, start, words, **given):
        stem = self.folder / f"process{len(self.running)}"
        running = Running(stem, lambda **all: start(words, cwd=self.folder, **all), **given)
        self.running.append(running)
        return running

    async def start_broker(self, *, is_open=True):
        """Start a broker that has forgotten its retained messages."""
        (self.folder / "broker.conf").write_text(
            f"listener {self.port} 127.0.0.1\nuser {getpass.getuser()}\nset_tcp_nodelay true\n"
            f"log_type subscribe\nallow_anonymous {json.dumps(is_open)}\n"
        )
        self.broker = self._run(subprocess.Popen, [self._mosquitto, "-c", "broker.conf"])
        await answering(self.port)

    def start(self, *words, sources=None, **given):
        """Start a verb; `sources` is the folder of another version."""
        if sources is None:
            return self._run(
                forked_process.start, [forked_process.COMMAND, "data", *words], **given
            )
        program = [sys.executable, "-m", "tangleway", "data", *words]
        return self._run(subprocess.Popen, program, env=os.environ | {"PYTHONPATH": str(sources)})

    async def publisher(self, *more, url=None, **given):
        own = ("--network", "street", "--key-file", "air.key", "--mqtt", url or self.url)
        publisher = self.start("publish", "air", *own, *more, **given)
        await publisher.tells("publishing on")
        return publisher

    async def reader(self, *more, url=None, **given):
        before = self.broker.err.count("/air/slice")
        reader = self.start("subscribe", self.channel, "--mqtt", url or self.url, *more, **given)
        await self.broker.tells("/air/slice", before + 1)
        return reader

    def verify(self, file, *more):
        return run_here("data", "verify", self.folder / file, "--channel", self.channel, *more)

    def proved(self, file):
        """Return the texts that a file proves, and the summary."""
        done = self.verify(file, "--show", "--json")
        assert done.returncode == 0, done.stdout + done.stderr
        *messages, summary = map(json.loads, done.stdout.splitlines())
        return [message["text"] for message in messages], summary

    def slices(self, file):
        path = self.folder / file
        return len(re.findall(rb'"type":"slice".*\n', path.read_bytes())) if path.exists() else 0

    async def send(self, topic, payload, *, retain=False):
        """Publish as a device does."""
        async with aiomqtt.Client("127.0.0.1", self.port) as client:
            await client.publish(topic, payload, qos=1, retain=retain)

    def close(self):
        for each in self.running:
            each.process.kill()
            each.process.wait()
            for pipe in filter(None, (each.process.stdin, each.process.stdout)):
                with suppress(BrokenPipeError):
                    pipe.close()


class Cable:
    """A relay to the broker that can be pulled out, as if one machine had lost its network."""

    def __init__(self, port):
        self._port, self._writers, self.is_in = port, [], True
        self.is_silent = False
        """Whether data is dropped, although the connections stay open."""

    @asynccontextmanager
    async def laid(self):
        async with await asyncio.start_server(self._relay, "127.0.0.1", 0) as server:
            self.url = f"mqtt://127.0.0.1:{server.sockets[0].getsockname()[1]}"
            try:
                yield self
            finally:
                self.pull()

    async def _relay(self, reader, writer):
        async def copy(source, target):
            with suppress(OSError):
                while data := await source.read(65_536):
                    if not self.is_silent:
                        target.write(data)
            target.close()

        if not self.is_in:
            writer.close()
            return
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self._port)
        self._writers += [writer, far_writer]
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))

    def pull(self):
        self.is_in = False
        for writer in self._writers:
            writer.transport.abort()
