"""A car takes the route that an exhaustive search picks by the weights of its policy."""

import itertools
import random

import pytest

import tangleway as tw
from tests.support.shares import slow_after

WEIGHTS = {"balanced": (4, 0.2, 1), "cheapest": (1e-6, 0, 1), "fastest": (1, 0, 0)}
"""The value of an hour, a kilometre and a token."""


def town(roads, tolls, *, policy):
    """Return one drive from p0 to p1; `tolls` has the prices by the numbers of their roads."""
    places = sorted({end for road in roads for end in road["ends"]})
    drive = {"step": "drive", "to": "p1"}
    return {
        "place": [{"name": name, "position_m": [99 * n, 0]} for n, name in enumerate(places)],
        "road": roads,
        "toll_gate": [
            {"name": f"g{n}", "road": roads[n]["ends"], "at_m": 100, "price": f"{price:.2f}"}
            for n, price in tolls.items()
        ],
        "vehicle": [{"place": "p0", "policy": policy, "funds": "99", "itinerary": [drive]}],
    }


def road(first, second, length_m, speed_kmh, **more):
    ends = [f"p{first}", f"p{second}"]
    return {"ends": ends, "length_m": length_m, "speed_limit_kmh": speed_kmh, **more}


def random_network(seed):
    dice = random.Random(seed)
    chain = [0, *range(2, dice.randint(4, 9)), 1]
    others = [each for each in itertools.combinations(chain, 2) if dice.random() < 0.4]
    pairs = dict.fromkeys(others, True) | dict.fromkeys(itertools.pairwise(chain), False)
    roads = []
    for pair, may_be_one_way in pairs.items():
        length_m = dice.randint(500, 4_000) * (chain.index(pair[1]) - chain.index(pair[0]))
        speed_kmh = dice.choice([20, 30, 50, 80, 130])
        roads.append(road(*pair, length_m, speed_kmh, one_way=may_be_one_way and length_m % 5 == 0))
    share = dice.choice([0, 0.2, 0.6])
    return roads, {
        n: dice.randint(1, 150) / 100 for n in range(len(roads)) if dice.random() < share
    }


def all_routes(roads, tolls, place="p0", seen=()):
    """Yield the hours, kilometres and toll of every route to p1 without a loop."""
    if place == "p1":
        yield 0, 0, 0
        return
    for number, each in enumerate(roads):
        first, second = each["ends"]
        onward = second if place == first else first
        if (place == first or (place == second and not each.get("one_way"))) and onward not in seen:
            km = each["length_m"] / 1_000
            for rest in all_routes(roads, tolls, onward, (*seen, place)):
                leg = km / each["speed_limit_kmh"], km, tolls.get(number, 0)
                yield tuple(map(sum, zip(leg, rest, strict=True)))


def check_choice(roads, tolls, policy):
    def score(route):
        return sum(weight * each for weight, each in zip(WEIGHTS[policy], route, strict=True))

    _, km, toll = min(all_routes(roads, tolls), key=score)

    [drive] = tw.simulate(town(roads, tolls, policy=policy)).steps

    assert (drive["km"], drive["paid"]) == pytest.approx((km, toll), abs=1e-3)


@pytest.mark.parametrize("seed", slow_after(20, range(200)))
def test_balanced_car_takes_the_best_route_of_a_random_network(seed):
    check_choice(*random_network(seed), "balanced")


@pytest.mark.parametrize("tolls", [{}, {0: 1}], ids=["no gate", "gate"])
def test_balanced_car_takes_a_shorter_but_slower_free_road(tolls):
    roads = [road(0, 1, 9_000, 130), road(0, 2, 5_000, 120), road(2, 1, 5_000, 120)]
    check_choice([*roads, road(0, 3, 2_500, 50), road(3, 1, 2_500, 50)], tolls, "balanced")


@pytest.mark.parametrize("policy", slow_after(1, list(WEIGHTS)))
def test_car_finds_the_best_route_among_all_ways_round_eight_gates_in_a_row(policy):
    chain = [0, *range(2, 9), 1]
    roads = [road(*pair, 1_000, 100) for pair in itertools.pairwise(chain)]
    for number, (first, second) in enumerate(itertools.pairwise(chain), start=10):
        roads += [road(first, number, 1_000, 50), road(number, second, 1_000, 50)]

    check_choice(roads, {n: 2 if n % 2 else 0.01 for n in range(8)}, policy)
