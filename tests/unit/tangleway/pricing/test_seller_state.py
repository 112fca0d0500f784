"""A seller's attributes return from its journal with their values and types."""

import datetime as dt
from collections import Counter, defaultdict, deque

import msgspec
import pytest
from hypothesis import given, settings, strategies as st

from tangleway.pricing.seller_state import as_text, pack, unpack

SCALARS = st.one_of(
    st.sampled_from([None, True, "", "list", "Zoë", b"\xff"]),
    st.integers(),
    st.floats(),
    st.decimals(allow_nan=False),
    st.dates(),
    st.timedeltas(),
    st.just(dt.datetime.fromisoformat("2026-06-01 08:00:00.25+02:00")),
)


def containers(values):
    lists, tables = st.lists(values, max_size=3), st.dictionaries(SCALARS, values, max_size=3)
    return st.one_of(
        lists,
        lists.map(tuple),
        lists.map(lambda items: deque(items, 5)),
        tables,
        tables.map(lambda table: defaultdict(list, table)),
        st.lists(SCALARS, max_size=3).map(Counter),
    )


def test_sets_round_trip_and_serialise_the_same_in_any_order():
    value = defaultdict(set, seen={"anna", 1, frozenset({2})})
    assert unpack(pack(value)) == value
    assert as_text({0, 8}) == as_text({8} | {0})


@pytest.mark.heavy
@settings(max_examples=40, derandomize=True)
@given(st.recursive(SCALARS, containers, max_leaves=6))
def test_nested_values_round_trip_through_msgpack_with_their_types(value):
    stored = msgspec.msgpack.encode(pack(value))
    assert repr(unpack(msgspec.msgpack.decode(stored))) == repr(value)
