"""Races bidding strategies against a charger that concedes a quarter of the gap in each round."""

import tangleway as tw


def charger(talk):
    if talk.bid < 0.20:
        return tw.Refusal("this bid is not serious")
    return talk.ask - (talk.ask - talk.bid) / 4


def patient(talk):
    """Begin at 0.30, add a cent in each round, and take the last price."""
    return 0.30 + 0.01 * talk.round if talk.rounds_left else talk.ask


def split(talk):
    """Bid 0.30, then the middle, and take the answer."""
    if talk.round == 0:
        return 0.30
    return (talk.bid + talk.ask) / 2 if talk.round == 1 else talk.ask


def stubborn(talk):
    """Pay 0.32 or walk away."""
    return 0.32 if talk.round < 2 or talk.ask <= 0.32 else tw.Refusal("too expensive")


def town(strategy):
    site = {"outlets": 1, "price": "0.50", "pricing": {"negotiate": charger, "floor_percent": 60}}
    car = {"negotiate": strategy, "itinerary": [{"step": "charge", "energy_wh": "10 kWh"}]}
    return {"charger": [site], "vehicle": [car]}


if __name__ == "__main__":
    for strategy in (None, patient, split, stubborn):
        run = tw.simulate(town(strategy), seed=1)
        [step] = run.steps
        name = strategy.__name__ if strategy else "default"
        print(f"{name}: {step['kwh']:g} kWh for {step['paid']:.2f} {step['reason']}")
        for row in run.negotiations:
            print("  {round}  ask {ask!s:9} bid {bid!s:9} {outcome} {reason}".format(**row))
