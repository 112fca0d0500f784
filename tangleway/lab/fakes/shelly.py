"""A fake Shelly relay of the second generation, with RPC over MQTT, notifications and a last will.

It follows the pages `Switch`, `Input`, `Notifications` and `Mqtt` of Shelly's Gen2 API (version
0.14 and the current one). Calls arrive on `<prefix>/rpc`. The answer with the same id is sent on
`<src>/rpc`. A power cut deletes the timers, but not the configuration; `initial_state` then
determines the contact. `toggle_after` switches the contact back after a time. Then `auto_on` or
`auto_off`, if set, switches it once more.

It starts with the factory's settings: the relay is off, follows its input (`in_mode`), and takes
the input's state after a power cut (`initial_state`).
"""

import contextlib
from collections.abc import Callable
from typing import Any

import msgspec

from ledger_core.units import US_PER_S
from tangleway.lab.fakes.broker_connection import BrokerConnection
from tangleway.lab.fakes.device import Control, FakeSetup
from tangleway.lab.fakes.errors import FakeOfflineError
from tangleway.lab.fakes.gate_controls import (
    chosen_option,
    contact_control,
    gate_controls,
    print_moves,
    relay_control,
)
from tangleway.lab.fakes.gate_physics import NEVER_S, GatePhysics
from tangleway.runtime import run_until_first_done

TICK_S = 0.05
"""How often the firmware checks its timers. [real s]"""


# Error codes of Shelly's RPC.
NO_HANDLER = 404
BAD_ARGUMENT = -103

INITIAL_STATES = ("off", "on", "match_input")
"""The values of `initial_state` that the fake knows."""

INPUT_MODES = ("follow", "flip", "detached")
"""The values of `in_mode` that the fake knows."""

Params = dict[str, Any]
"""Parameters of a call, or its result."""


class RpcError(Exception):
    """The error that answers a call; only used inside this module.

    Args:
        code: Shelly's error code.
        text: The message.
    """

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


