"""Plays generated buildings with imperfect meters, and prints those with a miss or a mistake."""

import argparse
import sys
from collections import Counter

from tests.ordinary.buildings.judge import Verdict
from tests.ordinary.buildings.plan import RUN_S
from tests.ordinary.buildings.stage import play
from tests.ordinary.pins import plan_of

COMMAND = "python -m tests.ordinary.buildings"

VISIBLE_A = 3
"""The least change of the building's load that `--verbose` shows."""


def say(*words):
    print(*words, file=sys.__stdout__, flush=True)


def show_currents(plan, record):
    """Print a line whenever an offer or the building's load changes."""
    say(plan)
    loads_a, offers_a = [0] * plan.phases, None
    for at_s in range(RUN_S):
        changes_a = (abs(a - b) for a, b in zip(plan.building[at_s], loads_a, strict=True))
        if record.offers[at_s] != offers_a or max(changes_a) > VISIBLE_A:
            loads_a, offers_a = [round(each) for each in plan.building[at_s]], record.offers[at_s]
            say(f"{at_s:5} s building {loads_a}, offers {offers_a}, cars {record.cars[at_s]}")


def show_totals(verdicts):
    def total(name):
        return sum(getattr(each, name) for each in verdicts)

    car_h = max(total("car_h"), 1e-9)
    misses = Counter(name for each in verdicts for name in each.misses)
    say("buildings that miss each condition:", dict(sorted(misses.items())))
    say(
        f"{total('pauses') / car_h:.1f} pauses for each car and hour"
        f" ({total('needed_pauses') / car_h:.1f} needed);"
        f" {total('got_as') / max(total('best_as'), 1):.0%} of the all-knowing controller's charge"
    )


def main():
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("first_seed", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("more_seeds", type=int, nargs="*", help="single seeds to play as well")
    parser.add_argument("--verbose", action="store_true", help="show the plan and the currents")
    options = parser.parse_args()

    seeds = [*range(options.first_seed, options.first_seed + options.count), *options.more_seeds]
    verdicts = []
    for seed in seeds:
        record = play(plan := plan_of("buildings", seed))
        verdicts.append(verdict := Verdict(plan, record))
        if options.verbose:
            show_currents(plan, record)
        if verdict.misses or plan.setup.mistake or options.verbose:
            fault = plan.fault or plan.setup.mistake or "healthy"
            meter = f"meter of {plan.every_s} + {plan.lag_s} s ({fault})"
            say(f"building {seed} misses {verdict.misses}: {meter}, {plan.loads}; {verdict}")

    longest_s = max(each.longest_overload_s for each in verdicts)
    overload_s = sum(each.overload_s for each in verdicts)
    say(f"overloaded for {overload_s} s, at most {longest_s} s in a row")
    show_totals([each for each in verdicts if not each.accepted])
    wrong = sum(bool(each.misses) for each in verdicts)
    accepted = sum(bool(each.accepted) for each in verdicts)
    counts = f"{len(seeds) - accepted - wrong} right, {accepted} accepted, {wrong} wrong"
    say(f"of {len(seeds)} buildings: {counts}; to see one: {COMMAND} SEED 1 --verbose")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
