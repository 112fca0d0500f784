"""Copies of a script's functions work without the script."""

import functools
import pickle

import pytest

from tangleway.scripting.copying import pickled_with_code


@pytest.mark.parametrize("is_global", [True, False])
def test_function_with_an_lru_cache_can_be_pickled_with_its_code(is_global):
    @functools.lru_cache(maxsize=7)
    def price(hour):
        return price(hour - 1) + 1 if hour else 40

    if is_global:
        price.__module__, price.__qualname__ = "__main__", "price"

    copy = pickle.loads(pickled_with_code(price))

    assert copy(2) == 42
    assert copy.cache_info() == (0, 3, 7, 3)
