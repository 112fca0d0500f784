"""Divides the surplus of each quarter hour among the members of a community.

The manager and every member use the same functions. A member needs only its own readings and three
sums for each quarter hour. Shares are rounded down, so none depends on another member's rounding.

A member has *drawn* energy from the grid, or *fed* it in. *Bought* and *sold* are the parts of
these that came from neighbours, or went to them. What is fed in is divided *by need*, in proportion
to what each member draws, or in *fixed shares*, whose unused part goes to the grid.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

MILLI_WH_PER_KWH = 1_000_000

WHOLE_SHARE = 1_000_000
"""Fixed shares are counted in millionths."""

QUARTER_ENERGY_MAX = 3_000 * MILLI_WH_PER_KWH
"""The most energy of a community in a quarter hour, which is 12 MW. The product of two such values
still fits into 64 bits. [mWh]"""

Quarters = NDArray[np.int64]
"""A value for each quarter hour, or a row of such values for each member."""


class QuarterSums(NamedTuple):
    """The sums of all members for each quarter hour; every member gets them. [mWh]"""

    drawn: Quarters
    fed: Quarters
    shared: Quarters
    """The part of `fed` that neighbours have used."""


def quarter_sums(drawn: Quarters, fed: Quarters, shares: Quarters | None) -> QuarterSums:
    """Return the sums of all members, from a row of readings and of fixed shares for each."""
    # `bought` needs only the first two sums, so the third starts as a placeholder.
    sums = QuarterSums(drawn.sum(axis=0), fed.sum(axis=0), shared=np.zeros(0, np.int64))
    return sums._replace(shared=bought(drawn, sums, shares).sum(axis=0))


def bought(drawn: Quarters, sums: QuarterSums, share: Quarters | None) -> Quarters:
    """Return what a member gets from its neighbours in each quarter hour. [mWh]

    Args:
        share: The member's fixed share in millionths; None divides in proportion to need.
    """
    if share is not None:
        fixed: Quarters = np.minimum(drawn, sums.fed * share // WHOLE_SHARE)
        return fixed
    by_need: Quarters = drawn * np.minimum(sums.drawn, sums.fed) // np.maximum(sums.drawn, 1)
    return by_need


def sold(fed: Quarters, sums: QuarterSums) -> Quarters:
    """Return what neighbours get from a member in each quarter hour. [mWh]"""
    return fed * sums.shared // np.maximum(sums.fed, 1)


def kwh_text(energy_milli_wh: float) -> str:
    """Return an energy for people, such as `1,033.312 kWh`."""
    return f"{energy_milli_wh / MILLI_WH_PER_KWH:,.3f} kWh"
