"""Whole paid sessions at stations that nobody here wrote: strict, on real sockets, for real money.

Node, broker, site and car are all real; the station is the npm package `ocpp-rpc`.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest

from charger_agent import OutletSettings
from tangleway.negotiation import Needs
from tangleway.runtime.journal.journal import Entry
from tests.integration.charging.python_station import python_station
from tests.integration.support.charging_street import (
    ENERGY_PRICE,
    SLICE_WH,
    Bank,
    Street,
    charging_street,
    simulation_speed,
)
from tests.support.processes.foreign_station import ForeignStation, foreign_station
from tests.support.processes.servers import free_port, mosquitto
from tests.support.shares import slow_after

CAR_W = 11_000
"""What the car at the plug draws. [W]"""

SAMPLE_S = 60


@dataclass(frozen=True)
class Version:
    """What a version calls things."""

    driver: str
    protocol: str
    start: str
    """What the station says when it begins."""
    remote_start: str
    """What it is asked to begin by."""
    stop: str
    """What it says when it ends."""


VERSIONS = (
    Version("ocpp16", "ocpp1.6", "StartTransaction", "RemoteStartTransaction", "StopTransaction"),
    Version(
        "ocpp201", "ocpp2.0.1", "TransactionEvent", "RequestStartTransaction", "TransactionEvent"
    ),
)
"""Both versions."""


@dataclass
class Scene:
    """A street with its station."""

    street: Street
    station: ForeignStation
    version: Version

    async def plug_after_start(self) -> None:
        """Plug the car in once the station was asked to begin."""
        await self.station.until("heard", action=self.version.remote_start)
        self.station.tell("plug", watts=CAR_W)

    def charged_wh(self) -> int:
        """Return what the station has delivered in all its transactions. [Wh]"""
        ends = sum(each["registerWh"] for each in self.station.all("ended"))
        return int(ends - sum(each["registerWh"] for each in self.station.all("began")))


@pytest.fixture(params=VERSIONS, ids=lambda version: version.driver)
async def scene(
    request: pytest.FixtureRequest,
    bank: Bank,
    tmp_path: Path,
    server_program: Callable[[str], Path],
) -> AsyncIterator[Scene]:
    """Return a site with a foreign station that has come, and a car that is about to."""
    version: Version = request.param
    speed = simulation_speed()
    listen = f"ws://127.0.0.1:{free_port()}/ocpp"
    outlet = OutletSettings(
        name="CP1-1",
        power_w_max=CAR_W,
        driver=version.driver,
        options={"station": "CP1", "listen": listen, "sample_s": SAMPLE_S},
    )
    async with AsyncExitStack() as stack:
        broker = await stack.enter_async_context(
            mosquitto(server_program("mosquitto"), tmp_path, free_port())
        )
        street = await stack.enter_async_context(
            charging_street(bank, broker, tmp_path, outlet=outlet, speed=speed)
        )
        station = await stack.enter_async_context(
            foreign_station(listen, protocol=version.protocol, speed=speed)
        )
        await station.until("connected")
        yield Scene(street, station, version)


def check_sold(sold: Sequence[Entry], charged_wh: int, *, slice_wh: int = SLICE_WH) -> None:
    """Check that what was delivered is sold, and no more; a slice a session is the seller's risk.

    How much that is in one session depends on the machine: a busy one hears an end later.
    """
    assert {each.state for each in sold} == {"settled"}
    assert all(each.paid == each.billed for each in sold)
    sold_wh = sum(each.quantity for each in sold)
    assert charged_wh - slice_wh * len(sold) <= sold_wh <= charged_wh


async def settled(scene: Scene, *, slice_wh: int = SLICE_WH) -> list[Entry]:
    """Wait for the end, hold the site's books against the station, and return them."""
    sold = await scene.street.check_books()
    await scene.station.until_true(
        lambda: len(scene.station.all("ended")) == len(sold), "as many ends as sessions"
    )
    assert len(scene.station.all("began")) == len(sold)
    check_sold(sold, scene.charged_wh(), slice_wh=slice_wh)
    return sold


@pytest.mark.parametrize(
    "plugs_first", slow_after(1, [False, True]), ids=["plugs-later", "plugged"]
)
async def test_session_at_a_third_party_station_is_paid_in_small_increments_and_settled(
    scene: Scene, plugs_first: bool
) -> None:
    if plugs_first:
        scene.station.tell("plug", watts=CAR_W)
    driving = scene.street.start_driving()
    if not plugs_first:
        await scene.plug_after_start()
    await driving
    (sold,) = await settled(scene)
    assert sold.reason == "the agreed energy is delivered"
    chunks = await scene.street.site.journal.chunks(sold.dialogue)
    assert len(chunks) >= 4, "it is paid slice by slice"


