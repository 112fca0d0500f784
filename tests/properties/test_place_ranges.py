"""Ranges contain exactly the names from which they were made."""

import json

import msgspec
import pytest
from hypothesis import given, strategies as st

from charger_agent.settings import OUTLETS_MAX
from parking_agent.settings import BAYS_MAX
from tangleway.runtime import Advert
from tangleway.runtime.discovery.place_names import (
    PlaceRange,
    is_in_ranges,
    place_ranges,
)
from tangleway.runtime.sessions.seller.main_loop import ADVERT_PLACES_MAX, _with_short_places
from tests.support.adverts import USUAL

NAMES = st.text("a-0129\n٣", max_size=4) | st.text("019", min_size=8, max_size=12)


@given(st.lists(NAMES, max_size=30), NAMES)
def test_ranges_contain_exactly_the_place_names_they_were_built_from(
    names: list[str], other: str
) -> None:
    ranges = msgspec.json.decode(json.dumps(place_ranges(names)), type=list[PlaceRange])
    assert all(is_in_ranges(each, ranges) for each in names)
    assert is_in_ranges(other, ranges) is (other in names)


def test_advert_lists_few_bays_by_name_many_as_ranges_and_omits_many_irregular_names() -> None:
    numbers = range(1, ADVERT_PLACES_MAX + 2)
    few = {"places": ["left"], "bays": 1}
    assert _with_short_places(few) == few
    assert _with_short_places({"places": [f"bay-{each}" for each in numbers], "bays": 201}) == {
        "place_ranges": [("bay-", 1, 201)],
        "bays": 201,
    }
    assert _with_short_places({"places": [f"{each}a" for each in range(257)]}) == {}


def test_advert_of_the_largest_allowed_site_still_lists_all_its_places() -> None:
    """Otherwise a kiosk could not tell their places from invented ones."""
    outlets = [f"{each}a".rjust(64, "x") for each in range(OUTLETS_MAX)]
    for names in (outlets, [f"bay-{each + 1}" for each in range(BAYS_MAX)]):
        advert = msgspec.structs.replace(USUAL, details=_with_short_places({"places": names}))
        assert all(advert.has_place(each) for each in names)


def advert_with(ranges: object) -> Advert:
    return msgspec.structs.replace(USUAL, details={"place_ranges": ranges})


@pytest.mark.parametrize(
    "ranges", [None, [], "a1", [1], [["a", 1]], [["a", "1", 2]], [["a", 1, 2.5]], [["a", 1, 2], {}]]
)
def test_malformed_ranges_in_an_advert_match_no_place(ranges: object) -> None:
    assert advert_with(ranges).has_place("a1") is None


PARTS = st.none() | st.integers() | st.floats() | NAMES
RANGES = st.tuples(st.sampled_from(["", "a", "a1"]), st.integers(), st.integers()).map(list)


@given(st.lists(RANGES | NAMES) | st.recursive(PARTS, st.lists), NAMES)
def test_arbitrary_ranges_never_raise_an_error(ranges: object, name: str) -> None:
    """Another program's ranges can be huge, overlap, or run backwards."""
    assert advert_with(ranges).has_place(name) in {True, False, None}
