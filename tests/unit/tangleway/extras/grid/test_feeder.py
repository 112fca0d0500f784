"""A feeder's capacity: it is there once, and those who come late find some."""

import pytest
from hypothesis import given, strategies as st

from tangleway.extras.grid import Feeder
from tangleway.negotiation import Booking

LIMIT_W, MINIMUM_W, OTHERS_W = 100_000, 20_000, 30_000
SITES = ("north", "south")


def feeder(late_percent: int = 50) -> Feeder:
    """Return a feeder on which 50 kW can be booked."""
    return Feeder(
        LIMIT_W,
        minimum_w=MINIMUM_W,
        others_w=lambda _quarter: OTHERS_W,
        sites=SITES,
        late_percent=late_percent,
    )


def booking(first: int, *powers_w: int, interruptible: bool = False) -> Booking:
    return Booking(first_quarter=first, powers_w=powers_w, interruptible=interruptible)


REQUESTS = st.lists(
    st.tuples(
        st.sampled_from(SITES),
        st.integers(0, 6),
        st.lists(st.integers(0, 80_000), min_size=1, max_size=5),
        st.booleans(),
        st.integers(0, 20),
    ),
    max_size=20,
)
"""Who wants how much from when on, interruptible or not, and which booking is given back then."""


@pytest.mark.heavy
@given(requests=REQUESTS, limit_w=st.integers(0, LIMIT_W))
def test_bookings_never_exceed_the_feeder_capacity_even_if_the_limit_drops(
    requests, limit_w: int
) -> None:
    street = feeder()
    for number, (site, first, powers_w, interruptible, given_back) in enumerate(requests):
        requested = booking(first, *powers_w, interruptible=interruptible)
        possible = street.possible(requested, now=1, site=site)
        if possible is not None:
            assert street.book(bytes([number]), possible, now=1, site=site)
        street.release(bytes([given_back]))
    for quarter in range(12):
        assert street.booked_w(quarter) <= LIMIT_W - MINIMUM_W - OTHERS_W
    street.limit_w = limit_w
    for quarter in range(12):
        shares_w = street.shares_w(quarter)
        assert sum(shares_w.values()) <= max(0, limit_w - MINIMUM_W - OTHERS_W)
        for dialogue, power_w in shares_w.items():
            assert power_w <= street.bookings[dialogue].power_w(quarter)


def test_share_of_future_capacity_is_kept_for_sites_that_book_late() -> None:
    """One site books all it can get; the other still has a quarter, until the time has come."""
    street = feeder()
    greedy = street.possible(booking(0, *[80_000] * 3), now=0, site="north")
    assert greedy == booking(0, 50_000, 37_500, 37_500)
    assert street.book(b"north", greedy, now=0, site="north")
    late = street.possible(booking(0, *[80_000] * 3), now=0, site="south")
    assert late == booking(1, 12_500, 12_500)
    assert street.room_w(1, now=1, site="north") == 12_500


def test_interruptible_bookings_are_curtailed_first_and_others_proportionally() -> None:
    street = feeder(late_percent=0)
    street.book(b"a", booking(0, 20_000), now=0)
    street.book(b"b", booking(0, 10_000), now=0)
    street.book(b"c", booking(0, 20_000, interruptible=True), now=0)
    street.limit_w = LIMIT_W - 15_000
    assert street.shares_w(0) == {b"a": 20_000, b"b": 10_000, b"c": 5_000}
    assert street.shares_w(0, others_w=OTHERS_W + 20_000) == {b"a": 10_000, b"b": 5_000, b"c": 0}


def test_second_booking_of_the_same_offered_capacity_fails() -> None:
    street = feeder(late_percent=0)
    offer = street.possible(booking(0, 40_000), now=0)
    assert offer is not None
    assert street.book(b"a", offer, now=0)
    assert not street.book(b"b", offer, now=0)
    assert street.possible(booking(0, 40_000), now=0) == booking(0, 10_000)
    assert street.possible(booking(0, 40_000), now=1) is None
