"""Who pays for the energy that a device counts after a bill has ended, to the Wh."""

import pytest

from charger_agent import DriverSilentError
from charger_agent.drivers import CAR_CHANGE_S
from charger_agent.sale.between_bills import SAVE_S
from charger_agent.sale.charging_seller import ChargingSeller
from tests.support.town.town import key_of
from tests.unit.charger_agent.outlet_bench import Bench, Driver, billed_wh


@pytest.fixture(autouse=True)
def _with_kiosk(monkeypatch: pytest.MonkeyPatch) -> None:
    kiosk = key_of("kiosk").public_key
    monkeypatch.setattr(ChargingSeller, "is_own_kiosk", lambda _, account: account == kiosk)


@pytest.fixture
def pending_wh(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Energy that the driver has read, but that is in none of its meter values."""
    pending = []
    monkeypatch.setattr(
        Driver, "take_pending_wh", lambda _: pending.pop() if pending else 0, raising=False
    )
    return pending


async def charge(bench: Bench, who: str = "anna", *, time_s: int = 1) -> None:
    bench.device.plug_in()
    sale = await bench.start(who)
    await bench.wait(time_s, sale)
    await bench.stop(sale)


def flow(bench: Bench, energy_wh: int) -> None:
    bench.device.total_wh += energy_wh
    bench.device.car_wh += energy_wh


async def next_bill_wh(bench: Bench, who: str = "anna") -> int:
    """Return what a further sale bills although the car takes nothing."""
    bench.device.is_full = True
    await bench.wait(12)
    sale = await bench.start(who)
    await bench.wait(55, sale)
    await bench.stop(sale)
    return billed_wh(sale)


@pytest.mark.parametrize(
    ("who", "time_s", "late_wh", "debt"),
    [
        ("anna", 2, 20, 0),
        ("anna", 2, 21, 21),
        ("anna", 2, 500, 300),
        ("anna", 31, 500, 0),
        ("kiosk", 2, 21, 0),
    ],
)
async def test_departed_car_owes_for_energy_metered_after_its_bill_only_if_it_charged_briefly(
    *, who, time_s, late_wh, debt
):
    async with Bench() as bench:
        await charge(bench, who, time_s=time_s)
        flow(bench, late_wh)
        bench.device.has_car = False
        await bench.wait(3)
        assert bench.debt == debt


@pytest.mark.parametrize("who", ["anna", "ben"])
async def test_energy_metered_after_a_bill_goes_on_the_cars_next_bill(who):
    async with Bench() as bench:
        await charge(bench)
        flow(bench, 300)
        assert (await next_bill_wh(bench, who), bench.debt) == (300, 0)


@pytest.mark.parametrize(("who", "paid"), [("anna", (0, 500)), ("kiosk", (500, 0))])
async def test_outage_energy_is_the_buyers_debt_but_goes_on_the_next_bill_after_a_kiosk_sale(
    who, paid
):
    """The rest of the order is 200 Wh, and 300 Wh can flow until the device has stopped."""
    async with Bench() as bench:
        bench.device.plug_in()
        sale = await bench.start(who, energy_wh=210)
        await bench.wait(1, sale)
        bench.device.is_silent = True
        with pytest.raises(DriverSilentError):
            await bench.wait(1, sale)
        assert bench.backend.awaits_device(sale.terms)
        await bench.wait(60)
        with pytest.raises(DriverSilentError):
            await bench.stop(sale)
        bench.device.is_silent = False
        assert (await next_bill_wh(bench, "ben"), bench.debt) == paid


async def test_energy_reported_late_for_the_same_car_is_billed(pending_wh):
    async with Bench() as bench:
        await charge(bench)
        pending_wh.append(40)
        await bench.wait(SAVE_S + 1)
        flow(bench, 5)
        assert await next_bill_wh(bench) == 45


async def test_energy_reported_late_for_a_previous_car_is_not_billed(pending_wh):
    async with Bench() as bench:
        pending_wh.append(40)
        await charge(bench)
        assert await next_bill_wh(bench) == 0


@pytest.mark.parametrize(("knows_car", "late_wh"), [(True, 45), (False, 0)])
async def test_energy_during_a_device_outage_is_billed_once_and_only_if_the_car_is_recognised(
    pending_wh, knows_car, late_wh
):
    async with Bench(counts_energy_per_car=knows_car) as bench:
        await charge(bench)
        bench.device.is_silent = True
        await bench.wait(int(CAR_CHANGE_S) + 2)
        bench.device.car_wh += 40
        pending_wh.append(40)
        bench.device.is_silent = False
        await bench.wait(12)
        flow(bench, 5)
        assert await next_bill_wh(bench) == late_wh
