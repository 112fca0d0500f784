"""Earlier names, which programs may still import from the package."""

from vehicle_agent.budget import SpendingLimits
from vehicle_agent.charge_request import HomeChargeRequest
from vehicle_agent.policy import OfferConditions
from vehicle_agent.road import RouteCrossing

Passage = RouteCrossing
HomeWish = HomeChargeRequest
Wish = OfferConditions
Purse = SpendingLimits
