"""Plays a story in virtual time."""

import asyncio

from tests.ordinary.restores.charging import ChargingStage
from tests.ordinary.restores.machine import Record
from tests.ordinary.restores.parking import ParkingStage
from tests.visits.stage import _play
from tests.visits.virtual_time import SkippingLoop


def play(story, say=lambda *_: None):
    """Return a story's record. `say` gets a line for each event."""
    record = Record()
    stage = ParkingStage if story.is_car_park else ChargingStage
    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(lambda site: stage(site, story, record, say).play(), story.device))
    return record
