"""The plans of visitors at a charging site, and the results of their visits."""

from enum import StrEnum
from typing import Annotated

import msgspec

from tangleway.runtime import AgentSettings, Name

VISITORS_ROLE = "visitors"

ROUNDING_WH = 10
"""A car counts as charged if no more energy than this is missing, because cars report whole
percents. [Wh]"""

VISITS_FILE = "visits.json"
"""The file in the visitors' folder with all results."""


class PaysWith(StrEnum):
    """The ways in which a visitor can pay."""

    PHONE = "phone"
    """On the kiosk's page, with a prepaid card."""
    CARD = "card"
    """With an RFID card. The visitor first links it to a prepaid card."""
    CAR_ID = "car_id"
    """With a car that identifies itself when it is plugged in, and that the visitor has linked to a
    prepaid card."""
    CHARGE_REQUEST = "wish"
    """Through the car's own agent, which charges according to the charge request in its settings.
    The visitor has the same name as that vehicle."""


class PlannedVisit(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A visitor's plan."""

    who: Name
    """The visitor's name."""
    pays_with: PaysWith
    """The visitor's way to pay."""
    outlet: Annotated[int, msgspec.Meta(ge=1)]
    """The number of the outlet."""
    energy_wh: Annotated[int, msgspec.Meta(gt=0)]
    """How much energy the car needs. [Wh]"""


class VisitorsSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of a site's visitors."""

    site: Name
    """The charging site."""
    visits: Annotated[tuple[PlannedVisit, ...], msgspec.Meta(min_length=1)]
    """The visitors' plans; visitors of the same outlet come one after the other."""
    station: str = "CP1"
    """The identity of the site's station."""
    power_w: Annotated[int, msgspec.Meta(gt=0)] = 150_000
    """The power that each car takes. [W]"""
    page: str
    """The address of the kiosk's pages."""
    desk: str
    """The socket on which the kiosk makes prepaid cards."""
    stations: str
    """The address to which the site's stations connect."""


class VisitResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a visit: the delivery and the payment."""

    who: str
    pays_with: PaysWith
    outlet: str
    began_us: int
    """When the visitor came. [µs since the Unix epoch]"""
    ended_us: int
    """When the visitor left. [µs since the Unix epoch]"""
    wanted_wh: int
    """The energy that the car needed. [Wh]"""
    energy_wh: int
    """The delivered energy, according to the outlet's display. [Wh]"""
    taps: int
    """How often the visitor has ordered a charge: on the web page, with a card, or by plugging
    in."""
    receipts: tuple[int, ...]
    """The amount of each receipt. [base units]"""
    spent: int
    """Amount by which the balance of the visitor's prepaid card has fallen. [base units]"""
    waited_s: float
    """The longest time without power while the car needed energy. [real s]"""
