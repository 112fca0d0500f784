"""A loop detector whose contact is wired to an input of a Shelly or a Tasmota.

The device publishes the contact's changes, and is also polled. So the state is known after a
restart of either side, and a device without power counts as unknown rather than as "no car".

With the factory's settings, an input switches its relay, which would open the barrier for any car.
That setting is reported, but never changed: somebody may have wired an emergency switch there.
"""

import asyncio
import contextlib
from abc import abstractmethod
from typing import Annotated, Any, ClassVar

import msgspec

from parking_agent.drivers.health import UNANSWERED_MAX
from parking_agent.drivers.push_sensor import PushSensor
from parking_agent.drivers.sensing import SensorSetup
from parking_agent.drivers.shelly import ShellyAddress
from parking_agent.drivers.tasmota import TasmotaAddress
from tangleway.devices import DeviceMessage, fields_of
from tangleway.devices.relay_inputs import RelayInput, ShellyInput, TasmotaInput
from tangleway.runtime import (
    DeviceUnansweredError,
    DriverSilentError,
    LinkDownError,
    driver_options,
)

POLL_INTERVAL_S = 3.0
"""How often the input and its settings are read. [real s]"""

ANSWER_S = 4.0
"""Time limit for an answer. [real s]"""

INVERTED_MODES = frozenset({2, 4, 6, 10, 12, 14, 16})
"""The values of SwitchMode with which a contact that is closed to ground reads ON (`SwitchState` in
Tasmota's `support_switch_v4.ino`)."""

REPORTING_MODES = frozenset({15, 16})
"""The values of SwitchMode with which an input only publishes its changes."""


class RelayLoop(PushSensor):
    """A loop detector at a relay's input.

    Args:
        will: Topic and payload of the device's last will.
        is_inverted: Whether the contact opens for a vehicle.
    """

    shared_options: ClassVar[tuple[str, ...]] = ()
    """The options that default to those of the barrier, if its driver has the same name."""

    def __init__(
        self,
        setup: SensorSetup,
        contact: RelayInput,
        *,
        broker: str,
        will: tuple[str, bytes],
        is_inverted: bool,
    ) -> None:
        super().__init__(setup, broker=broker, topic=contact.topics[-1], valid_for_s=0)
        self._contact = contact
        self._will = will
        self._is_inverted = is_inverted
        self._failure = ""
        """Why the state is unknown; empty if it is known."""
        self._failed_polls = 0
        self._should_poll = asyncio.Event()
        self.switches_relay = ""
        """A sentence that names the setting if the input switches its relay; otherwise empty."""
        for topic in contact.topics[:-1]:
            self.link.listen(topic, self._handle_message)
        self.link.listen(will[0], self._handle_last_will)
        self.link.greet = self._poll_soon

    async def open(self) -> None:
        """Connect and read the input; a device that is offline is retried in the background."""
        await super().open()
        self._should_poll.clear()
        self._failed_polls = UNANSWERED_MAX  # There is no earlier value to go by.
        try:
            await self._poll()
        except BaseException:
            await self.close()
            raise
        self._watching = asyncio.create_task(self._keep_polling())

    async def vehicle_present(self) -> bool:
        """Return whether a vehicle is present.

        Raises:
            DriverSilentError: The device is offline, or does not report the input.
        """
        if self._failure:
            raise DriverSilentError(self._failure)
        return await super().vehicle_present()

    @property
    def trouble(self) -> str:
        """A problem that needs attention, as a sentence; empty if there is none."""
        return self._failure or self.switches_relay or super().trouble

    @abstractmethod
    async def _read_input(self) -> None:
        """Update `switches_relay`, and request the state, which `_handle_message` then stores.

        Raises:
            DriverSilentError: The answer has no state.
        """

    def _is_closed(self, message: DeviceMessage) -> bool | None:
        """Return whether the contact is closed; None if the message does not say."""
        return self._contact.is_on(message)

    def _handle_message(self, message: DeviceMessage) -> None:
        is_closed = None if message.is_retained else self._is_closed(message)
        if is_closed is None:
            return
        self._presence.forget()  # Messages come in order, even if this machine's clock is set back.
        value = "contact closed" if is_closed else "contact open"
        self._process_value(message, value, is_present=is_closed != self._is_inverted, sent_us=None)
        if self._failure:
            self._log.info("a vehicle sensor sends again", gate=self._gate)
        self._failure = ""
        self._failed_polls = 0

    def _handle_last_will(self, message: DeviceMessage) -> None:
        if message.is_retained:
            return
        if message.payload == self._will[1]:
            self._fail(
                f"gate {self._gate!r}: the device of its vehicle sensor is offline, says the"
                f" broker ({self._will[0]}): check its power and network"
            )
        else:
            self._should_poll.set()

    async def _poll_soon(self) -> None:
        self._should_poll.set()

    async def _keep_polling(self) -> None:
        while True:
            with contextlib.suppress(TimeoutError):
                async with self._clock.timeout(POLL_INTERVAL_S):
                    await self._should_poll.wait()
            self._should_poll.clear()
            await self._poll()

    async def _poll(self) -> None:
        try:
            await self._read_input()
        except (DeviceUnansweredError, LinkDownError, DriverSilentError) as error:
            self._failed_polls += 1
            if self._failed_polls >= UNANSWERED_MAX:
                self._fail(f"gate {self._gate!r}: its vehicle sensor does not work: {error}")

    def _fail(self, reason: str) -> None:
        if not self._failure:
            self._log.warning("a vehicle sensor is silent", gate=self._gate, reason=reason)
        self._failure = reason
        self.news.set()

    def let_through(self, seconds: float) -> None:
        """Record an opening, unless the sensor could not have detected its car."""
        if not self._failure:
            super().let_through(seconds)


