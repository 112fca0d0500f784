"""A fake evcc: its MQTT interface, its control loop, and the physics of one wallbox with a car.

Built from evcc's own source at b29b49e30 (`server/mqtt.go`, `core/site.go`, `core/loadpoint*.go`).
A *loadpoint* is a wallbox. Values are retained plain text, and are set through `<key>/set`. These
habits matter to a seller:

- Each interval reads the power of all loadpoints, and gives one of them its *turn*. Only in its
  turn are a loadpoint's meter and cable read and its settings applied. A changed `mode` or
  `limitEnergy` causes an extra turn; a changed `maxCurrent` does not.
- A wallbox with a fault ends its turn after the meter's values. No message reports it.
- A setting that is refused, or has that value already, gets no answer.
- evcc sets the loadpoint's default mode when a car leaves and when it starts, and a known car's own
  mode when it recognises that car.
- It erases all its topics when it stops and starts. The wallbox goes on meanwhile, but the
  car's energy then counts from 0 again.
"""

import contextlib
from collections.abc import Sequence

from ledger_core.units import US_PER_S, WH_PER_KWH
from tangleway.lab.fakes.device import Control, FakeSetup
from tangleway.lab.fakes.errors import FakeOfflineError, FakeOptionError
from tangleway.lab.fakes.mqtt_charger import MqttFakeCharger
from tangleway.runtime import run_until_first_done

VOLTAGE_V = 230

UPDATED_EVERY_S = 1.0
"""The topic `updated` comes before a value, but not more often than this. [real s]"""

MODES = ("off", "pv", "minpv", "smart", "now")

OPTIONS = {
    "total": "true",  # false: the wallbox has no meter
    "start_kwh": "100",  # the meter's reading at the start; evcc does not publish 0
    "loadpoints": "1",  # the others are idle, but take their turns
    "loadpoint": "1",  # the one with the simulated wallbox
    "phases": "3",
    "default_mode": "",
    "min_current": "6",  # [A]
    "sun_a": "0",  # the current that solar power allows in the modes pv, minpv and smart [A]
    "car_known_after": "0",  # the turn after plugging in that recognises the car; 0 means never
    "car_mode": "",
    "car_min_current": "0",  # [A]
    "car_percent": "0",  # the known car's charge; 0 if evcc has no access to it
    "restart_s": "10",  # how long evcc is gone when it restarts [real s]
}
"""The options, with their defaults."""


def encode(number: float) -> str:
    """Return a number as evcc publishes it: with up to three decimals."""
    return f"{number:.3f}".rstrip("0").rstrip(".")


