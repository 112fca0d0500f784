"""Tools of the standard library, with the same behaviour on every supported Python."""

import sys
import typing
from collections.abc import AsyncIterator, Awaitable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import TypeVar

__all__ = ["runtime_checkable", "shielded", "time_limit"]

_ResultT = TypeVar("_ResultT")


async def shielded(work: Awaitable[_ResultT]) -> _ResultT:
    """Wait for work that continues if the caller is cancelled.

    Since Python 3.14, `asyncio.shield` reports a later error of that work as unhandled, even if
    another caller handles it. That prints a traceback, and ends a simulation.
    """
    import asyncio  # Some users of this module start faster without it.

    future = asyncio.ensure_future(work)
    try:
        if not future.done():
            await asyncio.wait({future})
    finally:
        if future.done() and not future.cancelled():
            future.exception()  # It may have failed just as the caller was cancelled.
    return future.result()


def time_limit(seconds: float | None) -> AbstractAsyncContextManager[object]:
    """Return `asyncio.timeout` in a form that also works while a cancelled task cleans up.

    Before Python 3.11.3, which includes Debian 12, it raises `CancelledError` there instead of
    `TimeoutError`. A device that does not answer would then make the task skip its other clean-up.
    """
    import asyncio

    if sys.hexversion < 0x030B0300 and (task := asyncio.current_task()) and task.cancelling():
        return _limit_during_cleanup(seconds)
    return asyncio.timeout(seconds)


@asynccontextmanager
async def _limit_during_cleanup(seconds: float | None) -> AsyncIterator[None]:
    import asyncio

    task = asyncio.current_task()
    limit = asyncio.timeout(seconds)
    assert task is not None
    requests = task.cancelling()
    try:
        async with limit:
            yield
    except asyncio.CancelledError as error:
        if limit.expired() and task.cancelling() <= requests:
            raise TimeoutError from error
        raise


if sys.version_info < (3, 12):
    from typing import runtime_checkable
else:

    class _ForwardedProtocolType(type(typing.Protocol)):
        def __instancecheck__(cls, instance: object) -> bool:
            return super().__instancecheck__(instance) or (
                cls._is_protocol
                and hasattr(type(instance), "__getattr__")
                and all(_has_member(instance, cls, name) for name in cls.__protocol_attrs__)
            )

    def _has_member(instance: object, protocol: type, name: str) -> bool:
        if callable(getattr(protocol, name, None)):
            return getattr(instance, name, None) is not None
        return hasattr(instance, name)

    def runtime_checkable(protocol: type) -> type:
        """Let `isinstance` check a protocol, including members that `__getattr__` forwards.

        Since Python 3.12, it ignores those. A user's wrapper around a driver would then silently
        lose the driver's optional abilities, such as its limits for an outage.
        """
        protocol.__class__ = _ForwardedProtocolType
        return typing.runtime_checkable(protocol)
