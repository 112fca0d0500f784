"""A driver for a charger on a serial line: the only file that a pilot team writes.

The charger is fictional. It answers each line with one line:

    STATE?          STATE A|B|C|F <n>  no car, car, charging, fault; its n-th start
    METER?          METER <Wh> <W>     energy since its start, present power
    ON, OFF         OK                 power on, power off
    SAFE <W>        OK                 the power allowed after a limit has ended
    LIMIT <W> <s>   OK                 a limit, and its duration

Fail safe: the charger itself ends each limit after its time. So if the line is broken, unpaid
energy stops flowing when the limit ends. After a power cut, the charger has forgotten everything
and stays off until it receives ON. So each call first asks whether the charger has restarted, and
if so repeats all orders.
"""

import asyncio
import contextlib
import os
import termios
import tty

import msgspec

from charger_agent import (
    VALID_FOR_S_MAX,
    Capability,
    ChargerStatus,
    ConnectionState,
    LimitExpiry,
    DriverFaultedError,
    DriverRefusedError,
    DriverSetup,
    DriverSilentError,
    FailSafe,
    MeterValue,
    PlausibleRegister,
    UnknownDriverError,
)

ANSWER_S = 2.0
"""How long the charger may take to answer. [s]"""

LATE_BYTES = 4_096
"""Number of bytes that are read at once to discard late answers. An answer has about a dozen bytes.
[bytes]"""

STATES = {
    "A": ConnectionState.AVAILABLE,
    "B": ConnectionState.CONNECTED,
    "C": ConnectionState.CHARGING,
    "F": ConnectionState.FAULTED,
}
"""The charger's letters and what they mean."""


class SerialOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of this driver, from the settings file."""

    port: str
    """The serial line, such as `/dev/ttyUSB0`."""


class SerialCharger:
    """A charger on a serial line."""

    capabilities: frozenset[Capability] = frozenset()
    fail_safe = FailSafe(
        dies_by=LimitExpiry.TIME,
        then="continues with SAFE",
        after_power_cut="stays off until it receives ON",
    )

    def __init__(self, setup: DriverSetup) -> None:
        try:
            options = msgspec.convert(dict(setup.options), SerialOptions)
        except msgspec.ValidationError as error:
            known = ("serial_charger:SerialCharger",)
            raise UnknownDriverError("serial", reason=str(error), known=known) from error
        self._port = options.port
        self._setup = setup
        self._register = PlausibleRegister(setup.power_w_max)
        self._limit_w = setup.fallback_w
        self._until_s = float("inf")
        self._enabled = False
        # The charger's start for which it has all orders; empty if that is uncertain.
        self._last_command = ""
        self._counted = ""  # the charger's start at the latest meter reading
        self._turn = asyncio.Lock()
        self._reader: asyncio.StreamReader | None = None
        self._transport: asyncio.ReadTransport | None = None
        self._line = -1

    async def open(self) -> None:
        """Open the line and set the power that is allowed when no limit is valid."""
        self._enabled = False
        self._until_s = float("inf")
        self._limit_w = self._setup.fallback_w
        reader = asyncio.StreamReader()
        self._reader = reader
        try:
            self._line = os.open(self._port, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK)
            tty.setraw(self._line)
            self._transport, _ = await asyncio.get_running_loop().connect_read_pipe(
                lambda: asyncio.StreamReaderProtocol(reader),
                os.fdopen(os.dup(self._line), "rb", 0),
            )
        except (OSError, termios.error) as error:
            raise self._silent(str(error)) from error
        self._last_command = ""
        await self._state()

    async def close(self) -> None:
        """Switch the power off and close the line."""
        if self._transport is None:
            return
        with contextlib.suppress(DriverSilentError):
            await self._send_command("OFF")
        self._transport.close()
        os.close(self._line)
        self._transport = None
        self._enabled = False

    async def status(self) -> ChargerStatus:
        """Return the charger's state."""
        letter, _ = await self._state()
        is_faulted = letter == "F"
        self._enabled &= not is_faulted
        return ChargerStatus(
            connection=STATES.get(letter, ConnectionState.FAULTED),
            enabled=self._enabled,
            limit_w=self._limit_now_w,
            fault="the charger reports a fault" if is_faulted else "",
        )

    async def enable(self, on: bool) -> None:
        """Switch the power on or off."""
        if on:
            await self._check_works()
        self._enabled = False  # if the answer is lost, the order is repeated
        await self._send_command("ON" if on else "OFF")
        self._enabled = on

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Limit the power for a given time, which the charger itself measures."""
        if power_w < 0 or not 0 < valid_for_s <= VALID_FOR_S_MAX:
            raise DriverRefusedError(
                f"{power_w} W for {valid_for_s} s is not a valid limit: give 0 W or more"
            )
        await self._check_works()
        self._limit_w = min(power_w, self._setup.power_w_max)
        self._until_s = self._setup.clock.story_s() + valid_for_s
        await self._send_limit()

    async def meter(self) -> MeterValue:
        """Return the meter's current value; a register that falls or jumps raises an error."""
        _, start = await self._state()
        counted_wh, power_w = (int(word) for word in await self._ask("METER?", "METER"))
        at_s = self._setup.clock.story_s()
        is_new = start != self._counted
        energy_wh = self._register.take(counted_wh, at_s=at_s, has_restarted=is_new)
        self._counted = start
        return MeterValue(at_s=at_s, energy_wh=energy_wh, power_w=power_w)

    @property
    def _limit_now_w(self) -> int:
        is_alive = self._setup.clock.story_s() < self._until_s
        return self._limit_w if is_alive else self._setup.fallback_w

    async def _state(self) -> list[str]:
        """Return the charger's state, and how often it has been started.

        If the charger has restarted, all settings are first sent to it again.
        """
        letter, start = await self._ask("STATE?", "STATE")
        if start != self._last_command:
            await self._send_command(f"SAFE {self._setup.fallback_w}")
            await self._send_limit()
            await self._send_command("ON" if self._enabled and letter != "F" else "OFF")
            self._last_command = start
            return await self._ask("STATE?", "STATE")
        return [letter, start]

    async def _send_limit(self) -> None:
        """Send the current limit with its remaining time.

        If no limit is valid, send the fallback limit.
        """
        life_s = max(0.0, self._until_s - self._setup.clock.story_s())
        is_alive = 0 < life_s < float("inf")
        real_s = life_s / self._setup.clock.speed if is_alive else 0
        await self._send_command(f"LIMIT {self._limit_now_w} {real_s:.3f}")

    async def _check_works(self) -> None:
        if (status := await self.status()).fault:
            raise DriverFaultedError(f"outlet {self._setup.outlet!r}: {status.fault}: repair it")

    async def _send_command(self, command: str) -> None:
        await self._ask(command, "OK")

    async def _ask(self, question: str, word: str) -> list[str]:
        """Send a question to the charger, and return the words of its answer.

        Only one question is sent at a time.
        """
        async with self._turn:
            if self._transport is None or self._reader is None:
                raise self._silent("the line is closed")
            try:
                with contextlib.suppress(TimeoutError):
                    async with self._setup.clock.timeout(0):
                        await self._reader.read(LATE_BYTES)  # discard answers that came too late
                async with self._setup.clock.timeout(ANSWER_S):
                    os.write(self._line, f"{question}\n".encode())
                    first, *words = (await self._reader.readline()).decode("ascii").split()
            except (TimeoutError, OSError, ValueError) as error:
                self._last_command = ""  # it may have missed an order
                raise self._silent(f"no answer to {question}") from error
        if first != word:
            raise self._silent(f"{question} was answered by {first[:20]}")
        return words

    def _silent(self, reason: str) -> DriverSilentError:
        return DriverSilentError(
            f"outlet {self._setup.outlet!r} on {self._port}: {reason}: check cable and charger"
        )
