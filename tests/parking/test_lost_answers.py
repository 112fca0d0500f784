"""A barrier opens, and its answer is lost: it counts as opened, once."""

import pytest

from tangleway.runtime import DriverSilentError
from tests.parking import bench as parking
from tests.parking.bench import Relay, car, play


class LosesAnswers(Relay):
    """A barrier that makes each pulse; no answer to one ever comes."""

    async def pulse_open(self, seconds):
        await super().pulse_open(seconds)
        await self._setup.clock.sleep(4)  # until the driver gives up
        raise DriverSilentError(f"gate {self._name!r}: the relay did not answer")


@pytest.mark.parametrize("way", ["entry", "exit"])
def test_a_barrier_whose_answer_is_lost_opens_once(way, monkeypatch):
    """The car is recorded and pays for its time, and no second car can slip through."""
    monkeypatch.setattr(parking, "LosesAnswers", LosesAnswers, raising=False)
    gate = {"driver": "tests.parking.bench:LosesAnswers", "opens_on_fault": way == "exit"}
    bench = play(car("anna", 30), **{way: gate})
    bench.check()
    assert (len(bench.entries), len(bench.exits), len(bench.bills)) == (1, 1, 1)
    assert (bench.taken, bench.backend.cars) == ([], ())
