"""Compares four rules for scarce power with the optimum. It needs pandas, SciPy and matplotlib."""

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from scipy import optimize, sparse

import tangleway as tw

# The demand charge is for each kW of the highest quarter hour.
LIMIT_KW = 35
PEAK_PRICE = 15
PRICES = np.repeat([0.15, 0.30, 0.20, 0.35], 6)  # For each hour of a day.
RULES = {
    "equal shares": None,
    "first come": lambda car: -car.plugged_in_s,
    "earliest deadline": lambda car: car.leaves_in_s,
    "least laxity": lambda car: car.leaves_in_s - car.missing_wh * 3600 / car.power_w_max,
}


def optimum(cars):
    """Return the kW by quarter hour that deliver most energy, and do so at the lowest cost."""
    spans = (4 * cars[["arrival_h", "departure_h"]]).round().astype(int).to_numpy()
    car, quarter = np.array([(i, q) for i, span in enumerate(spans) for q in range(*span)]).T
    # The variables are each car's kW in each of its quarter hours, and then the peak.
    ones = np.ones(len(car))
    at = np.arange(len(car))
    kwh = sparse.coo_array((ones / 4, (car, at)))
    kw = sparse.coo_array((ones, (quarter, at)))
    reward = 100 * PEAK_PRICE  # A delivered kWh outweighs any cost.
    plan = optimize.linprog(
        np.append((PRICES[quarter // 4 % 24] - reward) / 4, PEAK_PRICE),
        sparse.block_array([[kwh, None], [kw, -np.ones((kw.shape[0], 1))]]),
        np.append(cars.wanted_kwh, np.zeros(kw.shape[0])),
        bounds=[(0, most) for most in (*cars.max_kw.to_numpy()[car], LIMIT_KW)],
    )
    return pd.Series(kw @ plan.x[:-1], np.arange(kw.shape[0]) / 4)


# A month at a workplace. For your own sessions, use a file's name or a DataFrame instead.
random = np.random.default_rng(1)
days = np.arange(30).repeat(20)
arrival = 24 * days + random.uniform(6, 13, len(days))
stay_h = random.uniform(2, 10, len(days))
sessions = pd.DataFrame({"arrival": arrival, "departure": arrival + stay_h, "max_kw": 11})
sessions["kwh"] = random.uniform(5, 22, len(days))

loads_kw = {}
for name, rule in RULES.items():
    run = tw.replay(sessions, limit_kw=LIMIT_KW, sharing=rule, step_s=900)
    loads_kw[name] = run.to_pandas("power").set_index("hour").kw
cars = run.to_pandas("sessions")
loads_kw["optimum"] = optimum(cars)

kw = pd.DataFrame(loads_kw).fillna(0)
energy_cost = kw.mul(PRICES[kw.index.astype(int) % 24], axis=0).sum() / 4
table = pd.DataFrame({"demand met (%)": 100 * kw.sum() / 4 / cars.wanted_kwh.sum()})
table["peak (kW)"] = kw.max()
table["cost"] = energy_cost + PEAK_PRICE * kw.max()
print(table.round(1))

figure, axes = plt.subplots(1, 3, figsize=(11, 3), sharey=True, layout="constrained")
for ax, column in zip(axes, table, strict=True):
    ax.bar_label(ax.barh(table.index, table[column]), fmt="%.1f", label_type="center", color="w")
    ax.set(xlabel=column, ylim=(len(table) - 0.5, -0.5))
figure.savefig("compare_strategies.png")
