"""A fake go-e charger: API v2 over MQTT, a retained topic for each key, and a car's physics.

Built from the maker's list of keys, goecharger/go-eCharger-API-v2 at b4d7f85
(`API_KEYS_FIRMWARE/apikeys-en.md`, `mqtt-en.md`), and from statements of its developers and users
there; the firmware itself is closed. Details that matter:

- Keys are published when they change, and `rbt` periodically; a key is written through `<key>/set`
  and answered on `<key>/result`. A current above `ama` is refused: 16 A for the model of 11 kW.
- `modelStatus` gives the reason why power flows or not. The order is: access, force on, force off,
  energy limit.
- Unplugging the cable ends the transaction (`trx`) and resets the force state to neutral; a
  transaction without a car ends after a minute (issue 117). `acs`, `lmo` and `dwo` are settings,
  and keep their values.
- `car` and `err` are null at an internal error.

The keys that control charging:

- `frc`: force state (0 neutral, 1 off, 2 on).
- `acs`: access control (1: charging needs a transaction); `trx`: the transaction, or null.
- `amp`: requested current; `mca` and `ama`: its minimum and maximum. [A]
- `psm`: phase switching (1: one phase only).
- `dwo`: energy limit for one car, or null. [Wh]
"""

from collections.abc import Sequence
from typing import Any

import msgspec

from ledger_core.units import MS_PER_S
from tangleway.lab.fakes.device import Control, FakeSetup
from tangleway.lab.fakes.errors import FakeOptionError
from tangleway.lab.fakes.mqtt_charger import MqttFakeCharger
from tangleway.lab.fakes.outlet_physics import Timer
from tangleway.runtime import run_until_first_done

VOLTAGE_V = 230
LEAST_A = 6
MOST_A = 32

WRITABLE = {"frc": (0, 2), "amp": (LEAST_A, MOST_A), "acs": (0, 1), "psm": (0, 2), "lmo": (3, 5)}
"""Keys with whole numbers, and their ranges."""

NULLABLE = {"dwo": 10_000_000, "trx": 10}
"""Keys that may also be null, and their maximum."""

# Values of `modelStatus`.
NO_ACCESS = 2
FORCED_ON = 3
FORCED_OFF = 4
ENERGY_LIMIT = 6
DEFAULT = 15

TRANSACTION_S = 60.0
"""Time after which a transaction ends if no car comes. [simulated s]"""

SMALL_W = 11_040
"""Power of the model of 11 kW, which offers 16 A at most. [W]"""

INTERNAL = "internal error"
"""Name of a fault. While the charger has this fault, it does not report its state."""

GROUND_FAULT = 8
"""Value of `err` for RCCB or ground faults."""


