"""Prices that depend on the buyer: discounts for groups, and a site's own price function.

- `CustomerPricing` has the settings, which are part of `[pricing]` for all sellers of places;
- `BuyerPrices` applies them to the tariff of an offer;
- a site's own function (`pricing.hook`) gets a `PriceRequest`, and returns a price, a refusal
  or a tariff: see `priced` and `discounted`;
- a bargaining strategy (`negotiate`) gets a `Negotiation`;
- `Seller` is the base class of users' own sellers, which `own_shop` runs.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
