"""Earlier names, which programs may still import from the package."""

from vehicle_agent.budget import SpendingLimits
from vehicle_agent.real.charge_request import HomeChargeRequest
from vehicle_agent.simulated.market.policy import OfferConditions
from vehicle_agent.simulated.roads.road import RouteCrossing

Passage = RouteCrossing
HomeWish = HomeChargeRequest
Wish = OfferConditions
Purse = SpendingLimits
