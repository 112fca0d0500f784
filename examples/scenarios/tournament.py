"""Races three bargaining strategies against a moody charger, and plots them in tournament.png."""

from statistics import mean

import tangleway as tw


def moody(talk):
    if talk.round > 1 and talk.random.random() < 0.1:
        return tw.Refusal("enough haggling")
    return talk.ask - (talk.ask - talk.bid) * talk.random.uniform(0, 0.5)


STRATEGIES = {
    "one bid": lambda talk: talk.ask if talk.bids else 0.30,
    "patient": lambda talk: 0.30 + 0.01 * talk.round if talk.rounds_left else talk.ask,
    "target": lambda talk: 0.30 if talk.ask > 0.40 and talk.rounds_left else talk.ask,
}
SEEDS = range(30)


def agreed_prices(strategy):
    site = {"outlets": 1, "price": "0.50", "pricing": {"negotiate": moody, "floor_percent": 60}}
    car = {"negotiate": strategy, "itinerary": [{"step": "charge", "energy_wh": "2 kWh"}]}
    town = {"charger": [site], "vehicle": [car]}
    for seed in SEEDS:
        rounds = tw.simulate(town, seed=seed).negotiations
        yield from (row["ask"] for row in rounds if row["outcome"] == "agreed")


results = {name: list(agreed_prices(strategy)) for name, strategy in STRATEGIES.items()}
for name, prices in results.items():
    print(f"{name}: {len(prices)} of {len(SEEDS)} agreed, at {mean(prices or [0]):.3f} per kWh")

try:
    from matplotlib import pyplot as plt
except ImportError:
    print("For a plot, run: pip install matplotlib")
else:
    labels = [f"{name}\n{len(prices)} of {len(SEEDS)} agreed" for name, prices in results.items()]
    plt.boxplot(list(results.values()))
    plt.gca().set(xticklabels=labels, ylabel="Agreed price per kWh (list price 0.50)")
    plt.savefig("tournament.png")
