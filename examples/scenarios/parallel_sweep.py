"""How long do drivers wait at one, two or three outlets? Simulates the cases side by side.

`sweep` takes any executor, such as `dask.distributed.Client().get_executor()`.
"""

from concurrent.futures import Executor, ProcessPoolExecutor
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

import tangleway as tw


def longest_wait(town: dict[str, Any], case: tuple[int, int]) -> dict[str, float]:
    """Return the row for one number of outlets and one seed."""
    outlets, seed = case
    site = town["charger"][0] | {"outlets": outlets}
    run = tw.simulate(town | {"charger": [site]}, seed=seed)
    minutes = 60 * max(step["wait_h"] for step in run.steps)
    return {"outlets": outlets, "seed": seed, "longest_wait_min": round(minutes, 1)}


def sweep(executor: Executor) -> list[dict[str, float]]:
    """Return the rows of all cases, which do not depend on the executor."""
    town = tw.read_story(Path(__file__).with_name("town.toml"))
    cases = list(product((1, 2, 3), (1, 2)))
    return list(executor.map(partial(longest_wait, town), cases))


if __name__ == "__main__":
    with ProcessPoolExecutor() as processes:
        print(*sweep(processes), sep="\n")
