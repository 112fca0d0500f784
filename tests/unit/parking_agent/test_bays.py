"""A car park keeps its promises and counts seconds."""

import pytest

from parking_agent import Bay
from parking_agent.car_parks.bays import CarPark, Stay
from tangleway.negotiation import Reading
from tangleway.runtime import PlaceState, PlaceTakenError

ADA, BOB, EVE = b"a" * 16, b"b" * 16, b"e" * 16


@pytest.fixture
def car_park() -> CarPark:
    """Return a car park with two free bays."""
    return CarPark((Bay("bay-1"), Bay("bay-2")))


def test_bay_goes_from_free_to_reserved_to_occupied_to_free(car_park: CarPark) -> None:
    bay = car_park.bays["bay-1"]
    bay.reserve(ADA, until_s=900)
    bay.reserve(ADA, until_s=950)
    assert (bay.state, bay.until_s) == (PlaceState.RESERVED, 950)
    bay.occupy(ADA)
    bay.occupy(ADA)
    assert (bay.state, bay.dialogue, bay.until_s) == (PlaceState.OCCUPIED, ADA, float("inf"))
    assert car_park.bay_of(ADA) is bay
    assert bay.release(ADA)
    assert (bay.state, bay.dialogue) == (PlaceState.FREE, b"")
    assert car_park.bay_of(ADA) is None


def test_occupancy_counts_reserved_and_occupied_bays(car_park: CarPark) -> None:
    car_park.bays["bay-1"].reserve(ADA, until_s=1)
    assert car_park.occupancy == 0.5
    car_park.bays["bay-2"].occupy(BOB)
    assert car_park.occupancy == 1


def test_reserved_or_occupied_bay_is_refused_to_others(car_park: CarPark) -> None:
    reserved, occupied = car_park.bays.values()
    reserved.reserve(ADA, until_s=1)
    occupied.occupy(BOB)
    for bay, why in ((reserved, "reserved"), (occupied, "occupied")):
        before = (bay.state, bay.dialogue, bay.until_s)
        with pytest.raises(PlaceTakenError, match=f"{bay.name!r} is {why}"):
            bay.reserve(EVE, until_s=2)
        with pytest.raises(PlaceTakenError, match=f"{bay.name!r} is {why}"):
            bay.occupy(EVE)
        assert not bay.release(EVE)
        assert (bay.state, bay.dialogue, bay.until_s) == before
    with pytest.raises(PlaceTakenError, match="'bay-2' is occupied"):
        occupied.reserve(BOB, until_s=2)


def test_reservation_expires_at_its_deadline_unless_the_car_arrived(car_park: CarPark) -> None:
    first, second = car_park.bays.values()
    first.reserve(ADA, until_s=900)
    second.reserve(BOB, until_s=900)
    second.occupy(BOB)
    assert car_park.expire(899) == ()
    assert car_park.expire(900) == (ADA,)
    assert (first.state, second.state) == (PlaceState.FREE, PlaceState.OCCUPIED)
    assert car_park.bay_of(b"") is None


@pytest.mark.parametrize(
    ("at_s", "time_s", "idle_s"),
    [(99, 0, 0), (100, 0, 0), (100.9, 0, 0), (159.9, 59, 0), (160, 60, 0), (160.5, 60, 0),
     (161, 60, 1), (200, 60, 40)],
)  # fmt: skip
def test_time_beyond_the_booking_counts_as_idle_time(at_s: float, time_s: int, idle_s: int) -> None:
    stay = Stay(started_s=100, booked_s=59.5, reserved_s=12.7)
    reading = stay.reading(at_s=at_s, at_us=7)
    assert reading == Reading(at_us=7, time_s=time_s, idle_s=idle_s, reserved_s=12)
    assert stay.opening(at_us=3) == Reading(at_us=3)
    assert stay.is_over(at_s) == (at_s >= 160)


def test_clock_set_back_does_not_reduce_the_counted_time() -> None:
    stay = Stay(started_s=0, booked_s=60)
    later = stay.reading(at_s=90, at_us=1)
    assert stay.reading(at_s=30, at_us=1) == later
