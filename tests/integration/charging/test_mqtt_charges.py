"""Whole paid sessions at chargers behind a broker, on their real wire, for real money.

Node, mosquitto, site and car are all real; the charger is the fake of its kind. `pytest -m slow`
plays each trouble at those kinds too that it does not strike every day.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from charger_agent import OutletSettings
from tangleway.lab.fakes import obey
from tangleway.lab.fakes.everest import FakeEverest
from tangleway.lab.fakes.goe import FakeGoe
from tangleway.lab.fakes.openevse import FakeOpenEvse
from tangleway.negotiation import Needs
from tangleway.runtime import SystemClock, end_tasks
from tangleway.runtime.journal.journal import Entry
from tests.integration.support.charging_street import (
    ENERGY_PRICE,
    LOOK_S,
    SPEED,
    Bank,
    Street,
    charging_street,
    simulation_speed,
)
from tests.support.drivers.mqtt_rig import FakeCharger, LiveFake
from tests.support.processes.mosquitto_server import MosquittoServer
from tests.support.processes.servers import PATIENCE_S

CAR_W = 11_000
"""What the car at the plug draws. [W]"""

ENERGY_WH = 400
"""What it wants. [Wh]"""

ENDLESS_WH = 100_000
"""What nobody can have got while a test waits: 18 minutes at full speed. [Wh]"""

SLICE_WH = 160
"""What is delivered before it is vouched for: nearly a second at this speed. [Wh]"""

OPTIONS: dict[str, dict[str, Any]] = {
    "openevse": {"base_topic": "openevse-7b2c", "phases": 1},
    "goe": {"serial": "012345"},
    "everest": {"evse_manager": "evse_1"},
}
"""Each driver's own options; the first is what the device is called."""

KINDS = tuple(OPTIONS)


@dataclass
class Scene:
    """A street with its charger, and the broker between them."""

    street: Street
    charger: FakeCharger
    broker: MosquittoServer
    replugging: asyncio.Task[None]

    async def at_rest(self) -> None:
        """Wait until nothing flows."""
        async with asyncio.timeout(PATIENCE_S):
            while self.charger.outlet.power_w:
                await SystemClock().sleep(LOOK_S)

    async def settled(self) -> list[Entry]:
        """Wait for the end: all is paid that was billed, and nothing flows unpaid afterwards.

        A car that comes back while the charger is away is sent away for nothing.
        """
        agreed = await self.street.check_books()
        assert {each.state for each in agreed} <= {"settled", "cancelled"}
        assert not any(each.paid for each in agreed if each.state == "cancelled")
        sold = [each for each in agreed if each.state == "settled"]
        assert all(each.paid == each.billed > 0 for each in sold)
        assert self.charger.outlet.power_w == 0
        return sold

    def check_paid(self, sold: Sequence[Entry]) -> None:
        """Check that all that has flowed is paid, up to a slice: a busy machine stops late."""
        given_wh, paid_wh = self.charger.outlet.energy_wh, sum(each.quantity for each in sold)
        assert given_wh - SLICE_WH * len(sold) <= paid_wh <= given_wh


@pytest.fixture
async def scene(
    request: pytest.FixtureRequest,
    bank: Bank,
    tmp_path: Path,
    server_program: Callable[[str], Path],
    monkeypatch: pytest.MonkeyPatch,
) -> AsyncIterator[Scene]:
    """Return a site whose charger has a car plugged in."""
    kind: str = request.param
    speed = simulation_speed()
    monkeypatch.setattr(f"charger_agent.drivers.{kind}.ANSWER_S", SPEED / speed)
    with MosquittoServer(server_program("mosquitto")) as broker:
        live = LiveFake.of(
            kind,
            name=next(iter(OPTIONS[kind].values())),
            url=broker.url,
            clock=SystemClock(speed=speed),
            power_w=CAR_W,
            options={"beat": "0.02"},
        )
        live.be_impatient()
        outlet = OutletSettings(
            name="left",
            power_w_max=CAR_W,
            driver=kind,
            options={"broker": broker.url, **OPTIONS[kind]},
        )
        async with (
            live.alive(),
            charging_street(
                bank,
                broker.url,
                tmp_path,
                outlet=outlet,
                energy_wh=ENERGY_WH,
                slice_wh=SLICE_WH,
                speed=speed,
            ) as street,
        ):
            await obey(f"plug {CAR_W}", live.fake.controls)
            replugging = asyncio.create_task(replug(live.fake))
            yield Scene(street, live.fake, broker, replugging)
            await end_tasks(replugging)


