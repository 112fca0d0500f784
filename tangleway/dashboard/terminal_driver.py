"""Textual's driver for Unix terminals, adapted to other encodings and to terminals that vanish."""

import codecs
import os
import re
import select
import signal
import sys
from typing import TYPE_CHECKING, NoReturn, cast

from textual import events
from textual._xterm_parser import XTermParser
from textual.drivers.linux_driver import LinuxDriver
from textual.message import Message

from tangleway.basics.encodable_text import encodable

if TYPE_CHECKING:
    from tangleway.dashboard.app import DashboardApp

POLL_INTERVAL_S = 0.1
"""How often the parser is asked for a lone Escape key, and the thread checks for its end. [s]"""

READ_SIZE = 4_096

_OLD_MOUSE_REPORT = re.compile(rb"\x1b\[M...", re.DOTALL)
"""A report in X10's format. Textual ignores these, and their three bytes are not text."""


class TerminalDriver(LinuxDriver):
    """Reads any bytes, and writes only characters that the terminal can show."""

    def write(self, data: str) -> None:
        signs = cast("DashboardApp", self._app).signs
        super().write(encodable(data, signs.encoding) if signs.is_ascii else data)

    def run_input_thread(self) -> None:
        try:
            self._read_input()
        except Exception as error:  # noqa: BLE001 (Textual would exit with 0, and without a log)
            self._app.call_later(_raise, error)

    def _read_input(self) -> None:
        parser = XTermParser()
        decoder = codecs.getincrementaldecoder(sys.stdin.encoding)(errors="replace")
        while not self.exit_event.is_set():
            if (data := self._read()) is None:
                _hang_up()
                return
            text = decoder.decode(_OLD_MOUSE_REPORT.sub(b"", data))
            for event in (*(parser.feed(text) if text else ()), *parser.tick()):
                self.process_message(with_capital(event))
        self._read()  # The shell must not get the last reports of the mouse.

    def _read(self) -> bytes | None:
        """Wait briefly for input; return None if the terminal is gone."""
        if not select.select([self.fileno], [], [], POLL_INTERVAL_S)[0]:
            return b""
        try:
            return os.read(self.fileno, READ_SIZE) or None
        except BlockingIOError:
            return b""
        except OSError:
            return None


def with_capital(event: Message) -> Message:
    """Return `O` for Shift and `o`, which kitty's protocol may report without its text."""
    if isinstance(event, events.Key) and re.fullmatch(r"shift\+[a-z]", event.key):
        letter = event.character or event.key[-1].upper()
        return events.Key(letter, letter)
    return event


def can_replace(driver: type) -> bool:
    """Return whether a driver is Textual's usual one, and its parser has the methods used here."""
    try:
        parser = XTermParser()
    except TypeError:
        return False
    return driver is LinuxDriver and all(hasattr(parser, name) for name in ("feed", "tick"))


def _hang_up() -> None:
    """End as after SIGHUP, which the system only sends for a controlling terminal."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    for stream in (1, 2):
        os.dup2(nowhere, stream)
    os.close(nowhere)
    os.kill(os.getpid(), signal.SIGHUP)


def _raise(error: Exception) -> NoReturn:
    raise error
