"""A fake charger with EVerest: its external API over MQTT, and the physics of a car.

Built from EVerest/EVerest at aa8113f: `modules/API/EVerestAPI` (`evse_manager_consumer_API` with
`session_info.cpp`, `error_history_consumer_API`, `ApiHelper.cpp` for latched values), the API's
descriptions in `docs/source/reference/EVerest_API`, `EvseManager/Charger.cpp` and `EnergyNode`.
Faults, tokens and the boot follow a run of the release 2026.02.1. These properties matter:

- `session_info` is published with each dataset of the meter during a session. At other times, it is
  published only when it changes. `session_info/get` returns the last one. Meter and heartbeat are
  always published.
- A session begins with the cable or a token, a transaction with both. A token expires if no car
  comes, and cannot be withdrawn. After a transaction was stopped, the state is `Finished`, and the
  same car cannot start another one until it was unplugged.
- A transaction is `Preparing` until its car takes power, or EVerest has tried to wake it in vain.
- A fault pauses the transaction, which continues when the fault is cleared. A fault before the
  transaction uses up the cable's start, while the state stays `AuthRequired`. Errors are published
  by a separate module; they are never events of the session.
- After a power cut, it first ends its stored transaction, then reports no car, and then finds the
  cable. Its heartbeat counts from 0 again.
- Limits are a schedule by the clock. The first entry applies at once, the last one forever, even if
  the client that sent it has disconnected. An empty schedule leaves EVerest's own limits.
"""

import datetime as dt
import math
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import msgspec

from ledger_core.units import US_PER_S
from tangleway.lab.fakes.device import Control, FakeSetup
from tangleway.lab.fakes.errors import FakeOptionError
from tangleway.lab.fakes.mqtt_charger import MqttFakeCharger
from tangleway.lab.fakes.outlet_physics import Timer
from tangleway.runtime import run_until_first_done

LEAST_W = 1_380
"""A car cannot charge with less than this: 6 A on one phase. [W]"""


EPOCH = dt.datetime(1970, 1, 1, tzinfo=dt.UTC)

MODULES = (
    "evse_manager_consumer",
    "auth_token_provider",
    "external_energy_limits_consumer",
    "session_cost",
    "error_history_consumer",
)
"""EVerest's kinds of API modules; here, each module is named after its kind."""

TOKEN_S = 30.0
"""Time after which a token expires if no car comes. In EVerest, each site sets it as
`connection_timeout` of the module Auth. [simulated s]"""

WAKES_S = 40.0
"""How long a transaction is `Preparing` if its car does not begin. [simulated s]"""

VOLTAGE_V = 230

STAYS_PAUSED_S = 3.0
"""With `request_zero_power_in_idle`, a longer pause never ends. [simulated s]"""

IDLE = ("Unplugged", "Disabled", "Unknown")
"""States without a session. While one of them lasts, `session_info` is published only once."""