class ShellyLoopOptions(ShellyAddress, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of a loop at a Shelly's input.

    If the barrier's driver is `shelly`, then `broker` and `prefix` default to the barrier's.
    """

    input: Annotated[int, msgspec.Meta(ge=0, le=199)] = 0
    """The number of the input."""
    inverted: bool = False
    """Whether the contact opens for a vehicle, instead of closing."""


class ShellyLoop(RelayLoop):
    """A loop detector at an input of a Shelly.

    Args:
        setup: The sensor's setup; its options are `ShellyLoopOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    shared_options = ShellyAddress.__struct_fields__

    def __init__(self, setup: SensorSetup) -> None:
        options = driver_options(setup.options, ShellyLoopOptions, driver="shelly")
        self._options = options
        self._source = f"tangleway/{setup.gate}-loop-{setup.random.getrandbits(48):012x}"
        super().__init__(
            setup,
            ShellyInput(options.prefix, options.input, source=self._source),
            broker=options.broker,
            will=(f"{options.prefix}/online", b"false"),
            is_inverted=options.inverted,
        )
        self._call_id = 0

    async def _read_input(self) -> None:
        number = self._options.input
        if mode := await self._switching_mode():
            self.switches_relay = (
                f"gate {self._gate!r}: the loop at input {number} of {self._options.prefix!r}"
                f" switches its relay, because in_mode is {mode!r}: set in_mode to detached on the"
                " device's web page"
            )
        else:
            self.switches_relay = ""
        if not isinstance((await self._call("Input.GetStatus", number)).get("state"), bool):
            raise DriverSilentError(
                f"{self._options.prefix!r} reports no state of input {number}: check the option"
                " `input`, and that the input is enabled and has the type Switch"
            )

    async def _switching_mode(self) -> str:
        """Return the `in_mode` with which the input switches a relay; empty if it does not."""
        number = self._options.input
        for switch in dict.fromkeys((number, 0)):  # A single relay can have several inputs.
            config = await self._call("Switch.GetConfig", switch)
            mode = config.get("in_mode", "detached")
            if config.get("input_id", switch) == number and mode != "detached":
                return str(mode)
        return ""

    async def _call(self, method: str, component: int) -> dict[str, Any]:
        """Return the result of a call; empty if the device has no such component."""
        self._call_id += 1
        call_id = self._call_id
        call = {"id": call_id, "src": self._source, "method": method, "params": {"id": component}}

        def fits(message: DeviceMessage) -> bool:
            is_answer = message.topic == f"{self._source}/rpc"
            return is_answer and fields_of(message.payload).get("id") == call_id

        topic = f"{self._options.prefix}/rpc"
        answer = await self.link.ask(topic, msgspec.json.encode(call), fits, timeout_s=ANSWER_S)
        result = fields_of(answer.payload).get("result")
        return result if isinstance(result, dict) else {}


class TasmotaLoopOptions(TasmotaAddress, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of a loop at a Tasmota's switch input.

    If the barrier's driver is `tasmota`, then `broker`, `topic` and `full_topic` default to the
    barrier's.
    """

    switch: Annotated[int, msgspec.Meta(ge=1, le=28)] = 1
    """The number of the switch."""
    inverted: bool = False
    """Whether the input is low while the loop is free, instead of while there is a vehicle."""


class TasmotaLoop(RelayLoop):
    """A loop detector at a switch input of a Tasmota. Its contact closes to ground.

    Args:
        setup: The sensor's setup; its options are `TasmotaLoopOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    shared_options = TasmotaAddress.__struct_fields__

    def __init__(self, setup: SensorSetup) -> None:
        options = driver_options(setup.options, TasmotaLoopOptions, driver="tasmota")
        super().__init__(
            setup,
            TasmotaInput(options.topic_for, options.switch),
            broker=options.broker,
            will=(options.topic_for("tele", "LWT"), b"Offline"),
            is_inverted=options.inverted,
        )
        self._options = options
        self._mode_name = f"SwitchMode{options.switch}"
        self._mode: int | None = None
        self.link.listen(options.topic_for("stat", "+"), self._handle_result)

    def _handle_result(self, message: DeviceMessage) -> None:
        """Store the mode. With SetOption114, a change comes without the state, so poll for it."""
        fields = {} if message.is_retained else fields_of(message.payload)
        if isinstance(mode := fields.get(self._mode_name), int):
            self._mode = mode
        if f"Switch{self._options.switch}" in fields:
            self._should_poll.set()

    def _is_closed(self, message: DeviceMessage) -> bool | None:
        is_on = self._contact.is_on(message)
        if is_on is None or self._mode is None:
            return None
        return is_on == (self._mode in INVERTED_MODES)

    async def _read_input(self) -> None:
        name = self._mode_name
        await self._query(name)
        if self._mode in REPORTING_MODES or await self._query("SetOption114") == "ON":
            self.switches_relay = ""
        else:
            self.switches_relay = (
                f"gate {self._gate!r}: the loop at the input of {self._options.topic!r} switches"
                f" its relay, because {name} is {self._mode}: send the command `{name} 16` to the"
                " device"
            )

        def fits(message: DeviceMessage) -> bool:
            return message.topic == self._contact.topics[0] and not message.is_retained

        answer = await self.link.ask(*self._contact.request, fits, timeout_s=ANSWER_S)
        if self._is_closed(answer) is None:
            raise DriverSilentError(
                f"{self._options.topic!r} reports no Switch{self._options.switch}: set the input's"
                " GPIO to Switch, and leave SwitchText and StateText at their defaults"
            )

    async def _query(self, setting: str) -> object:
        """Return a setting of the device; None if its firmware does not know it."""

        def fits(message: DeviceMessage) -> bool:
            fields = fields_of(message.payload)
            return not message.is_retained and (setting in fields or "Command" in fields)

        topic = self._options.topic_for("cmnd", setting)
        answer = await self.link.ask(topic, "", fits, timeout_s=ANSWER_S)
        return fields_of(answer.payload).get(setting)
