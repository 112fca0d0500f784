"""A car that stays at a barrier after its paid opening raises an alert (guarantee 14)."""

import random

import pytest

from parking_agent import BarrierSettings, DevicePorts
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.gates.toll_seller import TollGateSeller
from tangleway.alerts.alert import fault_alerts
from tangleway.negotiation import Needs, Service
from tangleway.runtime.clock import ManualClock
from tests.ordinary.silence import parking
from tests.parking.real_cars import Car, RealPark
from tests.support.dialogues.memories import agreed, call_of, memory_of
from tests.support.parking.loop_gate import RELAY_GATE
from tests.support.town.shops import car_park, gate

RELAY = BarrierSettings(driver=RELAY_GATE)


def stuck_at(seller):
    return [each.about for each in fault_alerts(seller.faults) if each.kind == "car-stuck"]


async def wait(clock, seconds):
    for _ in range(seconds):
        await clock.advance(1)


@pytest.mark.alerts("car-stuck")
async def test_jammed_entry_raises_an_alert_after_two_minutes_until_the_lane_is_empty():
    park, car = RealPark("relay"), Car(name="anna")
    await park.start()
    park.entry.open = lambda _: None
    park.entry.queue.append(car)
    await park.wait(3)
    assert await park.buy_stay(car)

    await park.wait(115)
    assert stuck_at(park.backend) == []
    await park.wait(10)
    assert stuck_at(park.backend) == ["entry"]
    park.entry.back_off(car)
    await park.wait(2)
    assert stuck_at(park.backend) == []
    await park.stop()


@pytest.mark.parametrize("exit_kind", ["relay", "position", "cameras"])
def test_jammed_exit_is_reported_as_such_instead_of_blaming_the_kiosk(exit_kind):
    run = parking.watched(random.Random(1), exit_kind, "exit")

    kinds = {it.kind for it in run.alerts if it.at_s <= run.outcomes[0].to_s}
    assert kinds & {"car-stuck", "exit-blocked"} == {"car-stuck"}
    assert (run.silent, run.untrue) == ([], [])


@pytest.mark.seeds(*range(6))
def test_generated_day_has_no_silent_jam_and_no_false_alarm(seed):
    run = parking.run(seed)

    assert (run.silent, run.untrue, run.needless) == ([], [], [])


async def test_tight_queue_at_a_toll_gate_raises_an_alert_only_when_it_stops_moving():
    clock = ManualClock()
    ports = DevicePorts(clock=clock, random=random.Random(1))
    seller = TollGateSeller(gate("gate", gate=RELAY), ports, account=bytes(32))
    await seller.open()
    seller.gates["gate"].vehicle_comes()
    for dialogue in range(1, 5):
        memory = memory_of(Service.TOLL, Needs(), dialogue)
        await seller.deliver(
            agreed(memory, seller.offer_or_refuse(memory, call_of(memory), None)), 0
        )
        await wait(clock, 60)
        assert stuck_at(seller) == []

    await wait(clock, 65)
    assert stuck_at(seller) == ["gate"]
    await seller.close()


async def test_alert_names_only_the_lane_that_was_opened():
    clock = ManualClock()
    settings = car_park(entries={"left": RELAY, "right": RELAY})
    barriers = SiteBarriers(
        ParkingSite(settings, DevicePorts(clock=clock, random=random.Random(1)))
    )
    await barriers.connect()
    for name in ("left", "right"):
        barriers.gates[name].vehicle_comes()

    await barriers.open_entry("right")
    await wait(clock, 125)
    assert list(barriers.stuck_cars.faults) == ["right"]
    await barriers.disconnect()
