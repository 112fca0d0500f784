"""Records the journals and the ledger while a car with a `[wish]` charges at home.

Run `PYTHONPATH=. python tests/released/wishes.py FILE` in a release's source.
"""

import asyncio
import sys
import tomllib
from pathlib import Path

import msgspec
import pytest

from tangleway.runtime import Entry
from tangleway.settings import from_table
from tests.support.town.home_car import HomeCar
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import Town
from vehicle_agent import HomeChargeRequest

CHARGE_REQUEST = """
seller = "mill"
outlet = "left"
to_percent = 80
by = "07:00"
at_most = "0.0005"

[data]
source = "evcc"
broker = "mqtt://127.0.0.1:1883"
vehicle = "id3"
"""


class Night(msgspec.Struct):
    passed_s: float
    records: list[bytes]
    entries: dict[str, list[Entry]]
    notes: dict[str, dict[str, bytes]]


def charge_request():
    return from_table(tomllib.loads(CHARGE_REQUEST), HomeChargeRequest, path="car.toml")


async def half_charged():
    town = await Town.of("anna", speed=1)
    known, began_us = len(town.ledger.records), town.clock.now_us()
    car = HomeCar(town, pytest.MonkeyPatch())
    async with (
        town.playing(step_s=0.5),
        open_shop(town, charger()),
        car.living(wish=charge_request()),
    ):
        await car.until_charged(wh=400)
        return Night(
            (town.clock.now_us() - began_us) / 1e6,
            [each.record.tobytes() for each in town.ledger.records.values()][known:],
            {name: await each.sessions() for name, each in town.journals.items()},
            {name: await each.notes("") for name, each in town.journals.items()},
        )


if __name__ == "__main__":
    Path(sys.argv[1]).write_bytes(msgspec.json.encode(asyncio.run(half_charged())) + b"\n")
