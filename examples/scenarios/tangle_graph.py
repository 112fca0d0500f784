"""Draws a run's Tangle, and compares its tips with the model of Popov's paper, "The Tangle"."""

import random
from collections import deque
from pathlib import Path

import matplotlib.pyplot as plt
import networkx as nx

import tangleway as tw

run = tw.simulate(Path(__file__).with_name("town.toml"))
tangle = nx.DiGraph((row["id"], parent) for row in run.ledger for parent in row["parents"])
tips = {each for each, approvals in tangle.in_degree if not approvals}
# A transaction's cumulative weight counts itself, and all that approve it directly or indirectly.
weights = {each: 1 + len(nx.ancestors(tangle, each)) for each in tangle}
print(f"run: {len(tangle)} transactions, {len(tips)} tips, highest weight {max(weights.values())}")

generations = enumerate(nx.topological_generations(tangle.reverse()))
positions = {each: (x, y - len(ids) / 2) for x, ids in generations for y, each in enumerate(ids)}
colours = ["orange" if each in tips else "lightblue" for each in tangle]
figure, ax = plt.subplots(figsize=(13, 5), layout="constrained")
style = {"edge_color": "grey", "font_size": 8, "connectionstyle": "arc3,rad=0.3"}
nx.draw(tangle, positions, ax, labels=weights, node_color=colours, **style)
ax.set_title("Each transaction with its cumulative weight; tips are orange")
figure.savefig("tangle_graph.png")


def mean_tips(rate, delay, count=10_000):
    """Transactions arrive at random, approve two random tips, and are hidden for a delay."""
    draw = random.Random(1)  # noqa: S311
    now = 0
    tips = [0]
    hidden = deque()
    sizes = []
    for new in range(1, count):
        now += draw.expovariate(rate)
        while hidden and hidden[0][0] <= now:
            _, shown, parents = hidden.popleft()
            tips = [tip for tip in tips if tip not in parents] + [shown]
        hidden.append((now + delay, new, draw.choices(tips, k=2)))
        sizes.append(len(tips))
    return sum(sizes[count // 2 :]) / (count // 2)


for rate in (10, 50):
    print(f"model: {mean_tips(rate, 1):.1f} tips at {rate} a second; the paper expects {2 * rate}")
