"""Records what passes a driver's interface: each command, each change of state and each error.

The methods are replaced on the driver's own object, so that it keeps its class and all other
members, by which the agent recognises its capabilities.
"""

import asyncio
import contextlib
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from enum import Enum
from typing import Any

from ledger_core.units import US_PER_S
from tangleway.runtime.traces.files import TraceKind
from tangleway.runtime.traces.recorder import DeviceTrace
from tangleway.settings.passwords import HIDDEN

REPEAT_INTERVAL_US = 60 * US_PER_S
"""A renewed limit and a meter's value are recorded once in this time. [µs]"""

UNANSWERED_US = US_PER_S
"""A call that is cancelled after this time is recorded as unanswered. [µs]"""

Method = Callable[..., Awaitable[object]]
Describe = Callable[[Any], str]


@dataclass(frozen=True, kw_only=True)
class TracedMethods:
    """The methods of one kind of driver. Those that a driver lacks are ignored."""

    commands: Iterable[str]
    renewals: Iterable[str] = ()
    """Commands that the agent repeats with the same first argument."""
    states: Mapping[str, Describe]
    """Queries, each with the function that describes its result."""
    measurements: Mapping[str, Describe] | None = None
    """Queries whose result changes all the time."""
    prefix: str = ""
    """Stands before each call, if two drivers share a trace."""


@dataclass
class DriverCall:
    """A call of a driver."""

    device: Mapping[str, str]
    """The device as a field of log lines, such as `{"outlet": "2"}`."""
    is_running: bool = True


CURRENT_CALL = ContextVar[DriverCall | None]("current_driver_call", default=None)
"""The call in which code runs, or in which its task was started."""


class CallTracer:
    """Records the calls of one driver.

    Args:
        device: The device as a field of log lines, such as `{"outlet": "2"}`.
        now_us: Returns the time. [µs since 1970]
    """

    def __init__(
        self, trace: DeviceTrace, *, device: Mapping[str, str], now_us: Callable[[], int]
    ) -> None:
        self._trace = trace
        self._device = device
        self._now_us = now_us
        self._recorded: dict[str, tuple[str, int]] = {}  # each method's last entry, and its time
        self._errors: dict[str, str] = {}  # of the methods whose last call has failed

    def attach(self, driver: object, methods: TracedMethods) -> None:
        """Record a driver's calls from now on."""
        recorders: dict[str, Callable[[str, str, object], None]] = {
            **dict.fromkeys(methods.commands, self._record_command),
            **dict.fromkeys(methods.renewals, self._record_renewal),
        }
        for name, describe in methods.states.items():
            recorders[name] = functools.partial(self._record_state, describe=describe)
        for name, describe in (methods.measurements or {}).items():
            recorders[name] = functools.partial(self._record_measurement, describe=describe)

        queries = {*methods.states, *(methods.measurements or {})}
        for name, record in recorders.items():
            if inspect.iscoroutinefunction(method := getattr(driver, name, None)):
                traced = self._traced(
                    methods.prefix + name, method, record=record, is_query=name in queries
                )
                with contextlib.suppress(AttributeError):  # Its class has slots, or is frozen.
                    setattr(driver, name, traced)

    def _traced(
        self,
        name: str,
        method: Method,
        *,
        record: Callable[[str, str, object], None],
        is_query: bool,
    ) -> Method:
        @functools.wraps(method)
        async def traced(*arguments: object, **options: object) -> object:
            outer = CURRENT_CALL.get()
            if outer is not None and outer.is_running and outer.device is self._device:
                return await method(*arguments, **options)  # The driver calls itself.

            call = DriverCall(self._device)
            began_us = self._now_us()
            text = f"{name}({', '.join(map(_argument_text, arguments))})"
            CURRENT_CALL.set(call)
            try:
                result = await method(*arguments, **options)
            except asyncio.CancelledError:
                if self._now_us() - began_us >= UNANSWERED_US:
                    self._record_error(name, text, error="no answer in time", is_query=is_query)
                raise
            except Exception as error:
                self._record_error(name, text, error=_error_text(error), is_query=is_query)
                raise
            finally:
                call.is_running = False
                CURRENT_CALL.set(outer)

            if self._errors.pop(name, None) is not None:
                self._recorded.pop(name, None)  # The next entry shows that it works again.
            with contextlib.suppress(AttributeError, TypeError, ValueError):
                record(name, text, result)  # The agent itself reports a result of the wrong type.
            return result

        return traced

    def _record_command(self, _name: str, call: str, _result: object) -> None:
        self._trace.add(TraceKind.COMMAND, call)

    def _record_renewal(self, name: str, call: str, _result: object) -> None:
        is_new = call != self._recorded.get(name, ("", 0))[0]
        if is_new or self._is_due(name):
            self._recorded[name] = call, self._now_us()
            self._trace.add(TraceKind.COMMAND, call, is_routine=True)

    def _record_state(self, name: str, _call: str, result: object, *, describe: Describe) -> None:
        text = describe(result)
        if text != self._recorded.get(name, ("", 0))[0]:
            self._recorded[name] = text, self._now_us()
            self._trace.add(TraceKind.STATE, text)

    def _record_measurement(
        self, name: str, _call: str, result: object, *, describe: Describe
    ) -> None:
        if self._is_due(name) and (text := describe(result)) != self._recorded.get(name, ("",))[0]:
            self._recorded[name] = text, self._now_us()
            self._trace.add(TraceKind.STATE, text, is_routine=True)

    def _record_error(self, name: str, call: str, *, error: str, is_query: bool) -> None:
        """Record an error, unless it only repeats what the last failed call has shown."""
        key = error if is_query else f"{call}: {error}"
        if key not in self._errors.values():
            self._trace.add(TraceKind.ERROR, f"{call}: {error}")
        self._errors[name] = key

    def _is_due(self, name: str) -> bool:
        recorded = self._recorded.get(name)
        return recorded is None or abs(self._now_us() - recorded[1]) >= REPEAT_INTERVAL_US


def _argument_text(argument: object) -> str:
    """Return an argument for the trace. A text is a session's token, which pays."""
    if isinstance(argument, Enum):
        return str(argument.value)
    if isinstance(argument, float):
        return f"{argument:g}"
    return str(argument) if isinstance(argument, int) else HIDDEN


def _error_text(error: Exception) -> str:
    text = str(error) or type(error).__name__
    cause = error.__cause__
    if cause is not None and str(cause) not in text and repr(cause) not in text:
        return f"{text} ({type(cause).__name__}: {cause})"
    return text
