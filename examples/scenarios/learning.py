"""A Gymnasium environment with four outlets, and a policy that learns when to charge and sell."""

import gymnasium as gym
import numpy as np

import tangleway as tw

USUAL_PRICES = np.array([0.2] * 6 + [0.4] * 5 + [0.15] * 5 + [0.4] * 8)


class Charging(gym.Env):
    """An episode is a random working day. An action is each outlet's signed share of 11 kW."""

    def __init__(self):
        self.action_space = gym.spaces.Box(-1, 1, (4,))
        self.observation_space = gym.spaces.Box(-1, 1, (4, 3))

    def reset(self, seed=None, options=None):
        super().reset(seed=seed)
        cars = enumerate(self.np_random.uniform([6, 13, 5], [10, 19, 25], (4, 3)))
        day = [{"outlet": n, "arrival": a, "departure": d, "kwh": kwh} for n, (a, d, kwh) in cars]
        day = [car | {"spare_kwh": 15} for car in day]  # Each battery may fall by 15 kWh.
        prices = USUAL_PRICES + self.np_random.normal(0, 0.05, 24)
        self.site = tw.ReplaySite(day, limit_kw=22, prices=prices, round_trip_percent=85)
        return self.observe(), {}

    def step(self, action):
        row = self.site.step({str(n): 11_000 * float(share) for n, share in enumerate(action)})
        reward = -row["cost"] - 2 * row["missing_kwh"]
        return self.observe(), reward, self.site.state is None, False, {}

    def observe(self):
        """For each car: 1, its spare time, and what waiting could save a kWh."""
        seen = np.zeros((4, 3), np.float32)
        state = self.site.state
        for car in state.cars if state else ():
            spare_h = car.leaves_in_s / 3600 - car.missing_wh / car.power_w_max
            lowest = min(state.prices[: round(car.leaves_in_s / 900)])
            seen[int(car.outlet)] = 1, spare_h / 15, state.prices[0] - lowest
        return seen


def mean_reward(weights, days):
    env = Charging()
    total = 0
    for day in days:
        seen = env.reset(seed=day)[0]
        done = False
        while not done:
            seen, reward, done, _, _ = env.step(np.sign(seen @ weights))
            total += reward
    return total / len(days)


if __name__ == "__main__":  # The cross-entropy method: sample around the best weights so far.
    draw = np.random.default_rng(1)
    mean = [0, 0, 0]
    spread = [0.1, 1, 1]
    for _ in range(4):
        tried = draw.normal(mean, spread, (16, 3))
        best = tried[np.argsort([mean_reward(weights, range(4)) for weights in tried])[-4:]]
        mean = best.mean(axis=0)
        spread = best.std(axis=0)
    for name, weights in {"uncontrolled": [1, 0, 0], "learned": mean}.items():
        print(f"{name}: {-mean_reward(weights, range(1000, 1020)):.2f} a day, on 20 new days")
