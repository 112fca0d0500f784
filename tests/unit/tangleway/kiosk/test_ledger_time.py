"""A kiosk whose machine has a wrong clock goes by the ledger's."""

import time
from types import SimpleNamespace

import pytest
import structlog
from structlog.testing import capture_logs

from tangleway.kiosk.ledger_time import follow_ledger_time
from tangleway.runtime import SystemClock
from tests.support.patience import beside, until


@pytest.mark.parametrize("ahead_s", [-86_400, 90])
async def test_wrong_clock_is_corrected_to_ledger_time_with_a_warning(ahead_s: int) -> None:
    class Ledger:
        async def info(self) -> SimpleNamespace:
            return SimpleNamespace(at_us=time.time_ns() // 1_000 - ahead_s * 1_000_000)

    runtime = SimpleNamespace(clock=SystemClock(), ledger=Ledger(), log=structlog.get_logger())
    with capture_logs() as logs:
        async with beside(follow_ledger_time(runtime)):
            await until(lambda: logs, "the warning")
    assert "clock has been wrong" in logs[0]["event"]
    assert runtime.clock.now_us() == pytest.approx((await Ledger().info()).at_us, abs=10_000_000)


async def test_kiosk_warns_of_nothing_when_the_ledger_has_got_the_right_time_too() -> None:
    class Ledger:
        async def info(self) -> SimpleNamespace:
            return SimpleNamespace(at_us=time.time_ns() // 1_000)

    runtime = SimpleNamespace(clock=SystemClock(), ledger=Ledger(), log=structlog.get_logger())
    runtime.clock.ahead_us = 9 * 3_600 * 1_000_000
    with capture_logs() as logs:
        async with beside(follow_ledger_time(runtime)):
            await until(lambda: logs, "the log line")
    assert [each["log_level"] for each in logs] == ["info"]
    assert runtime.clock.ahead_us == pytest.approx(0, abs=10_000_000)
