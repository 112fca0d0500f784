"""A sealed-bid auction of one slot: the highest bidder wins, and pays the second-highest bid.

Each car comes twice. Before 08:10, its counter-offer is its bid. Afterwards, it asks for the slot.
"""

import tangleway as tw

RESERVE = 1
OPENING_PRICE = 10
CLOSES_S = 8 * 3_600 + 600


class Auction(tw.Seller):
    item = "slot"
    stock = 1

    def __init__(self):
        self.bids = {}

    def quote(self, request):
        if request.at_s < CLOSES_S:
            return OPENING_PRICE  # Above all bids, so that each car makes a counter-offer.
        if request.address != max(self.bids, key=self.bids.get, default=None):
            return tw.Refusal("outbid")
        return sorted([RESERVE, *self.bids.values()])[-2]

    def negotiate(self, talk):
        if talk.bid >= RESERVE:
            self.bids[talk.request.address] = talk.bid
        return tw.Refusal("your bid is noted")


def bidder(value):
    buy = {"step": "buy", "item": "slot", "budget": "10"}
    steps = [buy, {"step": "drive", "depart_s": "08:15"}, buy]
    car = {"name": f"bids-{value}", "funds": "10", "patience_s": "2 min"}
    return car | {"negotiate": lambda talk: min(value, talk.ask), "itinerary": steps}


bidders = [bidder(value) for value in (4, 9, 6)]
run = tw.simulate({"begins_at": "08:00", "shop": [{"seller": Auction}], "vehicle": bidders})
for sale in run.sales:
    print(f"{sale['buyer']} wins, and pays {sale['paid']:.2f}")
