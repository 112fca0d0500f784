"""A command on a terminal of its own, which a test reads and types on."""

import asyncio
import os
import pty
import select
import signal
import struct
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from fcntl import ioctl
from pathlib import Path
from termios import TIOCSWINSZ

from tests.support.patience import until
from tests.support.processes.running_command import COMMAND, END_S

OWN_TERMINAL = "import os, sys; os.login_tty(0); os.execv(sys.argv[1], sys.argv[1:])"
"""Makes the terminal that a process has got its own, so that Ctrl+C on it is a signal."""


COLUMNS, LINES = 100, 30
"""The size of a terminal that is drawn on."""


@dataclass
class Typist:
    """Somebody at the terminal of a command."""

    process: subprocess.Popen[bytes]
    screen: int
    seen: str = field(default="")

    def wait_for(self, words: str) -> str:
        """Read the terminal until these words stand there, and return all that was seen."""
        while words not in self.seen:
            ready, _, _ = select.select([self.screen], [], [], END_S)
            assert ready, f"{words!r} did not come; the terminal shows:\n{self.seen}"
            self.seen += self._more()
        return self.seen

    def _more(self) -> str:
        """Return what the terminal has got since; the kernel calls its end an error."""
        try:
            return os.read(self.screen, 65_536).decode(errors="replace")
        except OSError as error:
            raise AssertionError(f"it ended, and the terminal shows:\n{self.seen}") from error

    def type(self, line: str) -> None:
        os.write(self.screen, f"{line}\n".encode())

    def press(self, keys: str) -> None:
        os.write(self.screen, keys.encode())

    def interrupt(self) -> None:
        """Send Ctrl+C once the command sleeps; `input` misses one just before its read."""
        status = Path(f"/proc/{self.process.pid}/status")
        asyncio.run(until(lambda: "(sleeping)" in status.read_text(), "the wait for input"))
        self.process.send_signal(signal.SIGINT)

    def answer(self, prompt: str, line: str) -> None:
        """Wait for a prompt, and type a line."""
        self.wait_for(prompt)
        self.type(line)
        self.seen = self.seen.partition(prompt)[2]

    def read_to_the_end(self) -> tuple[int, str]:
        """Read the terminal until nobody writes there any more; return exit code and all of it."""
        with suppress(AssertionError):
            self.wait_for("nothing that would ever be said")
        return self.process.wait(END_S), self.seen

    def end(self) -> tuple[int, str]:
        """Wait for the command's end; return its exit code and what went to standard output."""
        out, _ = self.process.communicate(timeout=END_S)
        return self.process.returncode, out.decode()


@contextmanager
def on_a_terminal(*arguments: str) -> Iterator[Typist]:
    """Run the command on a terminal, its standard output apart, as long as the block lasts."""
    screen, line = pty.openpty()
    process = subprocess.Popen(
        [COMMAND, *arguments],
        stdin=line,
        stderr=line,
        stdout=subprocess.PIPE,
        start_new_session=True,  # so that prompts go to this terminal, not to the tester's
        env={**os.environ, "TERM": "dumb"},
    )
    os.close(line)
    try:
        yield Typist(process, screen)
    finally:
        process.kill()
        process.communicate()
        os.close(screen)


@contextmanager
def on_a_screen(
    *arguments: str, state: Path, program: tuple[str, ...] = (COMMAND,)
) -> Iterator[Typist]:
    """Run the command on a terminal that can be drawn on, all its output there.

    Args:
        arguments: What follows `tangleway`.
        state: Where it keeps its state.
        program: What runs instead of the command.
    """
    screen, line = pty.openpty()
    ioctl(line, TIOCSWINSZ, struct.pack("HHHH", LINES, COLUMNS, 0, 0))
    process = subprocess.Popen(
        [sys.executable, "-I", "-S", "-c", OWN_TERMINAL, *program, *arguments],
        stdin=line,
        env={**os.environ, "TERM": "xterm-256color", "XDG_STATE_HOME": str(state)},
    )
    os.close(line)
    try:
        yield Typist(process, screen)
    finally:
        process.kill()
        process.wait()
        os.close(screen)
