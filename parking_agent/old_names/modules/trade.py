"""The old name of `parking_agent.parking_seller`."""

import sys

from parking_agent import parking_seller

vars(parking_seller).update(ParkingTrade=parking_seller.ParkingSeller)
sys.modules[__name__] = parking_seller