class FakeEvcc(MqttFakeCharger):
    """A fake evcc.

    Args:
        setup: The device's setup; its name is the root of its topics. Options: `beat` (its interval
            [real s]), and those in `OPTIONS`.

    Raises:
        FakeOptionError: An option is unknown, or has a wrong value.
    """

    def __init__(self, setup: FakeSetup) -> None:
        super().__init__(setup, *OPTIONS)
        self._options = OPTIONS | dict(setup.options)
        self._check_values()
        self._root = setup.name
        self.topic = f"{setup.name}/loadpoints/{self._options['loadpoint']}"
        """Prefix of the loadpoint's topics."""
        self.settings = {
            "mode": self._options["default_mode"] or "pv",
            "minCurrent": self._options["min_current"],
            "maxCurrent": "16",
            "limitEnergy": "0",
        }
        """The loadpoint's settings, which evcc saves in its database."""
        self.controls["reboot"] = Control("reboot", self._restart)
        self.controls["crash"] = Control("crash", self._crash)

        self._published: set[str] = set()
        self._back_at_s: float | None = None  # when a stopped evcc starts again
        self._is_starting = True
        self._lose_memory()

    def _check_values(self) -> None:
        for name, default in OPTIONS.items():
            value = self._options[name]
            if name.endswith("mode") and value not in ("", *MODES):
                raise FakeOptionError(f"{name} is {value!r}: choose one of {', '.join(MODES)}")
            if default.isdigit() and not value.replace(".", "", 1).isdecimal():
                raise FakeOptionError(f"{name} is {value!r}: give a number")
        if not 1 <= self._option("loadpoint") <= self._option("loadpoints"):
            raise FakeOptionError("there is no such loadpoint: raise the option loadpoints")

    def _option(self, name: str) -> float:
        return float(self._options[name])

    def _lose_memory(self) -> None:
        """Reset the state that evcc does not save, as its start does."""
        self._intervals = 0
        self._updated_s = 0.0
        self._turns_with_car: int | None = None  # None while evcc has not seen a car
        self._session_start_wh = self.outlet.energy_wh
        self._offered_a = 0.0
        self._was_unplugged = False
        self._is_turn_requested = False

    def _update_simulation(self) -> None:
        """Remember an unplugging: evcc sees it in the next turn, by the wallbox's timer."""
        self._was_unplugged |= not self.outlet.is_plugged

    # Starting and stopping

    async def run(self) -> None:
        """Run until cancelled."""
        await run_until_first_done(
            self.link.stay_connected(
                [f"{self.topic}/+/set"],
                announce=self._announce,
                handle=self._handle_message,
                will=(f"{self._root}/status", b"offline"),
            ),
            self.link.publish_every(self._run_interval, every_s=self._beat_s),
        )

    async def _announce(self) -> None:
        await self.link.publish(f"{self._root}/status", "online", retain=True)
        if self._is_starting:
            await self._start()
        self._setup.tell(
            f"evcc, {self._setup.power_w} W, at mqtt://{self.link.place}: topics {self.topic}/..."
            f" (driver evcc, topic = {self._root!r})"
        )

    async def _start(self) -> None:
        await self._erase_topics()
        self._lose_memory()
        self.settings["mode"] = self._options["default_mode"] or self.settings["mode"]

        await self._publish_topic(f"{self._root}/loadpoints", self._options["loadpoints"])
        await self._publish_topic(f"{self._root}/site/interval", str(int(self._beat_s)))
        await self._publish(**self.settings, phasesActive=self._options["phases"], vehicleName="")
        if self.outlet.is_closed:
            await self._offer(self._min_a)
        self._is_starting = False
        await self._run_interval()

    async def _restart(self, _words: Sequence[str]) -> None:
        """Stop in good order, as for an update, and start again."""
        self._is_starting = True
        with contextlib.suppress(FakeOfflineError):
            await self._erase_topics()
        await self._crash(())

    async def _crash(self, _words: Sequence[str]) -> None:
        """Stop abruptly, so that the topics stay, and start again."""
        self._is_starting = True
        self._back_at_s = self._now_s + self._option("restart_s")
        self.link.allow(False)

    async def _erase_topics(self) -> None:
        for topic in sorted(self._published):
            await self.link.publish(topic, "", retain=True)
        self._published.clear()

    @property
    def _now_s(self) -> float:
        return self._setup.clock.now_us() / US_PER_S

    # The control loop

    async def _run_interval(self) -> None:
        """Read all powers, and give the next loadpoint its turn."""
        if self._back_at_s is not None and self._now_s >= self._back_at_s:
            self._back_at_s = None
            self.link.allow(True)
        if self._is_starting:
            return

        number = self._intervals % int(self._option("loadpoints")) + 1
        self._intervals += 1
        if number == self._option("loadpoint"):
            self._is_turn_requested = True
            await self._take_requested_turns()
        else:
            await self._publish(chargePower=encode(self.outlet.power_w))

    async def _take_requested_turns(self) -> None:
        async with self._publish_lock:
            while self._is_turn_requested:
                self._is_turn_requested = False
                await self._take_turn()

    async def _take_turn(self) -> None:
        """Read meter and cable, in this order, and then control the wallbox (`Update` in evcc)."""
        session_wh = self.outlet.energy_wh - self._session_start_wh
        await self._publish(**self._meter_values(session_wh))
        await self._publish_effective_currents()
        if self.outlet.fault:
            return

        is_plugged = self.outlet.is_plugged
        is_charging = self.outlet.power_w > 0
        has_left, self._was_unplugged = self._was_unplugged or not is_plugged, False
        if has_left and self._turns_with_car is not None:
            await self._end_session()
        if is_plugged and self._turns_with_car is None:
            self._turns_with_car = 0
            self._session_start_wh = self.outlet.energy_wh
            session_wh = 0
            await self._publish(sessionEnergy="0", chargedEnergy="0")
        await self._publish(connected=str(is_plugged).lower(), charging=str(is_charging).lower())

        if self._turns_with_car is not None:
            self._turns_with_car += 1
            if self._turns_with_car == self._option("car_known_after"):
                await self._recognise_car()
        await self._publish(
            vehicleSoc=self._options["car_percent"] if self._is_car_known else "0",
            enabled=str(self.outlet.is_closed).lower(),
        )
        await self._publish(mode=self.settings["mode"])
        await self._offer(self._target_a(session_wh))

    def _meter_values(self, session_wh: float) -> dict[str, str]:
        """Return the measurements with which a turn begins, in the order of their messages."""
        total_kwh = self._option("start_kwh") + self.outlet.energy_wh / WH_PER_KWH
        has_total = self._options["total"] != "false" and total_kwh > 0
        return {
            "chargePower": encode(self.outlet.power_w),
            "offeredCurrent": encode(self._offered_a),
            "sessionEnergy": encode(session_wh),
            "chargedEnergy": encode(session_wh),
            **({"chargeTotalImport": encode(total_kwh)} if has_total else {}),
        }

    async def _end_session(self) -> None:
        self._turns_with_car = None
        await self._set("mode", self._options["default_mode"] or self.settings["mode"])
        await self._publish(vehicleName="")
        await self._publish_effective_currents()
        await self._set("limitEnergy", "0")

    async def _recognise_car(self) -> None:
        await self._publish(vehicleName="db:1")
        await self._set("mode", self._options["car_mode"] or self.settings["mode"])
        await self._publish_effective_currents()

    @property
    def _is_car_known(self) -> bool:
        return 0 < self._option("car_known_after") <= (self._turns_with_car or 0)

    @property
    def _min_a(self) -> float:
        car_min_a = self._option("car_min_current") if self._is_car_known else 0
        return max(float(self.settings["minCurrent"]), car_min_a)

    def _target_a(self, session_wh: float) -> float:
        """Return the current that the mode and the limit of energy ask for. [A]"""
        mode = self.settings["mode"]
        max_a = float(self.settings["maxCurrent"])
        limit_wh = float(self.settings["limitEnergy"]) * WH_PER_KWH
        plans_by_percent = self._is_car_known and self._option("car_percent") > 0
        is_limit_reached = 0 < limit_wh <= session_wh and not plans_by_percent
        if self._turns_with_car is None or mode == "off" or is_limit_reached:
            return 0
        if mode == "now":
            return max_a
        return min(max_a, max(self._option("sun_a"), self._min_a if mode == "minpv" else 0))

    async def _offer(self, current_a: float) -> None:
        """Set the wallbox's current, and switch it on or off (`setLimit` in evcc)."""
        if self._min_a > float(self.settings["maxCurrent"]):
            return  # "invalid config": evcc leaves everything as it is, and does not even stop

        is_on = current_a >= self._min_a
        self._offered_a = int(current_a) if is_on else 0
        if is_on:
            self.outlet.limit(int(self._offered_a * VOLTAGE_V * self._option("phases")))
        # `is_closed` is about the contactor: closed means that the power is on.
        if is_on != self.outlet.is_closed:
            self.outlet.switch(on=is_on)
            await self._publish(enabled=str(is_on).lower())
        await self._publish(offeredCurrent=encode(self._offered_a))

    # Messages

    async def _handle_message(self, topic: str, payload: bytes) -> None:
        key = topic.split("/")[-2]
        value = payload.decode(errors="replace")
        if not value or key not in self.settings or self._is_starting:
            return

        if key != "mode":
            value = self._accepted_number(key, value)
        if value and (key != "mode" or value in MODES):
            await self._set(key, value)
        await self.link.publish(topic, "", retain=True)
        await self._take_requested_turns()

    def _accepted_number(self, key: str, value: str) -> str:
        """Return a number as evcc publishes it, or an empty text if evcc refuses it."""
        try:
            number = float(value)
        except ValueError:
            return ""
        is_too_low = key == "maxCurrent" and number < float(self.settings["minCurrent"])
        is_too_high = key == "minCurrent" and number > float(self.settings["maxCurrent"])
        return "" if is_too_low or is_too_high else encode(number)

    async def _set(self, key: str, value: str) -> None:
        if value != self.settings[key]:
            self.settings[key] = value
            self._is_turn_requested |= key in ("mode", "limitEnergy")
            await self._publish(**{key: value})

    async def _publish_effective_currents(self) -> None:
        await self._publish(
            effectiveMinCurrent=encode(self._min_a), effectiveMaxCurrent=self.settings["maxCurrent"]
        )

    async def _publish(self, **values: str) -> None:
        """Publish values of the loadpoint. Without a broker they are lost, and evcc goes on."""
        with contextlib.suppress(FakeOfflineError):
            if self._now_s - self._updated_s >= min(UPDATED_EVERY_S, self._beat_s / 2):
                self._updated_s = self._now_s
                await self._publish_topic(f"{self._root}/updated", str(int(self._now_s)))
            for key, value in values.items():
                await self._publish_topic(f"{self.topic}/{key}", value)

    async def _publish_topic(self, topic: str, value: str) -> None:
        self._published.add(topic)
        await self.link.publish(topic, value, retain=True)