async def replug(charger: FakeCharger) -> None:
    """Pull the cable and plug it in again where the charger wants that before the next purchase."""
    while True:
        await SystemClock().sleep(LOOK_S)
        if isinstance(charger, FakeEverest) and charger._state() == "Finished":
            await obey("unplug", charger.controls)
            await charger.publish_now()
            await obey(f"plug {CAR_W}", charger.controls)


def at(*kinds: str) -> pytest.MarkDecorator:
    """Play a test at chargers of these kinds every day, and at the others when there is time."""
    others = [pytest.param(kind, marks=pytest.mark.slow) for kind in KINDS if kind not in kinds]
    return pytest.mark.parametrize("scene", [*kinds, *others], indirect=True)


@at("goe")
async def test_broker_restart_does_not_end_a_paid_session(scene: Scene) -> None:
    driving = scene.street.start_driving()
    await scene.street.delivered(ENERGY_WH // 2)
    scene.broker.stop()
    scene.broker.start()
    await driving
    first, *_ = sold = await scene.settled()
    assert first.reason.startswith("the agreed"), "no fault has ended it"
    assert len(await scene.street.site.journal.chunks(first.dialogue)) > 1, "it is paid by slices"
    scene.check_paid(sold)


@at("goe")
async def test_offline_charger_stops_within_one_micropayments_energy_and_all_is_paid_once(
    scene: Scene,
) -> None:
    driving = scene.street.start_driving()
    await scene.street.delivered(ENERGY_WH // 2)
    scene.charger.link.allow(False)
    await scene.at_rest()
    assert scene.charger.outlet.energy_wh <= (await scene.street.metered_wh()) + SLICE_WH
    scene.charger.link.allow(True)
    await driving
    scene.check_paid(await scene.settled())


@at("everest")
async def test_sale_ends_at_the_agreed_amount_without_ending_everests_transaction(
    scene: Scene,
) -> None:
    """The car has agreed to less than it takes: EVerest is paused, so that it can buy more."""
    credit = 300 * ENERGY_PRICE // 1_000
    await scene.street.buy_for(credit, Needs(energy_wh=1_000, power_w_max=CAR_W))
    (sold,) = await scene.settled()
    assert (sold.reason, sold.paid <= credit) == ("the agreed amount is reached", True)
    scene.check_paid([sold])
    if isinstance(scene.charger, FakeEverest):
        assert scene.charger.stop_reasons == []


@at("openevse")
async def test_manual_stop_at_the_charger_ends_and_settles_the_sale(scene: Scene) -> None:
    """What flowed until then is paid, and neither time nor energy is sold afterwards."""
    by_hand = {FakeOpenEvse: "hand off", FakeGoe: "app off", FakeEverest: "card"}
    await end_tasks(scene.replugging)  # Or a busy site would see the pulled cable first.
    needs = Needs(energy_wh=ENDLESS_WH, power_w_max=CAR_W)
    buying = asyncio.create_task(scene.street.buy_for(ENDLESS_WH // 1_000 * ENERGY_PRICE, needs))
    await scene.street.delivered(ENERGY_WH // 4)
    await obey(by_hand[type(scene.charger)], scene.charger.controls)
    await buying
    [sold] = await scene.settled()
    assert "local" in sold.reason
    scene.check_paid([sold])
