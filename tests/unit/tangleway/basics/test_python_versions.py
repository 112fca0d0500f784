import asyncio
import contextlib
from types import SimpleNamespace

import pytest

from tangleway.basics.python_versions import shielded
from tangleway.runtime import SystemClock
from tangleway.runtime.ledger.port import LinkedLedger


class Wrapper:
    def __init__(self, **members):
        self._inner = SimpleNamespace(**members)

    def __getattr__(self, name):
        return getattr(self._inner, name)


def test_delegating_wrapper_satisfies_a_protocol_if_its_target_does():
    assert isinstance(Wrapper(trouble=""), LinkedLedger)
    assert not isinstance(Wrapper(), LinkedLedger)


async def test_shielded_work_outlives_a_timeout_and_its_handled_error_is_not_logged():
    loop, reported = asyncio.get_running_loop(), []
    loop.set_exception_handler(lambda _, context: reported.append(context))
    work = loop.create_future()
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await shielded(work)

    loop.call_soon(work.set_exception, ValueError("late"))
    with pytest.raises(ValueError, match="late"):
        await shielded(work)
    assert not reported


@pytest.mark.parametrize("is_cancelled_again", [False, True])
async def test_a_timeout_does_not_end_the_cleanup_of_a_cancelled_task(is_cancelled_again):
    cleaned = []

    async def work():
        try:
            task.cancel()
            await asyncio.Future()
        finally:
            with contextlib.suppress(TimeoutError):
                async with SystemClock().timeout(0):
                    if is_cancelled_again:
                        task.cancel()
                    await asyncio.Future()
            cleaned.append(True)

    task = asyncio.create_task(work())
    await asyncio.wait({task})
    assert task.cancelled()
    assert bool(cleaned) is not is_cancelled_again
