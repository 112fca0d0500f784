"""The settings of a feeder's agent."""

from typing import Annotated, Any

import msgspec

from ledger_core import currency_in_use
from tangleway.basics.add_ons import load_add_on
from tangleway.capacity import QUARTERS_A_DAY, OperatorSettings, PowerOptions, QuarterClock
from tangleway.negotiation import Asked, HourPrice
from tangleway.runtime import UTC, AgentSettings, PublicKey, check_zone, clock_us

Watts = Annotated[int, msgspec.Meta(ge=0, le=1_000_000_000, extra={"doubted_below": 1_000})]
"""The power of a feeder, a line that supplies a district. Less than a kilowatt is probably a
mistake in the unit. [W]"""


class CapacityPricing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The price settings of a feeder.

    Raises:
        ValueError: The time zone is unknown.
    """

    price: Asked
    """Price of a guaranteed kW for an hour. [base units]"""
    interruptible_percent: Annotated[int, msgspec.Meta(ge=1, le=100)] = 60
    """Price of interruptible capacity, relative to `price`. [%]"""
    credit_percent: Annotated[int, msgspec.Meta(ge=0, le=100)] = 100
    """Compensation if a site did not get guaranteed capacity, as a share of the capacity's price.
    The site does not pay for the missing capacity. In addition, its next capacity is cheaper by
    this amount. [%]"""
    hours: tuple[HourPrice, ...] = ()
    """Hours with a different price. If several entries include an hour, the first one applies."""
    time_zone: str = ""
    """Time zone for `hours` and `others_w`, such as `Europe/Berlin`. Without it, `hours` are in
    UTC, and the highest value of `others_w` applies all day."""

    def __post_init__(self) -> None:
        check_zone(self.time_zone or UTC)


class FeederSite(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    key: PublicKey
    """The public key of the site's account."""
    minimum_w: Annotated[int, msgspec.Meta(ge=0, le=1_000_000_000)]
    """The site's guaranteed power, which is always kept free. [W]"""


class FeederSettings(AgentSettings, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of a feeder with bookings.

    Raises:
        ValueError: The feeder's capacity is 0, or less than the guaranteed power.
    """

    position_m: tuple[float, float] = (0.0, 0.0)
    """The feeder's position in its advert. [m]"""
    limit_w: Watts
    """The feeder's capacity. [W]"""
    sites: Annotated[dict[str, FeederSite], msgspec.Meta(min_length=1, max_length=1_000)]
    """The sites that are connected to the feeder and may book its capacity. Each key is a site's
    name."""
    others_w: Annotated[
        tuple[Annotated[int, msgspec.Meta(ge=0)], ...], msgspec.Meta(max_length=QUARTERS_A_DAY)
    ] = (0,)
    """Expected use by homes and firms over a day. Each value applies to an equal part of the day:
    with 24 values, each applies to an hour. Several values need `pricing.time_zone`. [W]"""
    others_topic: str | None = None
    """Topic on which a meter publishes the current use by homes and firms. While it is silent or
    unreadable, sites get only their minimum. [W]"""
    others_format: PowerOptions = PowerOptions()
    """How to read `others_topic`, if a message is not just a number of watts."""
    operator: OperatorSettings | None = None
    """The connection to the grid operator through a driver, as at a charging site."""
    limit_topic: str | None = None
    """MQTT topic on which the grid operator publishes the feeder's limit. Leave out `operator` if
    you set this. [W]"""
    limit_format: PowerOptions = PowerOptions()
    """Likewise for `limit_topic`."""
    failsafe_w: Watts | None = None
    """The highest limit while `limit_topic` is silent or unreadable. Without it, sites then get
    only their minimum. [W]"""
    load_topic: str | None = None
    """Topic on which a meter publishes the current total load, for display only. [W]"""
    load_format: PowerOptions = PowerOptions()
    """Likewise for `load_topic`."""
    spare_w: Annotated[int, msgspec.Meta(ge=0)] = 0
    """Power kept in reserve, in case homes and firms use more before the sites have reduced theirs.
    [W]"""
    silent_s: Annotated[float, msgspec.Meta(gt=0, le=86_400)] = 120
    """Time without a message after which the operator or the meter counts as offline.
    [simulated s]"""
    late_percent: Annotated[int, msgspec.Meta(ge=0, le=100)] = 50
    """Share of the bookable capacity that is reserved for late bookings. It is divided equally
    among the sites, and becomes free when the quarter hour begins. [%]"""
    slice_s: Annotated[float, msgspec.Meta(ge=30, le=900)] = 300
    """How long capacity is provided before the buyer must send the next voucher. [simulated s]"""
    pricing: CapacityPricing

    def __post_init__(self) -> None:
        if not self.others_w or QUARTERS_A_DAY % len(self.others_w):
            raise ValueError(
                "others_w needs 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48 or 96 values a day"
            )
        if self.operator is not None and self.limit_topic is not None:
            raise ValueError("operator and limit_topic have the same purpose: leave out one")
        if not self.limit_w:
            raise ValueError("limit_w must be above 0")
        if self.minimum_w > self.limit_w:
            raise ValueError("sites: the sum of their minimum_w must not be above limit_w")

    @property
    def minimum_w(self) -> int:
        """Guaranteed power of all sites together. [W]"""
        return sum([each.minimum_w for each in self.sites.values()])

    @property
    def lacks_time_zone(self) -> bool:
        """Whether `others_w` depends on a local time that is unknown. A scenario has its own."""
        is_real = clock_us(self.clock, now_us=0) is not None
        return is_real and len(set(self.others_w)) > 1 and not self.pricing.time_zone

    def own_doubts(self) -> tuple[str, ...]:
        """Return warnings about these settings; see `settings_warnings`."""
        zone = "others_w: its highest value applies all day: set pricing.time_zone"
        return (zone,) if self.lacks_time_zone else ()

    @property
    def prices(self) -> dict[str, str]:
        """The normal price of capacity, as text; at certain hours, the price may be different."""
        if currency := currency_in_use():
            return {"capacity": currency.format_price(self.pricing.price, per="/kW and hour")}
        return {"capacity": f"{self.pricing.price / 1_000_000:g} tokens a kW and hour"}

    def new_feeder(self, quarters: QuarterClock) -> Any:  # noqa: ANN401 (a class of the extra)
        """Create the `Feeder` that these settings describe, without any bookings.

        Args:
            quarters: Gives the time of day.
        """
        others_w = (max(self.others_w),) if self.lacks_time_zone else self.others_w
        length = QUARTERS_A_DAY // len(others_w)
        return load_add_on("grid", "feeder").Feeder(
            self.limit_w,
            minimum_w=self.minimum_w,
            others_w=lambda quarter: others_w[quarters.of_day(quarter) // length],
            sites=tuple(self.sites),
            late_percent=self.late_percent,
        )