@pytest.mark.parametrize("scene", slow_after(1, VERSIONS), indirect=True, ids=["ocpp16", "ocpp201"])
async def test_car_that_unplugs_and_returns_pays_for_each_session_separately(scene: Scene) -> None:
    scene.station.tell("plug", watts=CAR_W)
    driving = scene.street.start_driving()
    await scene.street.delivered(200)
    scene.station.tell("unplug")
    await scene.station.until("ended")
    scene.station.tell("plug", watts=CAR_W)
    await driving
    first, second = await settled(scene)
    assert first.quantity >= 200
    assert second.quantity > 0
    assert scene.station.all("ended")[0]["reason"] == "EVDisconnected"


@pytest.mark.slow
async def test_station_pauses_while_its_connection_is_cut_and_energy_is_paid_once(
    scene: Scene,
) -> None:
    scene.station.tell("plug", watts=CAR_W)
    driving = scene.street.start_driving()
    await scene.street.delivered(200)
    scene.station.tell("cut")
    await scene.station.until("suspended")
    scene.station.tell("join")
    await driving
    # If the limit has expired just short of the order, only the next meter value shows its end.
    await settled(scene, slice_wh=SLICE_WH + CAR_W * SAMPLE_S // 3_600)


@pytest.mark.slow
async def test_start_resent_after_a_lost_acknowledgement_is_one_sale(scene: Scene) -> None:
    scene.station.tell("lose", action=scene.version.start)
    scene.station.tell("plug", watts=CAR_W)
    await scene.street.start_driving()
    await scene.station.until("lost")
    assert len(await settled(scene)) == 1


@pytest.mark.slow
async def test_station_is_stopped_when_the_buyers_credit_runs_out(scene: Scene) -> None:
    scene.station.tell("plug", watts=CAR_W)
    credit = 300 * ENERGY_PRICE // 1_000
    await scene.street.buy_for(credit, Needs(energy_wh=1_000, power_w_max=CAR_W))
    (sold,) = await settled(scene)
    assert sold.paid <= credit
    reason = scene.station.all("ended")[0]["reason"]
    assert reason == ("Remote" if is_16(scene) else "DeAuthorized")
    if not is_16(scene):
        answers = [each["answer"] for each in scene.station.all("answered")]
        verdicts = [each.get("idTokenInfo", {}).get("status") for each in answers]
        assert "NoCredit" in verdicts


@pytest.mark.parametrize("scene", VERSIONS[1:], indirect=True, ids=["ocpp201"])
async def test_sessions_ended_by_the_stations_own_credit_or_energy_limit_are_paid(
    scene: Scene,
) -> None:
    reasons = {"LocalOutOfCredit": "credit", "EnergyLimitReached": "energy"}
    first, second = reasons
    scene.station.tell("limit", wh=150, reason=first)
    scene.station.tell("plug", watts=CAR_W)
    driving = scene.street.start_driving()
    await scene.station.until("ended")
    scene.station.tell("limit", wh=150, reason=second)
    await driving
    sold = await settled(scene)
    assert [each["reason"] for each in scene.station.all("ended")][:2] == [first, second]
    assert [each.reason.rsplit(": ")[-1] for each in sold][:2] == list(reasons.values())


def is_16(scene: Scene) -> bool:
    """Say whether the station speaks 1.6."""
    return scene.version.driver == "ocpp16"


async def test_station_built_on_the_python_ocpp_library_completes_a_paid_session(
    bank: Bank, tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    """The Python library `ocpp` as a charge point: without units, reservations or power values.

    It sends values only on request, and the driver waits real seconds before it asks. So this
    scenario runs in real time, and lasts long enough for a value to become overdue.
    """
    order_wh, slice_wh = 100, 20
    listen = f"ws://127.0.0.1:{free_port()}/ocpp"
    outlet = OutletSettings(
        name="CP1-1",
        power_w_max=CAR_W,
        driver="ocpp16",
        options={"station": "CP1", "listen": listen, "sample_s": 10},
    )
    async with (
        mosquitto(server_program("mosquitto"), tmp_path, free_port()) as broker,
        charging_street(
            bank, broker, tmp_path, outlet=outlet, energy_wh=order_wh, slice_wh=slice_wh, speed=1
        ) as street,
        python_station(listen, speed=1) as station,
    ):
        await street.start_driving()
        sold = await street.check_books()
        assert len(sold) == 1
        assert sold[0].reason == "the agreed energy is delivered"
        check_sold(sold, station.charged_wh, slice_wh=slice_wh)
        assert station.reasons == ["Remote"]