class FakeShelly:
    """A fake Shelly Plus 1.

    Args:
        setup: The device's setup. Options: `initial_state` and `in_mode` (as in the device),
            `barriers` (the wiring: `entry`, or `exit`, the default with `initial_state=on`),
            `again_s` (delay before it reconnects [real s]).

    Raises:
        FakeOptionError: There is an unknown option, or a wrong value.
    """

    def __init__(self, setup: FakeSetup) -> None:
        setup.check_options("initial_state", "in_mode", "barriers", "again_s")
        self._setup = setup
        state = chosen_option(setup, "initial_state", INITIAL_STATES, default="match_input")
        usual = "exit" if state == "on" else "entry"
        wiring = chosen_option(setup, "barriers", ("entry", "exit"), default=usual)

        self._config: Params = {
            "id": 0,
            "name": None,
            "in_mode": chosen_option(setup, "in_mode", INPUT_MODES, default="follow"),
            "initial_state": state,
            "auto_on": False,
            "auto_on_delay": 60.0,
            "auto_off": False,
            "auto_off_delay": 60.0,
        }

        self._source = "init"
        self._timer_s = 0.0
        self._published_on = state == "on"

        self.gate = GatePhysics(setup.clock, opens_when=wiring == "entry")
        """The relay's contact, and the barrier that it controls."""
        self.gate.switch(on=state == "on")
        self.link = BrokerConnection(setup)
        """The connection to the broker."""
        self.controls: dict[str, Control] = {
            **gate_controls(self.gate, link=self.link.allow, wake=self._restore_state),
            **contact_control(self._turn_contact),
            **relay_control(self._switch_by_hand),
        }

        self._is_input_closed = False
        self._methods: dict[str, Callable[[Params], Params]] = {
            "Switch.Set": self._set_switch,
            "Switch.Toggle": lambda params: self._set_switch({**params, "on": not self.gate.is_on}),
            "Switch.GetStatus": lambda _: self._status(),
            "Switch.GetConfig": lambda _: dict(self._config),
            "Switch.SetConfig": self._set_config,
            "Input.GetStatus": lambda _: {"id": 0, "state": self._is_input_closed},
            "Shelly.GetDeviceInfo": lambda _: self._device_info(),
        }

    async def run(self) -> None:
        """Run until cancelled."""
        name = self._setup.name
        topics = [f"{name}/rpc", f"{name}/command", f"{name}/command/+", "shellies/command"]
        will = (f"{name}/online", b"false")
        await run_until_first_done(
            self.link.stay_connected(
                topics, will=will, announce=self._announce, handle=self._handle_message
            ),
            self._report_timer_changes(),
        )

    async def _report_timer_changes(self) -> None:
        """Publish a notification when the timer has switched the contact."""
        while True:
            await self._setup.clock.sleep(TICK_S)
            print_moves((self.gate,), self._setup.tell, name=self._setup.name)
            if self.gate.is_on != self._published_on:
                self._source = "timer"
                self._begin_auto_timer()
                await self._publish_status()

    async def _announce(self) -> None:
        """Publish the messages that the device sends whenever it connects."""
        name = self._setup.name
        await self.link.publish(f"{name}/online", "true", qos=1, retain=True)
        await self._publish_status()
        self._setup.tell(
            f"Shelly relay {name!r} at mqtt://{self.link.place}: topics {name}/..."
            f" (driver shelly, prefix = {name!r})"
        )

    async def _handle_message(self, topic: str, payload: bytes) -> None:
        """Handle a message, and answer it."""
        if not self.gate.has_power:
            return
        if topic == f"{self._setup.name}/rpc":
            await self._answer(_as_json_object(payload))
        elif topic.endswith("/command/switch:0"):
            await self._run_command(payload.decode(errors="replace"))

    async def _run_command(self, text: str) -> None:
        """Run a command from the plain control topic."""
        if text in ("on", "off", "toggle"):
            on = not self.gate.is_on if text == "toggle" else text == "on"
            self._set_switch({"id": 0, "on": on}, source="MQTT")
            await self._publish_status()

    async def _answer(self, call: Params) -> None:
        """Answer a call on the topic that its `src` names; without `src` there is no answer."""
        source = call.get("src")
        call_id = call.get("id")
        frame: Params = {"id": call_id, "src": self._setup.name, "dst": source}
        was_on = self.gate.is_on
        try:
            frame["result"] = self._run_call(call)
        except RpcError as error:
            frame["error"] = {"code": error.code, "message": str(error)}
        if isinstance(source, str) and source and call_id is not None:
            with contextlib.suppress(FakeOfflineError):
                await self.link.publish(f"{source}/rpc", _encode_json(frame), qos=1)
        if self.gate.is_on != was_on:
            await self._publish_status()

    def _run_call(self, call: Params) -> Params:
        method = call.get("method")
        params = call.get("params")
        work = self._methods.get(str(method))
        if work is None:
            raise RpcError(NO_HANDLER, f"No handler for {method}")
        params = params if isinstance(params, dict) else {}
        if str(method).startswith(("Switch.", "Input.")) and params.get("id") != 0:
            raise RpcError(BAD_ARGUMENT, "Argument 'id', value does not exist!")
        return work(params)

    def _set_switch(self, params: Params, *, source: str = "rpc") -> Params:
        on = params.get("on")
        timer_s = params.get("toggle_after", 0)
        if not isinstance(on, bool):
            raise RpcError(BAD_ARGUMENT, "Missing or bad argument 'on'!")
        if not isinstance(timer_s, int | float) or timer_s < 0:
            raise RpcError(BAD_ARGUMENT, "Invalid argument 'toggle_after'!")
        was_on = self.gate.is_on
        self._source = source
        self._timer_s = float(timer_s)
        self.gate.switch(on=on, flips_in_s=timer_s or NEVER_S)
        if not timer_s:
            self._begin_auto_timer()
        return {"was_on": was_on}

    def _begin_auto_timer(self) -> None:
        """Start the timer of `auto_off` if the contact is on, or of `auto_on` if it is off."""
        name = "auto_off" if self.gate.is_on else "auto_on"
        if self._config[name] and not self.gate.remaining_s:
            self._timer_s = float(self._config[f"{name}_delay"])
            self.gate.flip_in(self._timer_s)

    def _set_config(self, params: Params) -> Params:
        config = params.get("config")
        if not isinstance(config, dict) or not set(config) <= set(self._config):
            raise RpcError(BAD_ARGUMENT, "Invalid argument 'config'!")
        self._config.update(config)
        return {"restart_required": False}

    def _status(self) -> Params:
        status: Params = {"id": 0, "source": self._source, "output": self.gate.is_on}
        if left_s := self.gate.remaining_s:
            began_s = self._now_s - (self._timer_s - left_s)
            status |= {"timer_started_at": round(began_s, 2), "timer_duration": self._timer_s}
        return status | {"temperature": {"tC": 41.2, "tF": 106.2}}

    def _device_info(self) -> Params:
        name = self._setup.name
        return {"id": name, "model": "SNSW-001X16EU", "gen": 2, "app": "Plus1", "auth_en": False}

    def _restore_state(self) -> None:
        """Do what the firmware does when power returns."""
        self._source = "init"
        states = {"on": True, "match_input": self._is_input_closed}
        self.gate.switch(on=states.get(self._config["initial_state"], False))

    async def _switch_by_hand(self, on: bool, *, source: str = "WS_in") -> None:
        if self.gate.has_power:
            self._set_switch({"id": 0, "on": on}, source=source)
            await self._publish_status()

    async def _turn_contact(self, is_closed: bool) -> None:
        """Close or open the contact at the input, which may switch the relay."""
        has_changed = is_closed != self._is_input_closed
        self._is_input_closed = is_closed
        await self._publish_notification({"input:0": {"id": 0, "state": is_closed}})
        on = {"follow": is_closed, "flip": not self.gate.is_on}.get(self._config["in_mode"])
        if has_changed and on is not None:
            await self._switch_by_hand(on, source="switch")

    async def _publish_status(self) -> None:
        """Publish the relay's status."""
        self._published_on = self.gate.is_on
        status = self._status()
        await self._publish_notification(
            {"switch:0": {key: status[key] for key in ("id", "source", "output")}}
        )
        with contextlib.suppress(FakeOfflineError):
            await self.link.publish(f"{self._setup.name}/status/switch:0", _encode_json(status))

    async def _publish_notification(self, changed: Params) -> None:
        """Publish a notification with the changes."""
        name = self._setup.name
        event = {
            "src": name,
            "dst": f"{name}/events",
            "method": "NotifyStatus",
            "params": {"ts": round(self._now_s, 2), **changed},
        }
        with contextlib.suppress(FakeOfflineError):
            await self.link.publish(f"{name}/events/rpc", _encode_json(event))

    @property
    def _now_s(self) -> float:
        return self._setup.clock.now_us() / US_PER_S


def _as_json_object(payload: bytes) -> Params:
    """Return a payload as a JSON object, an empty one if it is not valid."""
    try:
        value = msgspec.json.decode(payload)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def _encode_json(value: object) -> bytes:
    return msgspec.json.encode(value)
