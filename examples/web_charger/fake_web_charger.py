"""A fake of the wallbox, without hardware.

    python fake_web_charger.py

answers at 127.0.0.1:19305. Then type `plug 11000`, `unplug`, `fault`, `repair`, `cut`, `join` or
`reboot`. The wallbox is fictional, and as simple as many cheap ones:

    GET /status    {"state": "free|connected|charging|error", "power_kw": 7.4, "total_kwh": 812.345}
    POST /limit    {"amperes": 10}    for each of three phases; 0 switches the power off
"""

import asyncio
import json
import re
import socket
import sys
from collections.abc import Sequence

from tangleway.lab.fakes import Control, OutletPhysics, charger_controls, obey
from tangleway.lab.fakes.outlet_physics import StoryTime
from tangleway.runtime import SystemClock

W_PER_A = 3 * 230
RATED_W = 16 * W_PER_A

PORT = 19305
"""The port in `charger.toml`."""


class FakeWebCharger:
    """A fake wallbox; `OutletPhysics` counts its energy.

    It takes its port when it is created, so that a driver can be given the address before `start`.
    """

    def __init__(self, clock: StoryTime, *, port: int = 0, meter_step_wh: int = 1) -> None:
        self._step_wh = meter_step_wh
        self.outlet = OutletPhysics(clock, rated_w=RATED_W)
        self._socket = socket.create_server(("127.0.0.1", port))
        self.address = f"127.0.0.1:{self._socket.getsockname()[1]}"
        self._amperes = 0
        self._is_connected = True
        self.controls = {
            **charger_controls(self.outlet, changed=self._apply_current, link=self._set_connected),
            "reboot": Control("reboot", self._reboot),
        }

    async def start(self) -> None:
        """Start answering."""
        self._server = await asyncio.start_server(self._serve, sock=self._socket)

    def stop(self) -> None:
        """Stop answering."""
        self._server.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        length = re.search(rb"(?i)content-length: *(\d+)", head)
        body = await reader.readexactly(int(length[1]) if length else 0)

        if body and b"content-type: application/json" not in head.lower():
            writer.write(b"HTTP/1.0 415 Unsupported Media Type\r\n\r\n")
        elif self._is_connected:
            answer = json.dumps(self._answer(head, body)).encode()
            writer.write(b"HTTP/1.0 200 OK\r\n\r\n" + answer)
        writer.close()

    def _answer(self, head: bytes, body: bytes) -> dict[str, object]:
        if head.startswith(b"POST /limit"):
            self._amperes = json.loads(body)["amperes"]
            self._apply_current()
            return {}
        return {
            "state": self._state(),
            "power_kw": self.outlet.power_w / 1_000,
            "total_kwh": self.outlet.energy_wh // self._step_wh * self._step_wh / 1_000,
        }

    def _state(self) -> str:
        if self.outlet.fault:
            return "error"
        if not self.outlet.is_plugged:
            return "free"
        return "charging" if self.outlet.power_w else "connected"

    def _apply_current(self) -> None:
        self.outlet.limit(self._amperes * W_PER_A)
        self.outlet.switch(on=self._amperes > 0)

    def _set_connected(self, connected: bool) -> None:
        self._is_connected = connected

    async def _reboot(self, words: Sequence[str]) -> None:
        self._amperes = 0
        self._apply_current()


async def main() -> None:
    """Run a fake wallbox, and carry out the commands that are typed."""
    wallbox = FakeWebCharger(SystemClock(), port=PORT)
    await wallbox.start()
    sys.stdout.write(f"web charger, {RATED_W} W, at {wallbox.address}\n")
    sys.stdout.flush()
    while line := await asyncio.to_thread(sys.stdin.readline):
        await obey(line, wallbox.controls)


if __name__ == "__main__":
    asyncio.run(main())
