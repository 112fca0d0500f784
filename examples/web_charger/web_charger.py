"""A driver for a wallbox that answers web requests: the only file that a pilot team writes.

The wallbox is fictional, and as simple as many cheap ones:

    GET /status    {"state": "free|connected|charging|error", "power_kw": 7.4, "total_kwh": 812.345}
    POST /limit    {"amperes": 10}    for each of three phases; 0 switches the power off

It cannot end a limit by itself, so this driver does. After a power cut it stays off, and does not
say that it has restarted. So the driver repeats its order whenever no power flows.
"""

import asyncio
import contextlib
import urllib.request
from typing import TypeVar

import msgspec

from charger_agent import (
    VALID_FOR_S_MAX,
    Capability,
    ChargerStatus,
    ConnectionState,
    DeviceBudget,
    DriverFaultedError,
    DriverRefusedError,
    DriverSetup,
    DriverSilentError,
    FailSafe,
    LimitExpiry,
    MeterValue,
    PlausibleRegister,
    UnknownDriverError,
)

ANSWER_S = 2.0
"""How long the wallbox may take to answer. [s]"""

W_PER_A = 3 * 230
"""Power of one ampere on three phases."""

CURRENT_MIN_A = 6
"""Cars cannot charge with less (IEC 61851)."""

STATES = {
    "free": ConnectionState.AVAILABLE,
    "connected": ConnectionState.CONNECTED,
    "charging": ConnectionState.CHARGING,
}
"""The wallbox's words and what they mean; any other one is a fault."""

AnswerT = TypeVar("AnswerT")


class WebOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of this driver, from the settings file."""

    address: str
    """The wallbox's host and port, such as `192.168.1.40:80`."""


class WallboxStatus(msgspec.Struct, frozen=True):
    """The answer to `GET /status`."""

    state: str
    power_kw: float
    total_kwh: float


class WebCharger:
    """A wallbox that answers web requests."""

    capabilities: frozenset[Capability] = frozenset()
    phases = 3
    least_limit_w = CURRENT_MIN_A * W_PER_A
    budget = DeviceBudget(read_s=1.0, power_step_w=W_PER_A, meter_step_wh=1)
    fail_safe = FailSafe(
        dies_by=LimitExpiry.AGENT,
        then="continues with the last current",
        after_power_cut="stays off until it receives a current",
    )

    def __init__(self, setup: DriverSetup) -> None:
        try:
            self._address = msgspec.convert(dict(setup.options), WebOptions).address
        except msgspec.ValidationError as error:
            known = ("web_charger:WebCharger",)
            raise UnknownDriverError("web", reason=str(error), known=known) from error
        self._setup = setup
        self._register = PlausibleRegister(setup.power_w_max)
        self._enabled = False
        self._limit_w = setup.fallback_w
        self._expiry: asyncio.Task[None] | None = None
        self._sent_a: int | None = None  # the current that the wallbox has confirmed, if certain
        self._turn = asyncio.Lock()

    async def open(self) -> None:
        """Switch the power off: an agent that has failed may have left it on."""
        self._enabled, self._limit_w = False, self._setup.fallback_w
        await self._send_current()

    async def close(self) -> None:
        """Switch the power off."""
        if self._expiry is not None:
            self._expiry.cancel()
        self._enabled = False
        with contextlib.suppress(DriverSilentError):
            await self._send_current()

    async def status(self) -> ChargerStatus:
        """Return the wallbox's state."""
        state = (await self._read_status()).state
        return ChargerStatus(
            connection=STATES.get(state, ConnectionState.FAULTED),
            enabled=self._enabled,
            limit_w=self._limit_w,
            fault="" if state in STATES else f"the wallbox reports {state[:20]!r}",
        )

    async def enable(self, on: bool) -> None:
        """Switch the power on or off."""
        if on:
            await self._check_works()
        self._enabled = on
        await self._send_current()

    async def set_limit(self, power_w: int, *, valid_for_s: float) -> None:
        """Limit the power for a given time, which this driver measures."""
        if power_w < 0 or not 0 < valid_for_s <= VALID_FOR_S_MAX:
            raise DriverRefusedError(
                f"{power_w} W for {valid_for_s} s is not a valid limit: give 0 W or more"
            )
        await self._check_works()

        if self._expiry is not None:
            self._expiry.cancel()
        self._expiry = asyncio.create_task(self._expire_limit(valid_for_s))
        self._limit_w = min(power_w, self._setup.power_w_max)
        await self._send_current()

    async def meter(self) -> MeterValue:
        """Return the meter's current value; a register that falls or jumps raises an error."""
        shown, at_s = await self._read_status(), self._setup.clock.story_s()
        energy_wh = self._register.take(shown.total_kwh * 1_000, at_s=at_s)
        return MeterValue(at_s=at_s, energy_wh=energy_wh, power_w=round(shown.power_kw * 1_000))

    @property
    def _wanted_a(self) -> int:
        amperes = self._limit_w // W_PER_A
        return amperes if self._enabled and amperes >= CURRENT_MIN_A else 0

    async def _expire_limit(self, valid_for_s: float) -> None:
        await self._setup.clock.sleep_story(valid_for_s)
        self._limit_w = self._setup.fallback_w
        with contextlib.suppress(DriverSilentError):  # `_read_status` repeats it
            await self._send_current()

    async def _check_works(self) -> None:
        if (status := await self.status()).fault:
            raise DriverFaultedError(f"outlet {self._setup.outlet!r}: {status.fault}: repair it")

    async def _read_status(self) -> WallboxStatus:
        """Return the wallbox's status, after repeating an order that it may have lost."""
        shown = await self._request("/status", WallboxStatus)
        self._enabled &= shown.state in STATES

        may_have_restarted = self._wanted_a and not shown.power_kw
        if may_have_restarted or self._sent_a != self._wanted_a:
            await self._send_current()
            return await self._request("/status", WallboxStatus)
        return shown

    async def _send_current(self) -> None:
        async with self._turn:  # An older order must not overtake a newer one.
            amperes, self._sent_a = self._wanted_a, None
            await self._request("/limit", dict, body={"amperes": amperes})
            self._sent_a = amperes

    async def _request(
        self, path: str, shape: type[AnswerT], *, body: dict[str, int] | None = None
    ) -> AnswerT:
        """Return the wallbox's answer: to a GET, or with a body to a POST."""

        def request() -> bytes:
            data = None if body is None else msgspec.json.encode(body)
            with urllib.request.urlopen(f"http://{self._address}{path}", data, ANSWER_S) as answer:
                return answer.read()

        try:
            return msgspec.json.decode(await asyncio.to_thread(request), type=shape)
        except (OSError, msgspec.DecodeError) as error:
            raise DriverSilentError(
                f"outlet {self._setup.outlet!r} at {self._address}: {error}: check the wallbox"
            ) from error
