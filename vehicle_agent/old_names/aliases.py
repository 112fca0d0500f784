"""Earlier names, which programs may still import from the package."""

from vehicle_agent.budget import SpendingLimits
from vehicle_agent.real.charge_request import HomeChargeRequest
from vehicle_agent.simulated.market.policy import POLICY_COUNTERS_MAX, BuyingPolicy, OfferConditions
from vehicle_agent.simulated.roads.road import RouteCrossing

COUNTERS_MAX = POLICY_COUNTERS_MAX
Passage = RouteCrossing
HomeWish = HomeChargeRequest
Wish = OfferConditions
Purse = SpendingLimits
Policy = BuyingPolicy
