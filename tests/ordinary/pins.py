"""Stores the plans of fixed seeds, so that a change of a generator does not change their cases.

To pin seeds that have failed: `python -m tests.ordinary.pins sites 430085 430184`. Each generator
has a file in `pinned`, with one seed in a line. A field that is added to a plan later must have a
default that leaves the stored plans as they were.
"""

import argparse
import json
from dataclasses import fields, is_dataclass
from functools import cache
from importlib import import_module
from itertools import groupby
from pathlib import Path

from tests.ordinary.buildings import plan as buildings
from tests.ordinary.nights.plan import generated_night
from tests.ordinary.sites import plan as sites
from tests.ordinary.sites.night_prices import night_plan
from tests.ordinary.sites.supply_plan import with_limits

FOLDER = Path(__file__).parent / "pinned"
PACKAGE = "tests.ordinary."

GENERATORS = {
    "sites": sites.generated_plan,
    "sites_with_limits": lambda seed: with_limits(
        sites.generated_plan(seed, is_varied=False), seed
    ),
    "sites_at_night": night_plan,
    "nights": generated_night,
    "buildings": buildings.generated_plan,
}

LONG_LIST = 100
"""A longer list, such as a building's load in each second, is stored as runs of equal items."""


def plan_of(generator, seed):
    """Return a new copy of a seed's plan: the pinned one, or else what the generator draws."""
    line = pinned_lines(generator).get(seed)
    return GENERATORS[generator](seed) if line is None else decoded(json.loads(line)[1])


@cache
def pinned_lines(generator):
    lines = (FOLDER / f"{generator}.jsonl").read_text("utf-8").splitlines()
    return {int(line[1 : line.index(",")]): line for line in lines}


def pin(generator, seeds):
    """Store what a generator draws today for those seeds that are not pinned yet."""
    lines = dict(pinned_lines(generator))
    for seed in set(seeds) - lines.keys():
        plan = encoded(GENERATORS[generator](seed))
        lines[seed] = json.dumps([seed, plan], separators=(",", ":"))
    text = "".join(f"{lines[seed]}\n" for seed in sorted(lines))
    (FOLDER / f"{generator}.jsonl").write_text(text, "utf-8")
    pinned_lines.cache_clear()


def encoded(value):
    """Return a part of a plan as JSON; an object's only key names its type."""
    if is_dataclass(value):
        pairs = ((each, getattr(value, each.name)) for each in fields(value))
        changed = {each.name: encoded(item) for each, item in pairs if item is not each.default}
        return {_type_name(value): changed}
    if hasattr(value, "_asdict"):
        return {_type_name(value): {key: encoded(item) for key, item in value._asdict().items()}}
    if isinstance(value, dict):
        return {"dict": [[key, encoded(item)] for key, item in value.items()]}
    if isinstance(value, tuple):
        return {"tuple": [encoded(each) for each in value]}
    if isinstance(value, list) and len(value) > LONG_LIST:
        return {"runs": [[encoded(item), len(list(run))] for item, run in groupby(value)]}
    if isinstance(value, list):
        return [encoded(each) for each in value]
    return value


def decoded(value):
    if isinstance(value, list):
        return [decoded(each) for each in value]
    if not isinstance(value, dict):
        return value

    ((kind, content),) = value.items()
    if kind == "dict":
        return {key: decoded(item) for key, item in content}
    if kind == "tuple":
        return tuple(decoded(content))
    if kind == "runs":
        return [decoded(item) for item, count in content for _ in range(count)]
    module, _, name = kind.rpartition(".")
    arguments = {key: decoded(item) for key, item in content.items()}
    return getattr(import_module(PACKAGE + module), name)(**arguments)


def _type_name(value):
    return f"{type(value).__module__.removeprefix(PACKAGE)}.{type(value).__name__}"


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.ordinary.pins", description=__doc__)
    parser.add_argument("generator", choices=GENERATORS)
    parser.add_argument("seeds", type=int, nargs="+")
    options = parser.parse_args()
    pin(options.generator, options.seeds)


if __name__ == "__main__":
    main()
