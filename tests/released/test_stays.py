"""A car park loads the parking sessions of earlier versions, and knows where their cars are."""

import base64
import json

import msgspec
import pytest

from parking_agent.car_parks.stays import PARKED_NOTE, ParkedCar, StayBook
from parking_agent.plates import Plate
from tangleway.negotiation import Element, ElementKind, Tariff
from tangleway.runtime import MemoryJournal
from tests.released.releases import record_file
from tests.support.old_journals import convert

WITH_WARNINGS = [
    json.loads(line) for line in record_file("stays", "816b0e4a").read_text("utf-8").splitlines()
]
"""A parking session in each state, from random days with 816b0e4a, and its billed time."""

RELEASED = {
    "stay": bytes(range(16)),
    "car": bytes(32),
    "bay": "bay-1",
    "tariff": Tariff(elements=(Element(kind=ElementKind.TIME, price=600),)),
    "since_us": 1,
    "paid_until_us": 2,
    "booked_until_us": 3,
    "promised": 4,
}
"""A parking session of 86395d08 and d4799dc2, without its flags. 440eed2 saved none."""


async def opened_twice(value: bytes) -> ParkedCar:
    """Return a saved stay after a car park has loaded it, saved it, and restarted."""
    journal, stay = MemoryJournal(), msgspec.msgpack.decode(value)["stay"]
    await journal.note(PARKED_NOTE + stay.hex(), value)
    await convert(journal)
    for _ in range(2):
        book = StayBook(journal)
        await book.load(1)
        await book.save(book.find(stay))
    return book.find(stay)


WITHOUT_EFFECT = {
    "counted_within_us",
    "departure",
    "excused_in_doubt",
    "has_missed_exit",
    "may_have_passed",
    "unrecognised_exit_us",
    "was_seen_entering",
}
"""Saved fields on which no bill and no barrier depends."""


@pytest.mark.parametrize("text", [text for text, _ in WITH_WARNINGS], ids=range(len(WITH_WARNINGS)))
async def test_old_parking_session_whose_car_may_have_left_loads_with_its_fields_unchanged(
    text: str,
) -> None:
    saved = msgspec.msgpack.decode(value := base64.b64decode(text))
    parked = await opened_twice(value)
    saved = {name: value for name, value in saved.items() if name not in WITHOUT_EFFECT}
    assert parked.plate == msgspec.convert(saved.pop("plate"), Plate | None)
    now = {name: getattr(parked, name) for name in saved}
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(now)) == saved


@pytest.mark.parametrize(
    "flags",
    [
        {"is_in": False, "is_out": False},
        {"is_in": True, "is_out": False},
        {"is_in": True, "is_out": False, "out_since_us": 5},
        {"is_in": True, "is_out": True, "out_since_us": 5, "left_us": 6},
    ],
)
async def test_parking_session_saved_by_an_old_release_keeps_its_bay_and_flags(
    flags: dict[str, int],
) -> None:
    parked = await opened_twice(msgspec.msgpack.encode(RELEASED | flags))
    assert parked.has_left is flags["is_out"]
    assert {name: getattr(parked, name) for name in RELEASED | flags} == RELEASED | flags