class FakeGoe(MqttFakeCharger):
    """A fake go-e charger.

    Args:
        setup: The device's setup. Options: `beat` (interval between two `rbt` messages [real s]),
            `slash` (`true` for topics that start with a slash, as in older firmware), `mcr` (`true`
            for a device that ignores commands) and `phases` of the car's cable.

    Raises:
        FakeOptionError: There is an unknown option.
    """

    def __init__(self, setup: FakeSetup) -> None:
        super().__init__(setup, "slash", "mcr", "phases")
        slash = "/" if setup.options.get("slash") == "true" else ""
        self.topic = f"{slash}go-eCharger/{setup.name}"
        """Prefix of the charger's topics."""
        self._phases = int(setup.options.get("phases", "3"))
        is_small = setup.power_w <= SMALL_W * self._phases / 3
        self._keys: dict[str, Any] = {
            "frc": 0,
            "amp": 16,
            "acs": 0,
            "psm": 2,
            "lmo": 3,
            "dwo": None,
            "trx": None,
            "mcr": setup.options.get("mcr") == "true",
            "mca": LEAST_A,
            "ama": 16 if is_small else MOST_A,
            "var": 11 if is_small else 22,
        }
        self._booted_s = setup.clock.story_s()
        self._is_energy_limit_reached = False
        self._energy_timer: Timer | None = None
        self._expiry_timer: Timer | None = None
        """Ends a transaction if no car comes."""
        self._published: dict[str, bytes] = {}
        self.controls["app"] = Control("app on|off|neutral", self._use_app)
        self.controls["card"] = Control("card", self._tap_card)
        self._update_simulation()

    async def run(self) -> None:
        """Run until cancelled."""
        topics = [f"{self.topic}/+/set"]
        will = (f"{self.topic}/mcc", b"false")
        await run_until_first_done(
            self.link.stay_connected(
                topics, will=will, announce=self._announce, handle=self._handle_message
            ),
            self.link.publish_every(self.publish_changes, every_s=self._beat_s),
        )

    async def _announce(self) -> None:
        self._published.clear()
        await self.publish_changes()
        self._setup.tell(
            f"go-e {self._setup.name}, {self._setup.power_w} W, at mqtt://{self.link.place}: topics"
            f" {self.topic}/... (driver goe, serial = {self._setup.name!r})"
        )

    async def publish_changes(self) -> None:
        """Publish `rbt` and the keys that have changed.

        Raises:
            FakeOfflineError: There is no connection.
        """
        async with self._publish_lock:
            uptime = {"rbt": self.since_boot_ms}
            for key, value in (self._read_keys() | uptime).items():
                payload = msgspec.json.encode(value)
                if self._published.get(key) != payload or key == "rbt":
                    await self.link.publish(f"{self.topic}/{key}", payload, retain=True)
                    self._published[key] = payload

    @property
    def since_boot_ms(self) -> int:
        """Milliseconds since the start, published as `rbt`. [ms]"""
        return round((self._setup.clock.story_s() - self._booted_s) * MS_PER_S)

    def _read_keys(self) -> dict[str, Any]:
        """Return all keys but `rbt`."""
        power_w = self.outlet.power_w
        amps = round(power_w / VOLTAGE_V / self._active_phases(), 2)
        volts = [VOLTAGE_V] * 3
        phases = self._active_phases()
        currents = [amps if each < phases else 0 for each in range(3)]
        powers = [power_w // phases if each < phases else 0 for each in range(3)]
        return self._keys | {
            "mcc": True,
            "car": None if self.outlet.fault == INTERNAL else self._car_state(),
            "alw": self._model_status() in (FORCED_ON, DEFAULT),
            "err": self._error_code(),
            "modelStatus": self._model_status(),
            "eto": int(self.outlet.energy_wh),
            "wh": round(self.outlet.session_wh, 3),
            "nrg": [*volts, 0, *currents, *powers, 0, power_w, 0, 0, 0, 0],
            "fwv": "60.5",
        }

    def _error_code(self) -> int | None:
        if self.outlet.fault == INTERNAL:
            return None
        return GROUND_FAULT if self.outlet.fault else 0

    def _car_state(self) -> int:
        """Return `car`: 1 idle, 2 charging, 3 waiting for the car, 4 complete, 5 error."""
        if self.outlet.fault:
            return 5
        if not self.outlet.is_plugged:
            return 1
        return 2 if self.outlet.power_w else 4

    def _model_status(self) -> int:
        """Return the reason why power flows, or why none flows.

        If there are several reasons, this is the one that the firmware checks first.
        """
        if self._keys["acs"] == 1 and self._keys["trx"] is None:
            return NO_ACCESS
        if self._keys["frc"] == 2:
            return FORCED_ON
        if self._keys["frc"] == 1:
            return FORCED_OFF
        return ENERGY_LIMIT if self._is_energy_limit_reached else DEFAULT

    def _active_phases(self) -> int:
        return 1 if self._keys["psm"] == 1 else self._phases

    def _update_simulation(self) -> None:
        """Update the simulation after a command or an event."""
        if self._was_plugged and not self.outlet.is_plugged:
            self._keys |= {"trx": None, "frc": 0}  # unplugging ends both
        if not self._was_plugged and self.outlet.is_plugged:
            self._set_energy_limit()
        self._was_plugged = self.outlet.is_plugged
        self.outlet.limit(self._keys["amp"] * VOLTAGE_V * self._active_phases())
        self.outlet.switch(on=self._model_status() in (FORCED_ON, DEFAULT))

    def _set_energy_limit(self) -> None:
        """Stop charging once this car has received the energy in `dwo`."""
        if self._energy_timer is not None:
            self._energy_timer.cancel()
        self._energy_timer = None
        self._is_energy_limit_reached = False
        if self._keys["dwo"] is not None:
            left_wh = max(0.0, self._keys["dwo"] - self.outlet.session_wh)
            self._energy_timer = self.outlet.when_counted(left_wh, self._reach_energy_limit)

    def _reach_energy_limit(self) -> None:
        self._is_energy_limit_reached = True
        self._update_simulation()

    async def _handle_message(self, topic: str, payload: bytes) -> None:
        """Handle a message that sets a key, and answer it."""
        key = topic.removeprefix(f"{self.topic}/").removesuffix("/set")
        text = self._write(key, payload)
        await self.link.publish(f"{self.topic}/{key}/result", text)
        await self.publish_changes()

    def _write(self, key: str, payload: bytes) -> str:
        """Write a key; return the answer."""
        if self._keys["mcr"]:
            return "mqtt is readonly"
        try:
            value = msgspec.json.decode(payload)
        except msgspec.DecodeError:
            return f"invalid json: {payload.decode(errors='replace')}"

        if key in NULLABLE and value is not None and not _is_in_range(value, 0, NULLABLE[key]):
            return f"value must be null or a number {value}"
        if key in WRITABLE and not _is_in_range(value, *self._allowed_range(key)):
            return f"value out of range {value}"
        if key not in NULLABLE and key not in WRITABLE:
            return f"unknown or read only {key}"

        self._keys[key] = value
        if key == "dwo":
            self._set_energy_limit()
        if key == "trx":
            self._schedule_expiry()

        self._update_simulation()
        return "success"

    def _allowed_range(self, key: str) -> tuple[int, int]:
        lowest, highest = WRITABLE[key]
        return lowest, min(highest, self._keys["ama"]) if key == "amp" else highest

    def _schedule_expiry(self) -> None:
        """End a transaction if no car comes."""
        if self._expiry_timer is not None:
            self._expiry_timer.cancel()
        self._expiry_timer = self.outlet.after(TRANSACTION_S, self._expire_transaction)

    def _expire_transaction(self) -> None:
        if not self.outlet.is_plugged:
            self._keys["trx"] = None
            self._update_simulation()

    async def _use_app(self, words: Sequence[str]) -> None:
        """Do what the owner can do in the app: force charging on or off, or end this."""
        states = {"neutral": 0, "off": 1, "on": 2}
        if len(words) != 1 or words[0] not in states:
            raise FakeOptionError(
                f"the app has no setting {' '.join(words)!r}: type on, off or neutral"
            )
        self._keys["frc"] = states[words[0]]
        self._update_simulation()

    async def _tap_card(self, _words: Sequence[str]) -> None:
        """Start a transaction with the owner's card."""
        self._keys["trx"] = 1
        self._schedule_expiry()
        self._update_simulation()

    def _lose_memory(self) -> None:
        """Delete the setting `frc` and the transaction, and restart the uptime `rbt` at 0."""
        self._keys |= {"frc": 0, "trx": None}
        self._booted_s = self._setup.clock.story_s()


def _is_in_range(value: object, low: int, high: int) -> bool:
    """Return whether a value is a whole number within these limits."""
    return isinstance(value, int) and not isinstance(value, bool) and low <= value <= high
