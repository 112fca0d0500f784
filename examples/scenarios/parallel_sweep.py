"""How long do drivers wait at one, two or three outlets? Runs the cases on all cores."""

from pathlib import Path

import tangleway as tw

town = tw.read_scenario(Path(__file__).with_name("town.toml"))

rows = tw.sweep(
    lambda outlets: town | {"charger": [town["charger"][0] | {"outlets": outlets}]},
    {"outlets": [1, 2, 3]},
    seeds=2,
    rows=lambda run: {"longest_wait_min": round(60 * max(s["wait_h"] for s in run.steps), 1)},
)
print(*rows, sep="\n")
