"""One sale: `charging_seller` offers an outlet, `delivery` delivers, and `readings` meters.

The other modules work between sales, or on what only some sales or devices need.
"""
