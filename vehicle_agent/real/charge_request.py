"""The charge request of a real car's owner, which replaces an itinerary."""

from typing import Annotated

import msgspec

from tangleway.settings import MONEY
from vehicle_agent.battery import Percent
from vehicle_agent.drivers import CarDataOptions, CarValue


class HomeChargeRequest(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A car's needs whenever it is plugged in at home."""

    seller: str
    """The name of the charging site at home. If several sites have this name, `@` and the first
    digits of its key follow."""
    outlet: str
    """The outlet at which the car charges."""
    to_percent: Percent = 80
    """The wanted state of charge. [%]"""
    by: Annotated[str, msgspec.Meta(pattern=r"^([01]\d|2[0-3]):[0-5]\d\Z")] = "07:00"
    """Time of day at which the car is needed, by this machine's clock. The limit `at_most` applies
    from this time to the same time on the next day."""
    at_most: Annotated[int, MONEY, msgspec.Meta(gt=0)]
    """The highest cost of charging in a day. [base units]"""
    data: CarDataOptions
    """The source of the car's data."""

    def __post_init__(self) -> None:
        if CarValue.PLUGGED not in self.data.topics():
            raise ValueError("[wish] needs the cable's state: set plugged and charging in data")
