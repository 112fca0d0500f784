from contextlib import closing

import pytest

from tests.unit.vehicle_agent.real.bench import CarBench
from tests.unit.vehicle_agent.real.scripted_sellers import ScriptedSite


@pytest.fixture
def car():
    with closing(CarBench()) as bench:
        yield bench


@pytest.fixture
def mill(car):
    return ScriptedSite(car)
