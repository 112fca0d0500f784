"""A fake of the charger, without hardware: it answers on a pseudo terminal.

    python fake_serial_charger.py

prints the terminal's path. Then type `plug 11000`, `unplug`, `fault`, `repair`, `cut`, `join` or
`reboot`. The option `--link /tmp/charger` creates a link to the terminal, so that a settings file
can name it.
"""

import argparse
import asyncio
import os
import pty
import select
import sys
import tty
from collections.abc import Sequence
from pathlib import Path

from tangleway.runtime import SystemClock
from tangleway.lab.fakes import Control, OutletPhysics, Timer, charger_controls, obey
from tangleway.lab.fakes.outlet_physics import StoryTime

RATED_W = 11_000
"""Rated power. [W]"""


class FakeSerialCharger:
    """A fake charger that answers on a pseudo terminal.

    `OutletPhysics` counts the energy. `charger_controls` are the user's actions, such as plugging
    in a car; `changed` is called after each action. `link` disconnects and reconnects the serial
    line.
    """

    def __init__(self, clock: StoryTime, *, rated_w: int = RATED_W) -> None:
        self.outlet = OutletPhysics(clock, rated_w=rated_w)
        self._is_on = False
        self._safe_w = 0
        self._limit_w = 0
        self._timer: Timer | None = None
        self._starts = 1
        self._began_wh = 0.0
        self._ours, theirs = pty.openpty()
        tty.setraw(theirs)
        self.port = os.ttyname(theirs)
        self._theirs = theirs
        self.controls = {
            **charger_controls(self.outlet, changed=self._settle, link=self._link),
            "reboot": Control("reboot", self._reboot),
        }
        self._pending = b""

    def start(self) -> None:
        """Start answering."""
        asyncio.get_running_loop().add_reader(self._ours, self._read)

    def stop(self) -> None:
        """Stop answering."""
        asyncio.get_running_loop().remove_reader(self._ours)
        os.close(self._ours)
        os.close(self._theirs)

    def _read(self) -> None:
        *lines, self._pending = (self._pending + os.read(self._ours, 4_096)).split(b"\n")
        for line in lines:
            os.write(self._ours, self._answer(line.decode("ascii", "replace")).encode() + b"\n")

    def _answer(self, line: str) -> str:
        command, *words = line.split() or [""]
        if command == "STATE?":
            return f"STATE {self._state()} {self._starts}"
        if command == "METER?":
            return f"METER {int(self.outlet.energy_wh - self._began_wh)} {self.outlet.power_w}"
        if command in ("ON", "OFF"):
            self._is_on = command == "ON"
        elif command == "SAFE":
            self._safe_w = int(words[0])
        elif command == "LIMIT":
            self._set_limit(int(words[0]), float(words[1]))
        else:
            return "WHAT?"
        self._settle()
        return "OK"

    def _set_limit(self, power_w: int, life_s: float) -> None:
        self._limit_w = power_w
        if self._timer is not None:
            self._timer.cancel()  # the newest limit replaces the earlier one
        self._timer = self.outlet.after(life_s, self._let_die) if life_s else None

    def _let_die(self) -> None:
        self._limit_w = self._safe_w
        self._settle()

    def _settle(self) -> None:
        self.outlet.limit(self._limit_w)
        self.outlet.switch(on=self._is_on)

    def _link(self, connected: bool) -> None:
        """Disconnect the serial line or reconnect it; bytes sent in between are lost."""
        loop = asyncio.get_running_loop()
        loop.remove_reader(self._ours)
        if connected:
            while select.select([self._ours], [], [], 0)[0]:
                os.read(self._ours, 4_096)
            loop.add_reader(self._ours, self._read)

    async def _reboot(self, words: Sequence[str]) -> None:
        """Restart as after a power cut.

        The charger loses all settings, and its meter starts at 0.
        """
        self._is_on = False
        self._safe_w = 0
        self._set_limit(0, 0)
        self._settle()
        self._starts += 1
        self._began_wh = self.outlet.energy_wh

    def _state(self) -> str:
        if self.outlet.fault:
            self._is_on = False
            return "F"
        if not self.outlet.is_plugged:
            return "A"
        return "C" if self.outlet.power_w else "B"


async def _run(charger: FakeSerialCharger) -> None:
    """Answer the driver, and carry out the commands that are typed."""
    charger.start()
    while line := await asyncio.to_thread(sys.stdin.readline):
        await obey(line, charger.controls)


def main() -> None:
    """Run a fake charger until its standard input ends."""
    parser = argparse.ArgumentParser(description="A fake charger on a pseudo terminal.")
    parser.add_argument(
        "--link", type=Path, help="create a link with this name to the pseudo terminal"
    )
    link = parser.parse_args().link
    charger = FakeSerialCharger(SystemClock())
    if link is not None:
        link.unlink(missing_ok=True)
        link.symlink_to(charger.port)
    sys.stdout.write(f"serial charger, {RATED_W} W, at {link or charger.port}\n")
    sys.stdout.flush()
    asyncio.run(_run(charger))


if __name__ == "__main__":
    main()
