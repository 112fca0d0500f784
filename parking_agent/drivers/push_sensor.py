"""The common part of all vehicle sensors that send messages through a broker.

A subclass defines the sensor's topic, and reads its messages in `_handle_message`, which passes
them to `_process_value` or `_process_sign_of_life`. A *retained* message is one that the broker has
kept for new listeners, so it may be of any age.

Real sensors have faults: they stop sending, send late, or have wrong clocks. A gateway's clock may
be half an hour ahead, or a device may start in the year 1980. A new message with an impossible time
is treated as sent now; unusable messages are ignored and logged once. After a value that cannot be
read, it is unknown whether a vehicle is present.

A sensor is also compared with its gate. If it detects none of the cars for which the gate opens, it
probably points in a wrong direction. If many vehicles arrive at a gate that never opens, they may
be passing an open barrier.
"""

import asyncio
import contextlib
from abc import ABC, abstractmethod

import msgspec

from ledger_core.units import S_PER_HOUR, US_PER_S
from parking_agent.drivers.broker_device import BrokerDevice
from parking_agent.drivers.contract import PULSE_S_MAX
from parking_agent.drivers.device_calls import CONNECT_S
from parking_agent.drivers.sensing import AHEAD_S_MAX, SensorSetup, VehiclePresence
from tangleway.devices import DeviceMessage, value_at
from tangleway.devices.payloads import values_at
from tangleway.runtime import LinkDownError

LATE_S_MAX = 604_800
"""Maximum age of a message. No network stores messages for more than a week, so the time in an
older message must be wrong. [s]"""

MONITOR_INTERVAL_S = 60.0
"""Interval for checking whether a sensor still sends. [s]"""

MISSED_MAX = 3
"""The number of consecutive missed cars at which a sensor is reported: radio loses some messages,
but rarely three."""

UNADMITTED_VEHICLES_MAX = 10
"""The number of vehicles in a row without an opening at which the gate is reported. A few are
normal: some turn back at a full car park."""

VALUE_LENGTH_MAX = 300
"""How much of a message is logged: enough to recognise it. [bytes]"""


SHOWN_LENGTH_MAX = 40
"""How much of a sensor's value is shown in a site's status. [characters]"""

MEANINGS = {True: "a vehicle", False: "no vehicle", None: "unknown"}

UNKNOWN_VALUE = "its value is unknown: check `path`, `present` and `absent`"


def has_path(document: object, path: str) -> bool:
    """Return whether a message is about the value at a path, rather than about something else.

    Only a JSON object without that field is about something else, such as the battery.
    """
    if not isinstance(document, dict) or list(values_at(document, path)):
        return True
    parent = value_at(document, path.rpartition(".")[0])
    return parent is not None and not isinstance(parent, dict)


