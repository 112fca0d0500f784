"""Solves an assignment problem together with its prices, which the usual solvers do not return."""

from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

import numpy as np
from numpy.typing import NDArray

Floats: TypeAlias = NDArray[np.float64]


class Choices(NamedTuple):
    """The items that one bidder may get, each only once, and its costs for them."""

    items: NDArray[np.int64]
    costs: Floats


def assign(bidders: Sequence[Choices]) -> list[tuple[int, float]]:
    """Return each bidder's item in the cheapest assignment, and the item's price.

    The prices are the lowest at which no bidder prefers another item. Each bidder needs an item
    that only it may get, or as many items as there are bidders. This is the Hungarian method, with
    shortest augmenting paths.
    """
    items = np.unique(np.concatenate([each.items for each in bidders]))
    columns = [np.searchsorted(items, each.items) for each in bidders]
    prices = np.zeros(len(items))
    owners = np.full(len(items), -1)

    for newcomer in range(len(bidders)):
        distances = np.full(len(items), np.inf)  # Of the columns that are not reached yet.
        came_from = np.full(len(items), -1)
        is_open = np.ones(len(items), dtype=bool)
        reached: dict[int, float] = {}
        bidder = newcomer
        column = -1
        while bidder >= 0:
            own = columns[bidder]
            further = bidders[bidder].costs + prices[own]
            if column >= 0:  # What the column's owner loses by moving on.
                further += reached[column] - further[own == column][0]
            is_better = is_open[own] & (further < distances[own])
            distances[own[is_better]] = further[is_better]
            came_from[own[is_better]] = column

            column = int(np.argmin(distances))
            reached[column] = distances[column]
            distances[column] = np.inf
            is_open[column] = False
            bidder = owners[column]

        prices[list(reached)] += reached[column] - np.array(list(reached.values()))
        while came_from[column] >= 0:
            owners[column] = owners[came_from[column]]
            column = came_from[column]
        owners[column] = newcomer

    taken = sorted(np.flatnonzero(owners >= 0), key=owners.__getitem__)
    return [(int(items[column]), float(prices[column])) for column in taken]
