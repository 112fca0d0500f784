"""A crowd's new calls leave a seller time for a running sale, and only for that."""

from unittest.mock import AsyncMock, Mock

import pytest

from tangleway.runtime.sessions import waiting_frames
from tangleway.runtime.sessions.waiting_frames import SALE_STEP_S, WaitingFrames
from tests.patience import beside, until


@pytest.mark.parametrize(("is_selling", "rests"), [(True, 15), (False, 0)])
async def test_calls_yield_to_a_sale_for_a_limited_time(monkeypatch, is_selling, rests):
    """Each call takes a sixteenth of that time."""
    clock, process = Mock(sleep=AsyncMock()), AsyncMock()
    monkeypatch.setattr(
        waiting_frames, "physics_s", lambda _: process.call_count * SALE_STEP_S / 16
    )
    waiting = WaitingFrames(clock)
    for number in range(100):
        waiting.put(b"%d" % number, b"a call")

    if is_selling:
        waiting.note_sale()
    async with beside(waiting.serve(process)):
        await until(lambda: process.call_count == 100, "all calls")

    assert clock.sleep.call_count == rests
