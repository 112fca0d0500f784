"""The table of a change: what a script or a scenario's file does to a running town."""

from typing import Annotated

import msgspec

from ledger_core import SUPPLY_MAX
from ledger_core.units import S_PER_DAY
from scenarios.schema.member_tables import VehicleTable
from scenarios.schema.trust_tables import SimulatedTime
from tangleway.runtime import Name
from tangleway.settings import MONEY

OUTAGE_MAX_S = 366 * S_PER_DAY
"""Longest failure. [simulated s]"""


class ChangeTable(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A change that nobody in the town expects. It has one of the keys `set`, `add` and `fail`.

    It follows everything else that happens at its time.

    Raises:
        ValueError: Its keys do not belong together.
    """

    at_s: SimulatedTime
    """When the change is made. [simulated s]"""
    set: Name | None = None
    """The seller that gets a new `price` or `limit_w`, or is `closed`."""
    price: Annotated[int, MONEY, msgspec.Meta(ge=0, le=SUPPLY_MAX)] | None = None
    """The new list price of a kWh, an hour, a crossing or an item. Agreed sales keep their price.
    [base units]"""
    limit_w: Annotated[int, msgspec.Meta(ge=0)] | None = None
    """The most that a charging site's outlets draw together, up to its `site_power_w`. [W]"""
    closed: bool | None = None
    """Whether the seller refuses new customers. Agreed sales go on."""
    add: VehicleTable | None = None
    """Vehicles that join the town, like a table of `vehicle`. By default they are named `added-1`,
    `added-2` and so on, and have funds of 1,000.00."""
    fail: Name | None = None
    """The seller, validator or `node` that loses its power supply."""
    for_s: Annotated[float, msgspec.Meta(gt=0, le=OUTAGE_MAX_S)] | None = None
    """How long the failure lasts. [simulated s]"""

    def __post_init__(self) -> None:
        has_values = any(each is not None for each in (self.price, self.limit_w, self.closed))
        if [self.set, self.add, self.fail].count(None) != 2:
            raise ValueError("a change needs exactly one of the keys set, add and fail")
        if self.set is not None and not has_values:
            raise ValueError("set changes nothing: add price, limit_w or closed")
        if self.set is None and has_values:
            raise ValueError("price, limit_w and closed need a seller: name it in set")
        if (self.fail is None) != (self.for_s is None):
            raise ValueError("fail and for_s belong together: write both or neither")
