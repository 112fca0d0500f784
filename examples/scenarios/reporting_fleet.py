"""Three cars start almost without money, sell road reports, and charge when they can afford it."""

import tangleway as tw


class Reports(tw.Seller):
    item = "report"

    def quote(self, request):
        return 1.50 + 0.50 * len(request.sales(7_200))  # So that the other cars get a turn.


def earn_and_charge(car):
    if car.hour >= 18:
        print(f"{car.name} ends with {car.balance:.2f} and {car.charge_percent:.0f} %")
        return None
    if car.balance >= 5:
        return {"step": "charge", "energy_wh": "10 kWh", "budget": "5"}
    return {"step": "drive", "depart_s": car.time_s + 1_800}


def buy_reports(city):
    if city.step % 2:
        return {"step": "drive", "depart_s": city.time_s + 1_500}
    return {"step": "buy", "item": "report", "budget": "3"} if city.hour < 17 else None


cars = ("car-1", "car-2", "car-3")
fleet = {"name": "car", "count": 3, "funds": "0.10", "charge_percent": 20}
city = {"name": "city", "funds": "100", "itinerary": buy_reports}
town = {
    "begins_at": "08:00",
    "charger": [{"outlets": 3, "price": "0.40"}],
    "shop": [{"seller": Reports, "owner": car} for car in cars],
    "vehicle": [fleet | {"itinerary": earn_and_charge}, city],
}
run = tw.simulate(town)
for car in cars:
    earned = sum(sale["paid"] for sale in run.sales if sale["owner"] == car)
    paid = sum(sale["paid"] for sale in run.sales if sale["buyer"] == car)
    print(f"{car} earned {earned:.2f}, paid {paid:.2f}")
