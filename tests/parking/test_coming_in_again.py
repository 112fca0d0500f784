"""A car that is inside can not begin another stay: the sensor at the entry does not see it."""

from tangleway.runtime import Capability
from tests.parking import bench as parking
from tests.parking.bench import Relay, car, play


class Loop(Relay):
    """A barrier with a loop: one car stands on it until the barrier has opened."""

    capabilities = frozenset({Capability.PRESENCE})

    async def vehicle_present(self):
        self._look()
        return not self.pulses.get(self._name)


def test_car_already_inside_cannot_open_the_entry_with_another_account(monkeypatch):
    """The entry sensor detects no car, so the barrier stays closed."""
    monkeypatch.setattr(parking, "Loop", Loop, raising=False)

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(15)
        await bench.world.process("eve").crash()
        await bench.until(
            lambda: bench.backend._barriers.way_in._undetected_cars or len(bench.entries) > 1
        )
        assert (len(bench.entries), len(bench.exits)) == (1, 0)
        assert [each.bay for each in bench.backend.cars] == bench.taken == ["bay-1"]

    cars = (car("eve", 30), car("eve-again", 10, after_s=100))
    play(*cars, script=scenario, entry={"driver": "tests.parking.bench:Loop"})
