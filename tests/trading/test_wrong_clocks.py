"""A buyer whose clock is wrong by less than the ledger allows buys like any other."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest
from structlog.testing import capture_logs

from charger_agent.agent import ChargerAgent
from tangleway.negotiation import Service, State
from tangleway.runtime import Telemetry, end_tasks
from tests.support.town.shopper import CHARGE, shopper
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town


class WrongClock:
    """The town's clock, but for the time of day."""

    def __init__(self, clock: Any, ahead_s: int) -> None:
        self._clock = clock
        self._ahead_us = ahead_s * 1_000_000

    def now_us(self) -> int:
        """Return the real time, and how wrong it is."""
        return int(self._clock.now_us()) + self._ahead_us

    def __getattr__(self, name: str) -> Any:
        return getattr(self._clock, name)


@pytest.mark.parametrize("ahead_s", [-50, -15, 15, 55])
async def test_buyer_whose_clock_is_off_by_under_a_minute_can_still_buy(ahead_s: int) -> None:
    """Both sides count reply deadlines from the arrival of a message."""
    town = await Town.of(
        "anna", "mill", speed=6.0
    )  # An outlet is kept for longer than clocks may be wrong.

    async with town.playing(), open_shop(town, charger()):
        right, town.clock = town.clock, WrongClock(town.clock, ahead_s)  # type: ignore[assignment]
        async with shopper(town) as anna:
            town.clock = right
            session = await anna.agree(Service.CHARGE, CHARGE)
            assert await session.begin(22_000)
            memory = await session.result()
            assert (memory.state, memory.reason) == (
                State.SETTLED,
                "the agreed energy is delivered",
            )

    await town.check_books("anna", "mill")


@pytest.mark.parametrize(("ahead_s", "way"), [(-600, "behind"), (600, "ahead of"), (30, "")])
async def test_site_with_a_wrong_clock_reports_it_until_it_is_corrected(
    ahead_s: int, way: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Buyers cannot find the site, so its log and status give the reason."""
    reported: list[Any] = []
    monkeypatch.setattr(
        Telemetry,
        "publish",
        lambda _, kind, /, **news: reported.append(news) if kind == "seller" else 0,
    )
    town = Town()
    right = town.clock

    async def info() -> SimpleNamespace:
        return SimpleNamespace(at_us=right.now_us())

    monkeypatch.setattr(town.ledger, "info", info, raising=False)
    wrong = WrongClock(right, ahead_s)
    town.clock = wrong  # type: ignore[assignment]
    mill = charger()
    with capture_logs() as log:
        async with town.playing(2_000), town.runtime(mill, "charger") as runtime:
            selling = asyncio.create_task(ChargerAgent(mill, runtime).run())
            await right.sleep(2)
            faults = reported[-1]["faults"]
            wrong._ahead_us = 0
            await right.sleep(120)
            await end_tasks(selling)
    sentence = f"this machine's clock is 600 s {way} the ledger's"
    assert [name for name in faults if name == "clock"] == (["clock"] if way else [])
    assert faults.get("clock", sentence).startswith(sentence)
    warned = [each for each in log if sentence in str(each["event"])]
    assert len(warned) == bool(way)
    assert "clock" not in reported[-1]["faults"]
