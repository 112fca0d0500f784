"""Small districts from a seed, with too few places and too little power for their morning."""

import itertools
import math
import random

from tests.ordinary.studies.generator import clock

BEGINS_H = 7
KINDS = {"commuter": 3, "resident": 2, "taxi": 4, "shopper": 4}  # With their weights.


class District(random.Random):
    """Nine junctions, and a suburb 12 to 20 minutes away. All cars have the default policy."""

    def scenario(self):
        block_m = self.choice([300, 500, 800])
        cells = list(itertools.product(range(3), repeat=2))
        positions = {f"j{x}{y}": [x * block_m, y * block_m] for x, y in cells}
        pairs = itertools.combinations(positions, 2)
        roads = [[a, b] for a, b in pairs if math.dist(positions[a], positions[b]) == block_m]
        self.junctions = list(positions)
        positions["suburb"] = [-1000 * self.randint(10, 16), 0]

        kinds = self.choices(list(KINDS), list(KINDS.values()), k=self.randint(12, 16))
        return {
            "begins_at": clock(BEGINS_H),
            "place": [{"name": name, "position_m": at} for name, at in positions.items()],
            "road": [{"ends": ends} for ends in (*roads, ["suburb", "j00"])],
            "charger": [
                self.site("kerb-1", self.junction(), kw=11),
                self.site("kerb-2", self.junction(), kw=self.choice([11, 22])),
                self.site("fast", self.junction(), kw=self.choice([50, 150])),
                self.site("outer", "suburb", kw=self.choice([11, 50])),
            ],
            "car_park": [self.car_park(f"park-{n}") for n in range(2)],
            "vehicle": [self.car(f"{kind}-{n}", kind) for n, kind in enumerate(kinds)],
        }

    def junction(self):
        return self.choice(self.junctions)

    def money(self, low, high):
        return f"{self.uniform(low, high):.2f}"

    def site(self, name, place, *, kw):
        count = self.randint(1, 2) if kw >= 50 else self.randint(2, 4)
        return {
            "name": name,
            "place": place,
            "price": self.money(0.45, 0.7) if kw >= 50 else self.money(0.25, 0.45),
            "outlets": [{"power_w_max": 1000 * kw}] * count,
            "site_power_w": 1000 * max(kw, 5 * count, round(kw * count * self.uniform(0.3, 1))),
        }

    def car_park(self, name):
        return {
            "name": name,
            "place": self.junction(),
            "bays": self.randint(1, 3),
            "price": self.money(0.5, 3),
        }

    def car(self, name, kind):
        home = "suburb" if self.random() < 0.2 else self.junction()
        # Some begin at the quarter hour, so that they decide at the same moment.
        per_hour = self.choice([4, 60, 60])
        starts = BEGINS_H + self.randint(1, 2 * per_hour) / per_hour
        charge = {"step": "charge", "energy_wh": 1000 * self.randint(8, 28)}
        park = {"step": "park", "duration_s": 60 * self.randint(15, 100)}
        there = {"step": "drive", "to": self.junction()}
        back = {"step": "drive", "to": home}
        if kind == "commuter" and self.random() < 0.4:
            steps = [there, park | {"duration_s": 3600 * self.randint(3, 8)}, back]
        elif kind == "commuter":
            steps = [there, charge | {"leaves_s": clock(starts + self.uniform(2, 8))}, back]
        elif kind == "resident":
            steps = [charge | {"leaves_s": clock(starts + self.uniform(1.5, 10))}]
        else:
            steps = [charge, there] if kind == "taxi" else [there, park, back]

        car = {"name": name, "place": home, "starts_s": clock(starts), "itinerary": steps}
        car |= {"battery": {"capacity_wh": 77_000}, "charge_percent": self.randint(20, 35)}
        return car | ({"hour_value": self.money(2, 30)} if self.random() < 0.5 else {})
