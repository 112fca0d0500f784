"""Calls third-party code: devices with `DeviceCallQueue`, decisions with `call_or_default`."""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import TypeVar

import structlog
from structlog.typing import FilteringBoundLogger

from ledger_core import RefusedError, TanglewayError
from tangleway.negotiation import (
    Explanation,
)
from tangleway.runtime.clock import Clock
from tangleway.runtime.errors import (
    DeliveryOverError,
    DeviceFailedError,
)
from tangleway.runtime.tasks import cancel_or_abandon, is_foreign_cancellation

DEVICE_S = 20.0
"""Time limit for a call on a device. Drivers should have shorter limits of their own. [real s]"""


DEVICE_ERRORS = (DeviceFailedError, DeliveryOverError)
"""The errors that a call through `DeviceCallQueue` can raise. It raises no others."""


HAS_INSTANT_DEVICES = ContextVar("has_instant_devices", default=False)
"""Whether this agent's devices are simulated and answer at once, so calls need no time limit."""


_ResultT = TypeVar("_ResultT")


_DefaultT = TypeVar("_DefaultT")


class DeviceCallQueue:
    """Makes the device calls of one dialogue one after the other.

    So a late "continue" never overtakes an "end", however slow a device is. Drivers are written by
    others: they may raise any error, never answer, ignore a cancellation or be cancelled from
    within. All of these become one known error, so callers need to handle no other.

    Args:
        clock: Real time.
        log: Logs errors in a driver, with their traceback.
        within_s: Time limit for a call. [real s]
    """

    def __init__(
        self, clock: Clock, log: FilteringBoundLogger | None = None, *, within_s: float = DEVICE_S
    ) -> None:
        self._clock = clock
        self._log = log or structlog.get_logger()
        self._within_s = within_s
        self._lock = asyncio.Lock()

    async def call(self, work: Callable[[], Awaitable[_ResultT]]) -> _ResultT:
        """Make a call when the earlier ones are done, and return its result.

        Args:
            work: Makes the call.

        Raises:
            DeviceFailedError: The device failed, or took too long.
            DeliveryOverError: The device works, but the delivery has ended, for example because the
                car is gone.
        """
        async with self._lock:
            if HAS_INSTANT_DEVICES.get():
                return await self._call_device(work)
            call = asyncio.create_task(self._call_device(work))
            try:
                async with self._clock.timeout(self._within_s):
                    await asyncio.wait({call})
                    return call.result()
            except TimeoutError as error:
                reason = f"it did not answer within {self._within_s:g} s"
                raise DeviceFailedError(reason) from error
            finally:
                if not call.done():
                    await cancel_or_abandon(call)
                elif not call.cancelled():
                    call.exception()  # Otherwise asyncio logs it, if the caller was cancelled.

    async def _call_device(self, work: Callable[[], Awaitable[_ResultT]]) -> _ResultT:
        """Call a device and return its answer.

        Errors that are not in `DEVICE_ERRORS` are converted to a `DeviceFailedError`.
        """
        try:
            return await work()
        except DEVICE_ERRORS:
            raise
        except (OSError, TanglewayError) as error:
            says_why = getattr(error, "says_why", isinstance(error, RefusedError))
            reason = Explanation.of(error) if str(error) else repr(error)
            raise DeviceFailedError(reason, says_why=says_why) from error
        except asyncio.CancelledError as error:
            if not is_foreign_cancellation():
                raise
            raise DeviceFailedError("its driver has cancelled the call", says_why=True) from error
        except (Exception, SystemExit) as error:
            self._log.error("a driver raised an unexpected error", exc_info=True)
            reason = f"its driver has failed: {error!r}"
            raise DeviceFailedError(reason, says_why=True) from error


def call_or_default(
    decide: Callable[[], _ResultT], *, otherwise: _DefaultT, log: FilteringBoundLogger, what: str
) -> _ResultT | _DefaultT:
    """Return a seller backend's decision, or the default if the backend fails.

    Args:
        decide: Asks the seller backend.
        log: Logs the error, with its traceback.
        what: The decision's name, for the log.
    """
    try:
        return decide()
    except Exception:
        log.exception("a seller's function raised an unexpected error", what=what)
        return otherwise