class FakeEverest(MqttFakeCharger):
    """A fake charger that behaves like one with EVerest.

    Args:
        setup: The device's setup; its name is the name of the EVSE manager's module. Options:
            `beat`
            (interval between two datasets [real s]), `clock_off` (how far its clock is ahead [s]),
            `latches` (`false` for a charger that does not answer `get`, like the release
            2026.02.1), `errors` (`false` for a charger without the module that publishes errors),
            `request_zero_power_in_idle` (`true` for a charger whose pauses never end) and `phases`
            (1 or 3 for a charger that follows limits of the current, too).

    Raises:
        FakeOptionError: There is an unknown option.
    """

    def __init__(self, setup: FakeSetup) -> None:
        super().__init__(
            setup, "clock_off", "latches", "errors", "request_zero_power_in_idle", "phases"
        )
        self._phases = int(setup.options.get("phases", "0"))
        self._clock_off_us = round(float(setup.options.get("clock_off", "0")) * US_PER_S)
        self._latches = setup.options.get("latches", "true") == "true"
        self._reports_errors = setup.options.get("errors", "true") == "true"
        self._stays_paused = setup.options.get("request_zero_power_in_idle") == "true"

        self._limit_w = setup.power_w
        self._timers: list[Timer] = []
        self._token = ""
        self._token_timer: Timer | None = None
        self._has_transaction = False
        self._is_start_used = False
        self._is_booting = False
        self._finds_cable = False  # whether its boot ends with the next beat
        self._has_stored_transaction = False
        self._paused_at_s = math.inf
        self._prepares_until_s = -math.inf
        self._is_finished = False
        self._is_paused = False
        self._fault = ""
        self._sessions = 0
        self._began_us = 0
        self._booted_us = self.now_us()
        self._published_state = ""
        self._latched: dict[str, object] = {}

        self.checks = 0
        """Number of communication checks received."""
        self.costs: list[dict[str, Any]] = []
        """Costs received for the charger's display."""
        self.stop_reasons: list[str] = []
        """Reasons of transactions stopped from outside."""

        self._events: list[dict[str, Any]] = []
        self._error_events: list[tuple[str, dict[str, Any]]] = []
        self.controls["card"] = Control("card [TOKEN]", self._tap_card)
        self._update_simulation()

    def module(self, kind: str) -> str:
        """Return the prefix of a module's topics."""
        name = self._setup.name if kind == "evse_manager_consumer" else kind
        return f"everest_api/1/{kind}/{name}"

    def now_us(self) -> int:
        """Return the time of the charger's own clock. [µs since 1970]"""
        return self._setup.clock.now_us() + self._clock_off_us

    async def run(self) -> None:
        """Run until cancelled."""
        commands = ("+", "+/get")
        topics = [f"{self.module(kind)}/m2e/{command}" for kind in MODULES for command in commands]
        await run_until_first_done(
            self.link.stay_connected(topics, announce=self._announce, handle=self._handle_message),
            self.link.publish_every(self._beat, every_s=self._beat_s),
        )

    async def _announce(self) -> None:
        await self.link.publish("everest_api/ready_beacon", b"{}")
        await self._publish_heartbeats()
        if self._is_booting:
            await self._finish_boot()
        await self.publish_now()
        self._setup.tell(
            f"EVerest, {self._setup.power_w} W, at mqtt://{self.link.place}: topics"
            f" everest_api/1/... (driver everest, evse_manager = {self._setup.name!r})"
        )

    async def _finish_boot(self) -> None:
        """End the transaction that was stored before a power cut, and look for the cable."""
        if self._has_stored_transaction:
            self._has_stored_transaction = False
            finished = {"meter_value": self._dataset(), "reason": "PowerLoss"}
            self._add_event("TransactionFinished", transaction_finished=finished)
            await self._publish("session_event", self._events.pop())
            await self._publish("session_info", self._session_info() | {"state": "Finished"})
        self._finds_cable = True

    async def _beat(self) -> None:
        if self._finds_cable:
            self._finds_cable = False
            self._is_booting = False
        await self.publish_now()

    async def _publish_heartbeats(self) -> None:
        for kind in MODULES:
            await self.link.publish(f"{self.module(kind)}/e2m/heartbeat", str(self._heartbeat))

    @property
    def _heartbeat(self) -> int:
        return int((self.now_us() - self._booted_us) / US_PER_S / self._beat_s)

    async def publish_now(self) -> None:
        """Publish events, the state if a session requires it, and the meter.

        Raises:
            FakeOfflineError: There is no connection.
        """
        async with self._publish_lock:
            self._update_simulation()
            await self._publish_heartbeats()
            while self._events:
                await self._publish("session_event", self._events[0])
                self._events.pop(0)

            while self._error_events:
                name, error = self._error_events[0]
                topic = f"{self.module('error_history_consumer')}/e2m/{name}"
                await self.link.publish(topic, msgspec.json.encode(error))
                self._error_events.pop(0)

            state = self._state()
            if state not in IDLE or state != self._published_state:
                self._published_state = state
                await self._publish("session_info", self._session_info())
            await self._publish("powermeter", self._dataset())

    async def _publish(self, name: str, value: object) -> None:
        self._latched[name] = value
        topic = f"{self.module('evse_manager_consumer')}/e2m/{name}"
        await self.link.publish(topic, msgspec.json.encode(value))

    def _dataset(self) -> dict[str, Any]:
        return {
            "timestamp": _format_timestamp(self.now_us()),
            "energy_Wh_import": {"total": round(self.outlet.energy_wh, 3)},
            "power_W": {"total": self.outlet.power_w},
        }

    def _session_info(self) -> dict[str, Any]:
        start = {"session_start_time": _format_timestamp(self._began_us)} if self._began_us else {}
        return {
            "state": self._state(),
            "charged_energy_wh": int(self.outlet.session_wh),
            "discharged_energy_wh": 0,
            "latest_total_w": self.outlet.power_w,
            "session_duration_s": 0,
            "timestamp": _format_timestamp(self.now_us()),
            **start,
        }

    def _state(self) -> str:
        """Return the state of the EVSE."""
        if not self._sees_cable:
            return "Preparing" if self._token else "Unplugged"
        if self._is_finished:
            return "Finished"
        if not self._has_transaction:
            return "AuthRequired"
        if self._is_paused or not self.outlet.is_closed:
            return "ChargingPausedEVSE"
        if self.outlet.power_w:
            self._prepares_until_s = -math.inf
            return "Charging"
        is_early = self._setup.clock.story_s() < self._prepares_until_s
        return "Preparing" if is_early else "ChargingPausedEV"

    @property
    def _sees_cable(self) -> bool:
        return self.outlet.is_plugged and not self._is_booting

    def _update_simulation(self) -> None:
        """Update the simulation after a command or an event."""
        has_cable = self._sees_cable
        if has_cable and not self._was_plugged and not self._token:
            self._begin_session()
        if self._was_plugged and not has_cable:
            self._end_transaction("EVDisconnected")
            self._is_start_used = False
            self._is_finished = False
            self._add_event("SessionFinished")
        self._was_plugged = has_cable

        self._update_faults()
        if has_cable and self._token and not (self._has_transaction or self._is_start_used):
            self._has_transaction = True
            self._prepares_until_s = self._setup.clock.story_s() + WAKES_S
            tag = {"id_token": {"value": self._token}}
            started = {"id_tag": tag, "meter_value": self._dataset()}
            self._add_event("TransactionStarted", transaction_started=started)
        self._switch()

    def _switch(self) -> None:
        now_s = self._setup.clock.story_s()
        is_stuck = self._stays_paused and now_s > self._paused_at_s + STAYS_PAUSED_S
        has_power = self._limit_w >= LEAST_W and not (self._is_paused or is_stuck)
        is_on = self._has_transaction and has_power
        is_pause = self._has_transaction and not has_power
        self._paused_at_s = min(self._paused_at_s, now_s) if is_pause else math.inf
        self.outlet.limit(self._limit_w)
        self.outlet.switch(on=is_on)

    def _begin_session(self) -> None:
        self._sessions += 1
        self._began_us = self.now_us()
        self._add_event("SessionStarted")

    def _update_faults(self) -> None:
        """Raise and clear errors; one before the transaction uses up the cable's start."""
        fault = self.outlet.fault
        before = self._fault
        self._fault = fault
        if before and before != fault:
            self._error_events.append(("error_cleared", self._error_document(before)))
        if fault and before != fault:
            self._error_events.append(("error_raised", self._error_document(fault)))
        if fault and self._sees_cable and not self._has_transaction:
            self._is_start_used = True

    def _error_document(self, fault: str) -> dict[str, Any]:
        return {
            "type": "evse_manager/Inoperative",
            "description": fault.rpartition("/")[2],
            "message": fault if "/" in fault else f"evse_board_support/{fault}",
            "severity": "High",
            "origin": {"module_id": "evse_manager", "implementation_id": "evse"},
            "timestamp": _format_timestamp(self.now_us()),
            "uuid": f"error-{fault}",
            "state": "Active" if self._fault == fault else "ClearedByModule",
        }

    def _add_event(self, kind: str, **more: object) -> None:
        event = {"uuid": f"session-{self._sessions}", "event": kind}
        self._events.append(event | {"timestamp": _format_timestamp(self.now_us())} | more)

    def _end_transaction(self, reason: str) -> None:
        """End the transaction; the same car cannot start another one."""
        if self._has_transaction:
            self._is_finished = True
            self._is_start_used = True
            finished = {"meter_value": self._dataset(), "reason": reason}
            self._add_event("ChargingFinished")
            self._add_event("TransactionFinished", transaction_finished=finished)
        self._token = ""
        self._has_transaction = False
        self._is_paused = False

    async def _handle_message(self, topic: str, payload: bytes) -> None:
        """Handle a message, and answer it if requested."""
        command = topic.partition("/m2e/")[2]
        if command == "communication_check":
            self.checks += 1
            return
        try:
            message = msgspec.json.decode(payload)
        except msgspec.DecodeError:
            return
        if not isinstance(message, dict):
            return

        reply_to = message.get("headers", {}).get("replyTo")
        if command.endswith("/get") or command == "active_errors":
            await self._answer_question(command, reply_to)
            return

        answer = self._run_command(command, message)
        self._update_simulation()
        if reply_to:
            await self.link.publish(reply_to, b"true" if answer else b"false")
        await self.publish_now()

    async def _answer_question(self, command: str, reply_to: str) -> None:
        """Answer a question; ignore one that this charger does not know."""
        if command == "active_errors":
            if self._reports_errors:
                errors = [self._error_document(self._fault)] if self._fault else []
                await self.link.publish(reply_to, msgspec.json.encode({"errors": errors}))
        elif self._latches:
            latched = self._latched.get(command.removesuffix("/get"))
            await self.link.publish(reply_to, msgspec.json.encode(latched))

    def _run_command(self, command: str, message: dict[str, Any]) -> bool:
        """Run a command; return whether it succeeded."""
        is_running = self._has_transaction
        if command == "provided_token":
            return self._authorize(message)
        if command == "set_external_limits":
            self._apply_schedule(message.get("schedule_import", []))
            return True
        if command == "session_cost":
            self.costs.append(message)
            return True
        if command in ("pause_charging", "resume_charging"):
            self._is_paused = is_running and command == "pause_charging"
            return is_running
        if command == "stop_transaction":
            reason = str(message.get("payload", {}).get("reason", ""))
            self.stop_reasons.append(reason)
            if is_running:
                self._end_transaction(reason)
            return is_running
        return False

    def _authorize(self, message: Mapping[str, Any]) -> bool:
        """Store a token for the next transaction. Return False if a real charger would refuse it.

        It refuses a token during a transaction or a fault, and if the same car has already had a
        transaction.
        """
        if self._token or self._is_finished or self.outlet.fault:
            return False
        self._token = str(message["id_token"]["value"])
        if self._token_timer is not None:
            self._token_timer.cancel()
        if not self._sees_cable:
            self._begin_session()
            self._token_timer = self.outlet.after(TOKEN_S, self._expire_token)
        self._add_event("Authorized")
        return True

    def _expire_token(self) -> None:
        """End a session whose car has not come."""
        if not self._sees_cable and self._token:
            self._token = ""
            self._add_event("Deauthorized")
            self._add_event("SessionFinished")

    def _apply_schedule(self, entries: Sequence[Mapping[str, Any]]) -> None:
        """Apply a schedule: the first entry now, and each later entry at its own time."""
        for timer in self._timers:
            timer.cancel()
        self._timers.clear()
        if not entries:
            self._enforce(self._setup.power_w)
        speed = self._setup.clock.speed
        for number, entry in enumerate(entries):
            limits = entry["limits_to_root"]
            power_w = int(limits["total_power_W"]["value"])
            if self._phases and (current := limits.get("ac_max_current_A")):
                power_w = min(power_w, round(current["value"] * VOLTAGE_V * self._phases))
            if number == 0:
                self._enforce(power_w)
                continue
            wait_us = _parse_timestamp(entry["timestamp"]) - self.now_us()
            wait_s = wait_us / US_PER_S * speed
            self._timers.append(self.outlet.after(wait_s, partial(self._enforce, power_w)))

    def _enforce(self, power_w: int) -> None:
        self._limit_w = power_w
        self._update_simulation()

    def _lose_memory(self) -> None:
        """Lose token, limits and session, as in a power cut."""
        self.outlet.pass_time()
        self._has_stored_transaction = self._has_transaction
        self._token = ""
        self._published_state = ""
        self._has_transaction = False
        self._is_paused = False
        self._is_finished = False
        self._is_start_used = False
        self._was_plugged = False
        self._is_booting = True
        self._finds_cable = False
        self._booted_us = self.now_us()
        self._began_us = 0
        self._latched.clear()
        self._events.clear()
        self._error_events.clear()
        self._apply_schedule([])

    async def _tap_card(self, words: Sequence[str]) -> None:
        """Start a transaction with the owner's card, or end the running one."""
        if len(words) > 1:
            raise FakeOptionError(
                f"a card has only one id, not {' '.join(words)!r}: type it without spaces"
            )
        if self._has_transaction:
            self._end_transaction("Local")
        else:
            self._authorize({"id_token": {"value": words[0] if words else "CARD"}})
        self._update_simulation()


def _format_timestamp(at_us: int) -> str:
    at = EPOCH + dt.timedelta(microseconds=at_us)
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _parse_timestamp(timestamp: str) -> int:
    return (dt.datetime.fromisoformat(timestamp) - EPOCH) // dt.timedelta(microseconds=1)
