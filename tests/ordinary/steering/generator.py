"""A generated study, and what a script does to it at random times."""

import math
from typing import NamedTuple

from tests.ordinary.studies.generator import BEGINS, HOUR, Study

SHARES = {  # The probability of each. All are assumptions.
    "lasts": 0.4,
    "validators": 0.1,
    "a fault": 0.1,
    "a shop": 0.3,
    "a queue at the gate": 0.3,
    "a shared limit": 0.2,
    "several at once": 0.35,
    "at a quarter hour": 0.4,
    "a mistake": 0.1,
}
KINDS = {"price": 3, "limit": 3, "close": 2, "open": 1, "add": 3, "fail": 3}


class Call(NamedTuple):
    """A call of a town's method, or a mistake, which it must refuse."""

    at_s: int
    method: str
    subject: object
    keys: dict
    is_mistake: bool = False


def buys_every_third_hour(site):
    sellers = [car.outlet for car in site.cars if car.sells_at < math.inf]
    return dict.fromkeys(sellers, -7_000) if site.time_s // HOUR % 3 == 0 else {}


class SteeredStudy(Study):
    """A `scenario` that a file can hold, and the `calls` of its script."""

    def write(self, folder):
        scenario = super().write(folder).scenario
        for site in (each for each in scenario["charger"] if "control" in each):
            site["control"] = f"{__name__}:buys_every_third_hour"
        for car in (each for each in scenario["vehicle"] if callable(each["itinerary"])):
            car["itinerary"] = list(car["itinerary"].steps)
        self.add_variety(scenario)
        self.offline_until_s = {}
        self.closed = []
        times_s = sorted(self.time_s() for _ in range(self.randint(1, 5)))
        times_s = [at_s for at_s in times_s for _ in range(self.calls_at_once())]
        self.calls = [self.call(at_s) for at_s in times_s]
        return self

    def make_slip(self, car, pricing):
        self.slip = None

    def draws(self, what):
        return self.random() < SHARES[what]

    def add_variety(self, scenario):
        self.span_s = (3 if self.theme in ("hub", "shopping", "evening") else 6) * HOUR
        if self.draws("lasts"):
            self.span_s *= 2
            scenario["lasts_s"] = self.span_s + self.randint(1, 8) * HOUR
        if self.draws("validators") and self.theme == "hub":
            scenario["validator"] = [{"name": f"validator-{number}"} for number in range(4)]
        if self.draws("a fault") and self.theme == "hub":
            whom = self.choice(["node", scenario["charger"][0]["name"]])
            scenario["fault"] = [{"kill": whom, "at_s": self.randint(600, HOUR), "away_s": 120}]
        if self.draws("a shop"):
            scenario["shop"] = [{"name": "wash", "item": "wash", "price": self.money(3, 9)}]
            scenario["vehicle"][0]["itinerary"].append({"step": "buy", "item": "wash"})
        for gate in scenario["toll_gate"]:
            if self.draws("a queue at the gate"):
                gate["service_s"] = self.choice([12, 60])
        if scenario["charger"][1:] and self.draws("a shared limit"):
            names = [site["name"] for site in scenario["charger"]]
            scenario["grid"] = {"limit_w": 1000 * self.randint(22, 60), "sites": names}

    def time_s(self):
        at_s = int(self.span_s * self.random() ** 2)
        return at_s // 900 * 900 if self.draws("at a quarter hour") else at_s

    def calls_at_once(self):
        return self.randint(2, 3) if self.draws("several at once") else 1

    def call(self, at_s):
        scenario = self.scenario
        site = self.choice(scenario["charger"])
        kinds = ("charger", "car_park", "toll_gate", "shop")
        seller = self.choice([each for kind in kinds for each in scenario.get(kind, ())])
        if self.draws("a mistake"):
            return Call(at_s, *self.mistake(site), is_mistake=True)
        match self.choices(list(KINDS), KINDS.values())[0]:
            case "price":
                price = {"price": self.money(0.1, 0.9) if "outlets" in seller else self.money(1, 4)}
                return Call(at_s, "set", seller["name"], price, is_mistake=has_no_price(seller))
            case "limit":
                share = self.choice([0, 1, self.uniform(0.1, 0.9), self.uniform(0.1, 0.9)])
                return Call(
                    at_s, "set", site["name"], {"limit_w": int(share * site["site_power_w"])}
                )
            case "close":
                self.closed.append(seller["name"])
                return Call(at_s, "set", seller["name"], {"closed": True})
            case "open":
                name = self.closed.pop() if self.closed else seller["name"]
                return Call(at_s, "set", name, {"closed": False})
            case "add":
                return Call(at_s, "add", self.visitor(at_s), {})
        others = ["node", "node", *(each["name"] for each in scenario.get("validator", ())[:1])]
        name = self.choice([site["name"], seller["name"], *others])
        for_s = self.choice([1, 30, 300, 1200, 1200, HOUR, 4 * HOUR])
        if is_offline := at_s <= self.offline_until_s.get(name, -1):
            return Call(at_s, "fail", name, {"for_s": f"{for_s} s"}, is_mistake=is_offline)
        self.offline_until_s[name] = at_s + for_s
        return Call(at_s, "fail", name, {"for_s": f"{for_s} s"})

    def visitor(self, at_s):
        charge = {"step": "charge", "energy_wh": 1000 * self.randint(2, 20)}
        if self.random() < 0.3:
            minutes = round(60 * BEGINS[self.theme] + at_s / 60) + self.randint(30, 240)
            charge["leaves_s"] = f"{minutes // 60 % 24:02}:{minutes % 60:02}"
        steps = [{"step": "drive", "to": "centre"}, charge]
        if self.parks:
            steps.append({"step": "park", "duration_s": 60 * self.choice([15, 60])})
        car = {"place": self.choice(["home", "hill", "centre"]), "count": self.choice([1, 1, 3])}
        return car | {"charge_percent": self.randint(15, 45), "itinerary": steps}

    def mistake(self, site):
        return self.choice(
            [
                ("set", "nobody", {"closed": True}),
                ("set", site["name"], {"limit_w": "20 MW"}),
                ("set", site["name"], {"price": "-1"}),
                ("add", {"place": "nowhere"}, {}),
                ("add", {"place": "home", "name": "car0"}, {}),
                ("fail", "node", {"for_s": 0}),
            ]
        )


def has_no_price(seller):
    """Return whether a seller follows day-ahead prices, or has bands instead of an hourly price."""
    pricing = seller.get("pricing", {})
    kinds = [each["kind"] for each in pricing.get("tariff", {}).get("elements", ())]
    return "prices_file" in pricing or ("bays" in seller and "time" not in kinds)
