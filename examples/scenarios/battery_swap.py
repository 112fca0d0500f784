"""Simulates a battery swap. Add `live` for real processes, or a card's file to sell for real."""

import sys

import tangleway as tw


class BatterySwap(tw.Seller):
    item = "pack"
    stock = 3
    service_s = 300
    takings = 0

    def quote(self, request):
        if self.stock == 0:
            return tw.Refusal("no charged pack is left")
        return 7 if self.stock == 1 else 5

    def negotiate(self, talk):
        return max(talk.bid, talk.asks[0] - 0.50)

    def deliver(self, sale):
        self.takings += sale.price
        print(f"{sale.time:%H:%M} swap for {sale.price:.2f}, takings {self.takings:.2f}")


car = {"patience_s": "20 min", "itinerary": [{"step": "buy", "item": "pack"}]}
town = {
    "begins_at": "08:00",
    "shop": [{"name": "swap", "seller": BatterySwap}],
    "vehicle": [car | {"starts_s": f"08:0{n}"} for n in (1, 2, 3, 4)],
}
town["vehicle"][1]["negotiate"] = lambda talk: 4 if talk.round == 0 else talk.ask

if __name__ == "__main__":
    match sys.argv[1:]:
        case []:
            for step in tw.simulate(town, seed=1).steps:
                print("{vehicle} waited {wait_h:.2f} h and paid {paid:.2f} {reason}".format(**step))
        case ["live"]:
            tw.run(town | {"speed": 20})
        case [card]:
            tw.sell(BatterySwap, name="swap", card=card)