class PushSensor(BrokerDevice, ABC):
    """A vehicle sensor that sends messages without being asked.

    Args:
        valid_for_s: How long a message is valid; 0 means until the next one arrives. [s]
    """

    def __init__(self, setup: SensorSetup, *, broker: str, topic: str, valid_for_s: float) -> None:
        super().__init__(setup, broker=broker)
        self._topic = topic
        self._valid_for_s = valid_for_s
        self._presence = VehiclePresence(setup.gate, valid_for_s=valid_for_s)
        self._was_present: bool | None = None
        self._last_message_us = 0
        self._value_text = ""  # the latest value, as JSON
        self._missed_cars = 0
        self._unadmitted_vehicles = 0
        self._contradiction = ""
        self._logged: set[str] = set()
        self.news = asyncio.Event()
        """Set by each message that is stored; its reader clears it."""
        self.link.listen(topic, self._handle_message)

    async def open(self) -> None:
        """Start to listen; a broker that is offline is retried forever in the background."""
        await self.link.__aenter__()
        self._is_entered = True
        # Silence is measured from the start of listening.
        self._last_message_us = self._clock.now_us()
        if self._valid_for_s:
            self._watching = asyncio.create_task(self._monitor())
        try:
            with contextlib.suppress(LinkDownError):
                await self.link.wait_up(CONNECT_S)
        except BaseException:
            await self.close()
            raise

    async def vehicle_present(self) -> bool:
        """Return whether a vehicle is present.

        Raises:
            DriverSilentError: The sensor has not sent anything yet, or its last message is too old.
        """
        return self._presence.tell(self._clock.now_us())

    @property
    def trouble(self) -> str:
        """A problem that needs attention, as a sentence; empty if there is none."""
        return self._silence_problem or self._value_problem or self._contradiction

    @property
    def last_value(self) -> str:
        """The latest value as the sensor has sent it, and what it was taken for."""
        if not self._value_text:
            return "nothing yet"
        return f"{self._value_text}, taken for {MEANINGS[self._was_present]}"

    @property
    def _value_problem(self) -> str:
        if not self._value_text or self._was_present is not None:
            return ""
        return (
            f"gate {self._gate!r}: its vehicle sensor ({self._topic}) has sent {self._value_text},"
            f" but {UNKNOWN_VALUE}"
        )

    def let_through(self, seconds: float) -> None:
        """Record that the gate was opened for a car. The sensor should have detected this car.

        Args:
            seconds: The opening time. `PULSE_S_MAX` means that an operator holds the gate open, for
                example during a fire, so there may be no car. [simulated s]
        """
        self._unadmitted_vehicles = 0
        if self._silence_problem or self._value_problem or seconds >= PULSE_S_MAX:
            return
        self._missed_cars = 0 if self._was_present else self._missed_cars + 1
        self._compare_with_openings()

    @property
    def _silence_problem(self) -> str:
        """An error message if the sensor has sent nothing for too long; otherwise empty."""
        silent_s = (self._clock.now_us() - self._last_message_us) / US_PER_S
        if not self._valid_for_s or silent_s <= self._valid_for_s:
            return ""
        silent = f"{silent_s:.0f} s" if silent_s < S_PER_HOUR else f"{silent_s / S_PER_HOUR:.0f} h"
        return (
            f"gate {self._gate!r}: its vehicle sensor ({self._topic}) has sent nothing for"
            f" {silent}: check its power and connection. Cars that pay can still pass"
        )

    async def _monitor(self) -> None:
        """Log once when the sensor has gone silent, and once when it sends again."""
        was_silent = False
        while True:
            await self._clock.sleep(min(MONITOR_INTERVAL_S, self._valid_for_s))
            silence = self._silence_problem
            if silence and not was_silent:
                self._log.warning("a vehicle sensor is silent", gate=self._gate, reason=silence)
            elif was_silent and not silence:
                self._log.info("a vehicle sensor sends again", gate=self._gate)
            was_silent = bool(silence)

    def _process_value(
        self, message: DeviceMessage, value: object, *, is_present: bool | None, sent_us: int | None
    ) -> None:
        """Process a message with a value.

        Args:
            is_present: Whether a vehicle is present; None if the value cannot be read.
            sent_us: The time by the sensor's own clock; None if unknown. [µs since 1970]
        """
        if is_present is None:
            self._log_ignored(message, UNKNOWN_VALUE)
        if not self._store(message, is_present, sent_us=sent_us):
            return

        self._value_text = msgspec.json.encode(value).decode()[:SHOWN_LENGTH_MAX]
        if is_present and not self._was_present:
            self._missed_cars = 0
            self._unadmitted_vehicles += 1
        self._was_present = is_present
        self._compare_with_openings()

    def _process_sign_of_life(self, message: DeviceMessage, *, sent_us: int | None) -> None:
        """Process a message without a value: it confirms the last detection, if there was one."""
        if self._value_text:
            self._store(message, self._was_present, sent_us=sent_us)
        else:
            self._checked_time_us(message, sent_us)

    def _store(
        self, message: DeviceMessage, is_present: bool | None, *, sent_us: int | None
    ) -> bool:
        """Store a detection; return False if its message is too old, or of unknown age."""
        sent_us = self._checked_time_us(message, sent_us)
        if sent_us is None:
            return False
        is_newest = self._presence.note(is_present, said_us=sent_us, now_us=self._clock.now_us())
        if is_newest:
            self.news.set()
        else:
            self._log_ignored(message, "it is older than the last one")
        return is_newest

    def _checked_time_us(self, message: DeviceMessage, sent_us: int | None) -> int | None:
        """Record that the sensor works; return its message's time, or None if it is unusable."""
        now_us = self._clock.now_us()
        if sent_us is None or not -LATE_S_MAX <= (sent_us - now_us) / US_PER_S <= AHEAD_S_MAX:
            if message.is_retained:
                self._log_ignored(message, "the broker had retained it, so its age is unknown")
                return None
            if sent_us is not None:
                self._log_once(
                    "a vehicle sensor's clock is wrong; using the time of arrival",
                    kind="clock",
                    reason=f"it is wrong by {(sent_us - now_us) / US_PER_S:.0f} s",
                    value=message.payload,
                )
            sent_us = now_us

        # Even a message that comes too late shows that the sensor works.
        arrived_us = sent_us if message.is_retained else now_us
        self._last_message_us = max(self._last_message_us, arrived_us)
        if not message.is_retained and 0 < self._valid_for_s < (now_us - sent_us) / US_PER_S:
            self._log_ignored(message, "it arrived too late: check `valid_for_s`")
            return None
        return sent_us

    def _compare_with_openings(self) -> None:
        """Compare the sensor with the gate's openings, and log a contradiction once."""
        text = ""
        if self._missed_cars >= MISSED_MAX:
            text = (
                f"gate {self._gate!r} has opened for {self._missed_cars} cars in a row, and its"
                f" vehicle sensor ({self._topic}) has detected 0 of them: check its position,"
                " and `present` and `absent`"
            )
        elif self._unadmitted_vehicles >= UNADMITTED_VEHICLES_MAX:
            text = (
                f"gate {self._gate!r}: its vehicle sensor ({self._topic}) has detected"
                f" {self._unadmitted_vehicles} vehicles in a row, and the gate has opened for 0 of"
                " them: check whether the barrier stays open, or cars cannot pay"
            )

        if not text:
            self._contradiction = ""
        elif not self._contradiction:
            self._contradiction = text
            self._log.warning(
                "a vehicle sensor's detections do not fit its gate's openings", reason=text
            )

    def _log_ignored(self, message: DeviceMessage, reason: str) -> None:
        """Log once why a message of the sensor is ignored."""
        self._log_once(
            "ignoring a message of a vehicle sensor",
            kind=reason,
            reason=reason,
            value=message.payload,
        )

    def _log_once(self, what: str, *, kind: str, reason: str, value: bytes) -> None:
        """Log what is wrong with a message. Each kind of problem is logged only once."""
        if kind in self._logged:
            return
        self._logged.add(kind)
        text = value[:VALUE_LENGTH_MAX].decode(errors="replace")
        self._log.warning(what, gate=self._gate, sensor=self._topic, value=text, reason=reason)

    @abstractmethod
    def _handle_message(self, message: DeviceMessage) -> None:
        """Process a message."""
